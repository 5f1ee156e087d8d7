using System.Text;
using EtcdNet.Configuration.Flags;

namespace EtcdNet.Cli.Commands;

/// <summary>Formats the <c>--help</c> output of commands in the same style as the server's.</summary>
internal static class CommandHelp
{
    /// <summary>
    /// Returns the text that precedes the flags in <c>etcdnet --help</c>: a summary that fits on a screen of 80 by 24
    /// characters, and then all commands.
    /// </summary>
    /// <remarks>Tools search the output for a flag's entry, so no line of the summary starts with a flag.</remarks>
    public static string Overview() => """
        Usage: etcdnet [COMMAND] [flags]

        Start a member:
          etcdnet                             Serve clients at http://localhost:2379.
          etcdnet --name NAME --data-dir DIR  Choose its name and data directory.
          etcdnet --config-file FILE          Take all settings from a file.
          To serve other hosts, set --listen-client-urls and --advertise-client-urls.

        Set up a cluster:
          etcdnet init NAME=HOST...           Write its certificates and configuration.
          etcdnet local-cluster               Run one on this machine for development.

        Use a cluster (connect with --endpoints, --cacert, --cert, --key and --user):
          etcdnet put KEY VALUE               Write a key.
          etcdnet get KEY [--prefix]          Read a key, or all keys with a prefix.
          etcdnet status                      Show the members.
          etcdnet doctor                      Find problems and suggest fixes.
          etcdnet snapshot save FILE          Save a backup.

        Manual: docs/README.md in the source or the archive, or
                /usr/share/doc/etcdnet/manual/README.md with the Debian package.

        All commands:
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
