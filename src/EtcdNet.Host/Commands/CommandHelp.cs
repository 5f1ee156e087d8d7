using System.Text;
using EtcdNet.Hosting.Configuration.Flags;

namespace EtcdNet.Host.Commands;

/// <summary>Formats the <c>--help</c> output of commands in the same style as the server's.</summary>
internal static class CommandHelp
{
    /// <summary>Lists commands with one line of help each.</summary>
    public static string Of(IEnumerable<Command> commands)
    {
        var text = new StringBuilder("Usage:\n");
        foreach (Command command in commands)
            text.Append('\n').Append(Usage(command)).Append("    ").Append(command.Help.Split('\n')[0]).Append('\n');
        return text.Append("\nMore about each: etcdnet COMMAND --help. The flags of the server: etcdnet --help\n").ToString();
    }

    /// <summary>Returns the full help of a command, including its flags.</summary>
    public static string Of(Command command)
    {
        StringBuilder text = new StringBuilder("Usage:\n\n").Append(Usage(command)).Append('\n').Append(command.Help).Append('\n');
        if (command.Flags.Count > 0)
            text.Append("\nFlags:\n");
        foreach (Flag flag in command.Flags)
        {
            string letter = string.Concat(Command.Letters.Where(pair => pair.Value == flag.Name).Select(static pair => $"-{pair.Key}, "));
            text.Append("  ").Append(letter).Append("--").Append(flag.Name).Append(" '").Append(flag.Default).Append("'\n    ").Append(flag.Help).Append('\n');
        }
        return text.ToString();
    }

    private static string Usage(Command command) =>
        $"  etcdnet {command.Name}{(command.Words.Length > 0 ? " " : "")}{command.Words}{(command.Flags.Count > 0 ? " [flags]" : "")}\n";
}
