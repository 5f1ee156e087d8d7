using System.Text;
using EtcdNet.Hosting.Configuration.Flags;

namespace EtcdNet.Host.Commands;

/// <summary>Formats the <c>--help</c> output of commands in the same style as the server's.</summary>
internal static class CommandHelp
{
    /// <summary>Returns the usage lines and all commands, which precede the flags in <c>etcdnet --help</c>.</summary>
    public static string Overview() => """
        Usage:
          etcdnet COMMAND [flags]     Run a command. 'etcdnet COMMAND --help' shows its flags.
          etcdnet [flags]             Start a server. 'etcdnet --help' shows its flags.
          etcdnet --config-file FILE  Start a server from a file, ignoring other flags and variables.

        """ + List(CommandTable.All);

    /// <summary>Lists commands with one line of help each.</summary>
    public static string Of(IReadOnlyList<Command> commands) =>
        $"Usage:\n  etcdnet COMMAND [flags]\n{List(commands)}\nRun 'etcdnet COMMAND --help' for details.\n";

    /// <summary>Returns the full help of a command, including its flags.</summary>
    public static string Of(Command command)
    {
        StringBuilder text = new StringBuilder("Usage:\n\n").Append(Usage(command)).Append('\n').Append(command.Help).Append('\n');
        if (command.Flags.Count > 0)
            text.Append("\nFlags:\n");
        foreach (Flag flag in command.Flags)
        {
            string letter = string.Concat(Command.LettersOf(flag).Select(static name => $"-{name}, "));
            text.Append("  ").Append(letter).Append("--").Append(flag.Name).Append(" '").Append(flag.Default).Append("'\n    ").Append(flag.Help).Append('\n');
        }
        return text.ToString();
    }

    private static string List(IReadOnlyList<Command> commands)
    {
        var text = new StringBuilder();
        foreach (CommandGroup group in CommandTable.Groups)
        {
            Command[] listed = [.. group.Commands.Where(command => commands.Contains(command))];
            if (listed.Length == 0)
                continue;
            int width = listed.Max(static command => command.Name.Length) + 2;
            text.Append('\n').Append(group.Title).Append(":\n");
            foreach (Command command in listed)
                text.Append($"  etcdnet {command.Name.PadRight(width)}{command.Help.Split('\n')[0]}\n");
        }
        return text.ToString();
    }

    private static string Usage(Command command) =>
        $"  etcdnet {command.Name}{(command.Words.Length > 0 ? " " : "")}{command.Words}{(command.Flags.Count > 0 ? " [flags]" : "")}\n";
}
