using EtcdNet.CommandClient;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Runtime;
using EtcdNet.StateMachine;
using EtcdNet.Storage;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.WriteAhead;
using Grpc.Core;

namespace EtcdNet.Cli.Commands;

/// <summary>
/// Finds and runs the command that the arguments name. Like the server, it exits with 2 for invalid flags and 1 for
/// other errors.
/// </summary>
internal static class CommandRunner
{
    private const string HelpWord = "help";

    private static IEnumerable<string> FirstWords => CommandTable.All.Select(static command => command.Name.Split(' ')[0]).Append(HelpWord).Distinct();

    /// <summary>
    /// Whether the arguments start with a word, which must be a command. Otherwise they are the server's flags.
    /// </summary>
    public static bool IsCommand(IReadOnlyList<string> arguments) =>
        arguments is [{ Length: > 0 } first, ..] && !first.StartsWith('-');

    /// <summary>
    /// Moves client flags from before or within a command's name, as etcdctl allows, to after it. Arguments for the
    /// server are returned unchanged.
    /// </summary>
    public static string[] WithCommandFirst(string[] arguments)
    {
        List<string> words = [], flags = [];
        bool mayBeForServer = false;
        for (int i = 0; i < arguments.Length && arguments[i].Length > 0; i++)
        {
            if (arguments[i].StartsWith('-'))
            {
                string[] parts = CommandArguments.Split(
                    arguments[i], static name => name == "write-out" || FlagTable.ByName.ContainsKey(name));
                // The server would reject the client flags before it came to this one.
                if (parts[0] is "help" or "h" && words.Count == 0 && flags.Count > 0 && !mayBeForServer)
                    return [HelpWord, .. arguments[(i + 1)..]];
                if (FindClientFlag(parts[0]) is not { } flag)
                    break;
                mayBeForServer |= words.Count == 0 && FlagTable.ByName.ContainsKey(parts[0]);
                flags.Add(arguments[i]);
                if (parts.Length == 1 && !flag.IsSwitch && ++i < arguments.Length)
                    flags.Add(arguments[i]);
                continue;
            }
            words.Add(arguments[i]);
            if (CommandTable.All.Any(command => command.Name.Split(' ').SequenceEqual(words)))
                return [.. words, .. flags, .. arguments[(i + 1)..]];
        }
        // Without a complete command name, only help or an error is printed, and the flags do not matter.
        return mayBeForServer || words.Count == 0 ? arguments : [.. words, .. arguments[(words.Count + flags.Count)..]];
    }

    /// <summary>Runs the command and returns the exit code.</summary>
    public static async Task<int> RunAsync(IReadOnlyList<string> arguments, CommandTerminal terminal)
    {
        if (arguments[0] == HelpWord)
            arguments = [.. arguments.Skip(1), "--help"];
        Command[] named = [.. CommandTable.All.Where(command => Matches(command, arguments) > 0)];
        Command? command = named.FirstOrDefault(command => Matches(command, arguments) == command.Name.Split(' ').Length);
        if (command is null)
            return PrintHelpOrError(named, arguments, terminal);
        IReadOnlyList<string>? words = null;
        try
        {
            var values = new FlagValues(command.FlagsByName);
            words = CommandArguments.Read(command, [.. arguments.Skip(command.Name.Split(' ').Length)], values);
            if (words is not null)
                return await ExecuteAsync(command, new CommandCall(words, values, terminal)).ConfigureAwait(false);
            await terminal.Output.WriteAsync(CommandHelp.Of(command)).ConfigureAwait(false);
            return 0;
        }
        catch (Exception error) when (IsExpected(error))
        {
            PrintError(terminal, Text(error, words));
            if (error is not ConfigurationException { ExitCode: 2 })
                return (error as ExitException)?.Code ?? 1;
            await terminal.Error.WriteLineAsync($"Run 'etcdnet {command.Name} --help' for usage.").ConfigureAwait(false);
            return 2;
        }
    }

    private static Flag? FindClientFlag(string name)
    {
        string longName = Command.Letters.GetValueOrDefault(name) ?? name;
        // Before a command, --debug is the server's flag.
        return Array.Find(ClientCommand.EtcdctlFlags(), flag => flag.Name == longName && longName != "debug");
    }

    /// <summary>Runs a command whose arguments have been parsed.</summary>
    public static Task<int> ExecuteAsync(Command command, CommandCall call)
    {
        call = call with { Name = command.Name };
        if (command.FlagsByName.ContainsKey("endpoints"))
            ClientEnvironment.ReadOutput(call);
        return command.RunAsync(call);
    }

    /// <summary>Prints an error. It is escaped, because it can quote a server, a certificate or a file.</summary>
    public static void PrintError(CommandTerminal terminal, string message)
    {
        foreach (string line in message.Length > 0 ? $"Error: {Redactor.Of(message)}".Split('\n') : [])
            terminal.Error.WriteLine(TerminalText.Escape(line));
    }

    /// <summary>Whether an exception is a failure to report, instead of a bug.</summary>
    public static bool IsExpected(Exception error) =>
        error is ConfigurationException or DataDirectoryException or InvalidDataException or IOException or UnauthorizedAccessException
            or WalCorruptedException or StateCorruptedException or BackendCorruptedException or RpcException
            or ExitException;

    /// <summary>Returns the message for a failure of a command with these arguments.</summary>
    public static string Text(Exception error, IReadOnlyList<string>? words) => error switch
    {
        DiskFailedException failed => failed.Summary,
        RpcException => ClientFailure.Explain(error, endpoint: null),
        InvalidDataException when words is [var file, ..]
            && !error.Message.Contains($"{file}: ", StringComparison.Ordinal) => $"{file}: {error.Message}",
        _ => error.Message,
    };

    /// <summary>Returns how many words of the command's name match the leading arguments.</summary>
    private static int Matches(Command command, IReadOnlyList<string> arguments) =>
        command.Name.Split(' ').Zip(arguments).TakeWhile(static pair => pair.First == pair.Second).Count();

    /// <summary>Prints help or an error when the arguments do not contain a complete command name.</summary>
    private static int PrintHelpOrError(Command[] named, IReadOnlyList<string> arguments, CommandTerminal terminal)
    {
        string[] words = [.. arguments.TakeWhile(static argument => !argument.StartsWith('-'))];
        if (named.Length > 0 && words.Length == 1 && arguments is [_, not ("-h" or "-help" or "--help"), _, ..])
        {
            terminal.Error.WriteLine($"Error: put the command before its flags: etcdnet {words[0]} COMMAND [flags]");
            return 2;
        }
        if (words.Length == (named.Length > 0 ? 1 : 0))
        {
            terminal.Output.Write(named.Length > 0 ? CommandHelp.Of(named) : CommandHelp.Overview());
            return 0;
        }
        string before = named.Length > 0 ? words[0] + " " : "";
        string unknown = words[named.Length > 0 ? 1 : 0];
        string hint = named.Length > 0
            ? DidYouMean.Hint(unknown, named.Select(static command => command.Name.Split(' ')[1]), $"etcdnet {before}")
            : CommandSuggestion.For(unknown, FirstWords);
        terminal.ErrorStream.WriteLine(Redactor.Of($"Error: unknown command \"{before}{unknown}\"{hint}"));
        terminal.Error.WriteLine("Run 'etcdnet help' for all commands.");
        return 1;
    }
}
