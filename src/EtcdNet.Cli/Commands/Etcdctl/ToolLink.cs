using EtcdNet.CommandClient;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Observability;
using EtcdNet.Platform;
using EtcdNet.Protocol.Wire;
using Grpc.Core;
using Serilog.Events;

namespace EtcdNet.Cli.Commands.Etcdctl;

/// <summary>Runs the commands as etcdctl or etcdutl 3.5 when the executable is called by that name.</summary>
internal static class ToolLink
{
    private const string Version = "3.5.30";

    private static readonly LinkDialect s_dialect = new();
    private static readonly string[] s_offline = ["snapshot status", "snapshot restore", "version"];

    private static readonly string[] s_online =
    [
        "alarm", "auth", "check", "compaction", "defrag", "del", "elect", "endpoint", "get", "lease", "lock",
        "member", "move-leader", "put", "role", "snapshot save", "txn", "user", "watch",
    ];

    /// <summary>Returns <c>etcdctl</c> or <c>etcdutl</c> if this process was started by that name, or null.</summary>
    public static string? NameOfProcess()
    {
        // The runtime resolves links, and a managed build reports its assembly as the first argument.
        string?[] paths = ProcFile.RawCommandLine() is { } raw
            ? [RawText.Of(raw).Split('\0')[0]]
            : [Environment.GetCommandLineArgs().FirstOrDefault(), Environment.ProcessPath];
        return paths.Select(static path => Path.GetFileNameWithoutExtension(path)?.ToLowerInvariant())
            .FirstOrDefault(static name => name is "etcdctl" or "etcdutl");
    }

    /// <summary>Runs a command line and returns the exit code.</summary>
    public static async Task<int> RunAsync(string tool, string[] decoded, IReadOnlyDictionary<string, string> variables)
    {
        (string[] Words, bool AreRaw) arguments = ArgumentEncoding.WithRawBytes(decoded);
        List<string> rest = arguments.Words is ["help", .. var topic] ? [.. topic, "--help"] : [.. arguments.Words];
        (Command[] named, string? unknown) = TakeName(tool, rest);
        string name = named is [var only] ? only.Name : "";
        ChildProcess.PrepareSignals(name);
        CommandTerminal terminal = OpenTerminal(variables);
        try
        {
            Reject(tool, unknown, name.Length == 0 ? rest : [], terminal);
            if (named is not [var own])
                return PrintHelp(tool, CommandHelp.Of(named), terminal);
            Command command = LinkCommands.SyntaxOf(own);
            Command accepted = WithGlobalFlags(command);
            var values = new FlagValues(accepted.FlagsByName);
            if (CommandArguments.Read(accepted, rest, values, s_dialect) is not { } words)
                return PrintHelp(tool, CommandHelp.Of(command), terminal);
            var call = new CommandCall(words, values, terminal) { Dialect = s_dialect, HasRawWords = arguments.AreRaw };
            if (name != "version")
                return await CommandRunner.ExecuteAsync(LinkCommands.For(tool, command), call).ConfigureAwait(false);
            await terminal.Output.WriteAsync($"{tool} version: {Version}\nAPI version: 3.5\n").ConfigureAwait(false);
            return 0;
        }
        catch (Exception error) when (CommandRunner.IsExpected(error))
        {
            ExitException exit = Translate(name, error, terminal);
            CommandRunner.PrintError(terminal, exit.Message);
            return exit.Code;
        }
    }

    /// <summary>Logs the cause of a failed call, which etcdctl's error text often hides.</summary>
    public static void LogCause(CommandTerminal terminal, RpcException error)
    {
        using var log = ServerLog.ToWriter(terminal.Error, LogEventLevel.Information);
        log.Logger.ForContext("error", ClientFailure.Explain(error, endpoint: null)).Warning("the request failed");
    }

    /// <summary>
    /// Removes a command's name from the arguments, and returns the commands that match it and any unknown first word.
    /// Flags can precede each word, and words can be abbreviated.
    /// </summary>
    private static (Command[] Named, string? Unknown) TakeName(string tool, List<string> arguments)
    {
        string[] offered = tool == "etcdctl" ? [.. s_online, .. s_offline] : s_offline;
        Command[] named =
            [.. CommandTable.All.Where(each => offered.Contains(each.Name) || offered.Contains(WordOf(each, 0)))];
        for (int i = 0, depth = 0; i < arguments.Count && arguments[i] != "--" && named.Length > 1; i++)
        {
            string word = arguments[i];
            if (word is ['-', _, ..])
            {
                if (CommandArguments.Split(word, static _ => false) is [var flag] && TakesValue(named, flag))
                    i++;
                continue;
            }
            string[] matches = [.. named.Select(each => WordOf(each, depth)).Distinct()
                .Where(known => word.Length > 0 && known.StartsWith(word, StringComparison.Ordinal))];
            if (matches is not [var match])
                return (named, depth == 0 || (tool, word) == ("etcdutl", "save") ? word : null);
            named = Array.FindAll(named, each => WordOf(each, depth) == match);
            arguments.RemoveAt(i--);
            depth++;
        }
        return (named, null);

        static string WordOf(Command command, int depth) => command.Name.Split(' ')[depth];

        // --prefix is a switch, except in the check commands.
        static bool TakesValue(Command[] commands, string flag) => flag == "prefix"
            ? Array.TrueForAll(commands, static each => WordOf(each, 0) == "check")
            : commands.Append(GetCommand.Definition)
                .Any(each => each.FlagsByName.GetValueOrDefault(flag) is { IsSwitch: false });
    }

    /// <summary>Throws for what the link does not offer. The flags are those of a line without a command.</summary>
    private static void Reject(string tool, string? unknown, List<string> flags, CommandTerminal terminal)
    {
        string original = $"This {tool} is a link to etcdnet; use etcd's own {tool} for that";
        string? api = tool == "etcdctl" ? terminal.Environment.GetValueOrDefault("ETCDCTL_API") : null;
        if (api is not (null or "" or "3"))
            throw new ExitException(1, $"unsupported API version: {api}{(api == "2" ? $". {original}" : "")}");
        if ((tool, unknown) is (_, "completion") or ("etcdutl", "check") or ("etcdctl", "make-mirror"))
            throw new ExitException(1, $"{unknown} is not supported. {original}");
        if ((tool, unknown) is ("etcdutl", "defrag" or "backup" or "save"))
        {
            throw new ExitException(1, $"{unknown} is not supported by this link to etcdnet. While the member runs, "
                + $"use 'etcdctl {(unknown == "defrag" ? unknown : "snapshot save FILE")}'");
        }
        if (unknown is not null)
            throw new ExitException(1, $"unknown command \"{unknown}\" for \"{tool}\"");
        Command global = WithGlobalFlags(VersionCommand.Definition);
        CommandArguments.Read(global, flags, new FlagValues(global.FlagsByName), s_dialect);
    }

    private static Command WithGlobalFlags(Command command)
    {
        List<Flag> flags = [.. ClientCommand.EtcdctlFlags(), .. command.Flags];
        if (command.Name == "snapshot restore")
            flags.Add(Command.Flag("initial-memory-map-size", FlagKind.UInt, "0", "Has no effect."));
        flags = [.. flags.DistinctBy(static flag => flag.Name)];
        return new(command.Name, command.Words, "", flags, command.RunAsync) { MergesRepeatedEndpoints = true };
    }

    private static ExitException Translate(string name, Exception error, CommandTerminal terminal)
    {
        if ((error as RpcException ?? error.InnerException) is RpcException failed)
        {
            LogCause(terminal, failed);
            return EtcdctlErrors.OfCall(name, failed);
        }
        return error as ExitException ?? new ExitException(
            error switch
            {
                ConfigurationException { ExitCode: 1 } when name == "snapshot restore" => 1,
                ConfigurationException => ExitException.BadArguments,
                _ => name == "snapshot save" ? ExitException.Interrupted : 1,
            },
            CommandRunner.Text(error, words: null));
    }

    /// <summary>
    /// Opens the standard streams as if they were pipes, because scripts also read through a terminal, as with
    /// <c>docker exec -t</c>. That omits escapes, progress bars, and the sequence that <see cref="Console"/> sends.
    /// </summary>
    private static CommandTerminal OpenTerminal(IReadOnlyDictionary<string, string> environment)
    {
        Stream output = StandardStream.OpenOutput();
        return new(environment, TextReader.Null, WriterOf(output), WriterOf(StandardStream.OpenError()))
        {
            RawInput = Console.OpenStandardInput(),
            RawOutput = output,
        };

        static TextWriter WriterOf(Stream stream) =>
            TextWriter.Synchronized(new StreamWriter(stream) { AutoFlush = true, NewLine = "\n" });
    }

    private static int PrintHelp(string tool, string help, CommandTerminal terminal)
    {
        terminal.Output.Write(help.Replace("etcdnet ", $"{tool} ", StringComparison.Ordinal));
        return 0;
    }
}
