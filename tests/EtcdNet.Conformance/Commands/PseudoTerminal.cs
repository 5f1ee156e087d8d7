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

    /// <summary>Returns the lines that are read until all texts have appeared, in any order.</summary>
    public static async Task<List<string>> ReadUntilAsync(Command command, params string[] texts)
    {
        var lines = new List<string>();
        List<string> missing = [.. texts];
        while (missing.Count > 0)
        {
            string line = await command.ReadLineAsync(TimeSpan.FromSeconds(60));
            lines.Add(line);
            missing.RemoveAll(text => line.Contains(text, StringComparison.Ordinal));
        }
        return lines;
    }
}
