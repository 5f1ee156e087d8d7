using EtcdNet.Hosting.Common;
using EtcdNet.Hosting.Configuration.Flags;
using EtcdNet.StateMachine;
using EtcdNet.Storage;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.WriteAhead;

namespace EtcdNet.Host.Commands;

/// <summary>
/// Finds and runs the command that the arguments name. Like the server, it exits with 2 for invalid flags and 1 for
/// other errors.
/// </summary>
internal static class CommandRunner
{
    private const string HelpWord = "help";

    private static IEnumerable<string> FirstWords => CommandTable.All.Select(static command => command.Name.Split(' ')[0]).Append(HelpWord).Distinct();

    /// <summary>
    /// Whether the arguments start with a command, possibly mistyped. Otherwise they are the server's flags.
    /// </summary>
    public static bool IsCommand(IReadOnlyList<string> arguments) =>
        arguments is [var first, ..] && !first.StartsWith('-') && DidYouMean.Find(first, FirstWords) is not null;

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
                return await command.RunAsync(new CommandCall(words, values, terminal)).ConfigureAwait(false);
            await terminal.Output.WriteAsync(CommandHelp.Of(command)).ConfigureAwait(false);
            return 0;
        }
        catch (Exception error) when (IsExpected(error))
        {
            await terminal.Error.WriteLineAsync($"Error: {Redactor.Of(Text(error, words))}").ConfigureAwait(false);
            if (error is not ConfigurationException { ExitCode: 2 })
                return 1;
            await terminal.Error.WriteLineAsync($"Run 'etcdnet {command.Name} --help' for usage.").ConfigureAwait(false);
            return 2;
        }
    }

    private static bool IsExpected(Exception error) =>
        error is ConfigurationException or DataDirectoryException or InvalidDataException or IOException or UnauthorizedAccessException
            or WalCorruptedException or StateCorruptedException or BackendCorruptedException;

    private static string Text(Exception error, IReadOnlyList<string>? words) => error switch
    {
        DiskFailedException failed => failed.Summary,
        InvalidDataException when words is [var file, ..] => $"{file}: {error.Message}",
        _ => error.Message,
    };

    /// <summary>Returns how many words of the command's name match the leading arguments.</summary>
    private static int Matches(Command command, IReadOnlyList<string> arguments) =>
        command.Name.Split(' ').Zip(arguments).TakeWhile(static pair => pair.First == pair.Second).Count();

    /// <summary>Prints help or an error when the arguments do not contain a complete command name.</summary>
    private static int PrintHelpOrError(Command[] named, IReadOnlyList<string> arguments, CommandTerminal terminal)
    {
        string[] words = [.. arguments.TakeWhile(static argument => !argument.StartsWith('-'))];
        if (words.Length == (named.Length > 0 ? 1 : 0))
        {
            terminal.Output.Write(CommandHelp.Of(named.Length > 0 ? named : CommandTable.All));
            return 0;
        }
        string before = named.Length > 0 ? words[0] + " " : "";
        string unknown = words[named.Length > 0 ? 1 : 0];
        IEnumerable<string> known = named.Length > 0 ? named.Select(static command => command.Name.Split(' ')[1]) : FirstWords;
        terminal.Error.WriteLine($"Error: unknown command \"{before}{unknown}\"{DidYouMean.Hint(unknown, known, $"etcdnet {before}")}");
        terminal.Error.WriteLine("Run 'etcdnet help' for all commands.");
        return 1;
    }
}
