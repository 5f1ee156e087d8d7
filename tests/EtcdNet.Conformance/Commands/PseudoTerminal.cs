using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Commands;

/// <summary>Runs shell commands on a pty. The command's output holds everything that the terminal received.</summary>
internal static class PseudoTerminal
{
    /// <summary>Starts a shell command. It gets SIGHUP when the result is disposed.</summary>
    public static Command Start(string line, string term = "xterm") => Command.Start(
        "script", ["-qec", line, "/dev/null"],
        new Dictionary<string, string> { ["SHELL"] = "/bin/sh", ["TERM"] = term });

    /// <summary>Returns the shell command that runs <c>etcdnet</c> with the arguments.</summary>
    public static string EtcdNetLine(params IEnumerable<string> arguments) =>
        string.Join(' ', arguments.Prepend(ServerTarget.EtcdNet.Binary).Select(Quote));

    /// <summary>Quotes a word for the shell.</summary>
    public static string Quote(string word) => $"'{word.Replace("'", @"'\''", StringComparison.Ordinal)}'";

    /// <summary>Returns the lines up to and including the first one that contains a text.</summary>
    public static async Task<List<string>> ReadUntilAsync(Command command, string text)
    {
        var lines = new List<string>();
        do
        {
            lines.Add(await command.ReadLineAsync(TimeSpan.FromSeconds(60)));
        }
        while (!lines[^1].Contains(text, StringComparison.Ordinal));
        return lines;
    }
}
