using EtcdNet.Operations.Diagnostics;

namespace EtcdNet.Cli.Terminal;

/// <summary>Tells a user at a terminal what to do after a command. Pipes and files get nothing.</summary>
internal static class NextStep
{
    /// <summary>Writes the advice if the stream is a terminal.</summary>
    public static void Write(TerminalStream stream, string advice)
    {
        try
        {
            if (stream.IsTerminal)
                stream.WriteLine(new Cell("Next: ", Tone.Good), advice);
        }
        catch (Exception error) when (TerminalStream.IsWriteFailure(error))
        {
            // A closed terminal must not change the result of the operation.
        }
    }

    /// <summary>Quotes an argument if necessary, so that a suggested command can be pasted into the local shell.</summary>
    public static string Quote(string argument)
    {
        if (!OperatingSystem.IsWindows())
            return ShellCommand.Quote(argument);
        return argument.Length > 0 && argument.All(static c => char.IsAsciiLetterOrDigit(c) || "-_./:\\".Contains(c))
            ? argument
            : $"'{argument.Replace("'", "''", StringComparison.Ordinal)}'";
    }
}
