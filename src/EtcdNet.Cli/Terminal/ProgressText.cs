using EtcdNet.Core.Calls;
using EtcdNet.Storage.Progress;

namespace EtcdNet.Cli.Terminal;

/// <summary>Describes a phase of a long operation in words.</summary>
internal static class ProgressText
{
    private const double RemainingSecondsMax = 100 * 3600;

    /// <summary>Returns the phase's name as the start of a sentence.</summary>
    public static string Title(ProgressPhase phase) => char.ToUpperInvariant(phase.Name[0]) + phase.Name[1..];

    /// <summary>Returns the bytes, the average rate and the remaining time, as far as they are known.</summary>
    public static string Running(ProgressPhase phase, TimeSpan elapsed)
    {
        long done = phase.Done;
        if (done == 0 && phase.Total == 0)
            return Duration(elapsed.TotalSeconds);
        string bytes = ByteSize.Text(done) + (phase.Total > 0 ? $" of {ByteSize.Text(phase.Total)}" : "");
        if (done == 0 || elapsed <= TimeSpan.Zero)
            return bytes;
        double rate = done / elapsed.TotalSeconds;
        string text = $"{bytes}, {ByteSize.Text((long)rate)}/s";
        double remaining = (phase.Total - done) / rate;
        return remaining is > 0 and < RemainingSecondsMax ? $"{text}, {Duration(Math.Ceiling(remaining))} left" : text;
    }

    /// <summary>Returns the bytes, the duration and the rate of a phase that has ended.</summary>
    public static string Finished(ProgressPhase phase, TimeSpan elapsed)
    {
        string took = elapsed.TotalSeconds < 10 ? $"{elapsed.TotalSeconds:F1}s" : Duration(elapsed.TotalSeconds);
        if (phase.Done == 0 || elapsed <= TimeSpan.Zero)
            return $"done in {took}";
        long rate = (long)(phase.Done / elapsed.TotalSeconds);
        return $"{ByteSize.Text(phase.Done)} in {took}, {ByteSize.Text(rate)}/s";
    }

    private static string Duration(double seconds) => (long)seconds switch
    {
        < 60 and var whole => $"{whole}s",
        < 3600 and var whole => $"{whole / 60}m{whole % 60:D2}s",
        var whole => $"{whole / 3600}h{whole / 60 % 60:D2}m",
    };
}
