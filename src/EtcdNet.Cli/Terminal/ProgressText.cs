using EtcdNet.Core.Calls;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Storage.Progress;

namespace EtcdNet.Cli.Terminal;

/// <summary>Describes a phase of a long operation in words.</summary>
internal static class ProgressText
{
    /// <summary>Returns the phase's name as the start of a sentence.</summary>
    public static string Title(ProgressPhase phase) => char.ToUpperInvariant(phase.Name[0]) + phase.Name[1..];

    /// <summary>Returns the bytes, the average rate and the remaining time, as far as they are known.</summary>
    public static string Running(ProgressPhase phase, TimeSpan elapsed)
    {
        long done = phase.Done;
        if (done == 0 && phase.Total == 0)
            return Wording.Duration(elapsed.TotalSeconds);
        string bytes = ByteSize.Text(done) + (phase.Total > 0 ? $" of {ByteSize.Text(phase.Total)}" : "");
        if (done == 0 || elapsed <= TimeSpan.Zero)
            return bytes;
        double rate = done / elapsed.TotalSeconds;
        string text = $"{bytes}, {ByteSize.Text((long)rate)}/s";
        double remaining = (phase.Total - done) / rate;
        return remaining > 0 ? $"{text}, {Wording.Duration(Math.Ceiling(remaining))} left" : text;
    }

    /// <summary>Returns the bytes, the duration and the rate of a phase that has ended.</summary>
    public static string Finished(ProgressPhase phase, TimeSpan elapsed)
    {
        string took = Wording.Duration(elapsed.TotalSeconds);
        if (phase.Done == 0 || elapsed <= TimeSpan.Zero)
            return $"done in {took}";
        long rate = (long)(phase.Done / elapsed.TotalSeconds);
        return $"{ByteSize.Text(phase.Done)} in {took}, {ByteSize.Text(rate)}/s";
    }
}
