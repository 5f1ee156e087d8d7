using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Crash;

/// <summary>A phase of operation during which the server is killed.</summary>
internal abstract class Aim(string name, Load load = Load.Small)
{
    /// <summary>The name shown in the report.</summary>
    public string Name => name;

    /// <summary>The write load during the round.</summary>
    public Load Load => load;

    /// <summary>The number of rounds that targeted this phase.</summary>
    public int Rounds { get; set; }

    /// <summary>The number of rounds with evidence that the kill hit this phase.</summary>
    public int Hits { get; set; }

    /// <summary>Waits for the phase and kills the server.</summary>
    public abstract Task KillAsync(KillRound round);

    /// <summary>Returns whether the kill hit the phase. Called after the kill and before the restart.</summary>
    public abstract bool IsHit(KillRound round);

    /// <inheritdoc/>
    public override string ToString() => $"{Name}: {Hits} of {Rounds}";
}

/// <summary>Kills the server during writes. The kill is a hit if some writes got no response.</summary>
internal sealed class DuringWrites() : Aim("during writes")
{
    public override async Task KillAsync(KillRound round)
    {
        await round.WaitForWritesAsync(round.Random.Next(1, 400));
        await round.Server.KillAsync();
    }

    public override bool IsHit(KillRound round) => round.Ledger.Open.Count > 0;
}

/// <summary>
/// Kills the server during a physical compaction. The kill is a hit if the compaction was not acknowledged.
/// </summary>
internal sealed class DuringCompaction() : Aim("during a compaction", Load.Wide)
{
    public override async Task KillAsync(KillRound round)
    {
        await round.WaitForWritesAsync(round.Random.Next(100, 300));
        if (round.Before > round.Compacted)
        {
            // Compact most of the history but not all, because old revisions are read after the restart.
            long span = round.Before - round.Compacted;
            _ = round.CompactAsync(round.Before - round.Random.NextInt64(0, 1 + (span / 4)));
        }
        await round.WaitForWritesAsync(round.Random.Next(1, 15));
        await round.Server.KillAsync();
    }

    public override bool IsHit(KillRound round) => round.Ledger is { CompactionAsked: > 0, CompactionDone: false };
}

/// <summary>
/// Kills the server during a checkpoint caused by shutdown or by 64 MiB of WAL growth. The kill is a hit if the log
/// reports that a checkpoint began but not that it finished.
/// </summary>
internal sealed class DuringCheckpoint(bool byVolume) : Aim(byVolume ? "during a checkpoint at work" : "during the checkpoint of a stop", byVolume ? Load.Large : Load.Small)
{
    private const string Begins = "checkpoint begins";

    public override async Task KillAsync(KillRound round)
    {
        var begun = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        round.Server.LineWritten = line =>
        {
            if (line.Contains(Begins, StringComparison.Ordinal))
                begun.TrySetResult();
        };
        using FileSystemWatcher files = Watch(Path.Combine(round.Server.DataDirectory, "member", "checkpoint"));
        var manifest = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        files.Created += (_, _) => manifest.TrySetResult();
        files.EnableRaisingEvents = true;
        if (!byVolume)
        {
            await round.WaitForWritesAsync(round.Random.Next(1, 200));
            round.Server.SendTerm();
        }
        // Kill at the start of the checkpoint, or at its end while the manifest is written.
        await KillRound.SeeAsync(round.Random.Next(2) == 0 ? begun.Task : manifest.Task);
        round.Server.LineWritten = null;
        await round.Server.KillAsync();
    }

    public override bool IsHit(KillRound round)
    {
        string log = round.Server.LogSinceStart;
        return log.LastIndexOf(Begins, StringComparison.Ordinal) > log.LastIndexOf("checkpoint made", StringComparison.Ordinal);
    }

    internal static FileSystemWatcher Watch(string directory)
    {
        Directory.CreateDirectory(directory);
        return new FileSystemWatcher(directory);
    }
}

/// <summary>
/// Kills the server while it switches to a new WAL segment. The kill is a hit if the newest segment is nearly empty.
/// </summary>
internal sealed class DuringSegmentSwitch() : Aim("during a segment switch", Load.Large)
{
    private const int NextToNothing = 4 << 20;

    public override async Task KillAsync(KillRound round)
    {
        using FileSystemWatcher files = DuringCheckpoint.Watch(LogDirectory(round.Server));
        var switched = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        files.Renamed += (_, _) => switched.TrySetResult();
        files.EnableRaisingEvents = true;
        await KillRound.SeeAsync(switched.Task);
        await round.Server.KillAsync();
    }

    public override bool IsHit(KillRound round)
    {
        string newest = Directory.EnumerateFiles(LogDirectory(round.Server), "*.log").Order(StringComparer.Ordinal).Last();
        using FileStream file = File.OpenRead(newest);
        file.Seek(NextToNothing, SeekOrigin.Begin);
        // A segment is preallocated, so its unwritten part reads as zeros.
        byte[] behind = new byte[1 << 20];
        return file.ReadAtLeast(behind, behind.Length, throwOnEndOfStream: false) == behind.Length && !behind.AsSpan().ContainsAnyExcept((byte)0);
    }

    private static string LogDirectory(ServerProcess server) => Path.Combine(server.DataDirectory, "member", "wal");
}

/// <summary>
/// Kills the server once or twice during crash recovery. The kill is a hit if the server had not reported ready.
/// </summary>
internal sealed class DuringRecovery() : Aim("during recovery")
{
    private bool _unready;

    /// <summary>The number of startups that were killed.</summary>
    public int Starts { get; private set; }

    /// <summary>The number of killed startups that had already read the checkpoint and the WAL.</summary>
    public int Recovered { get; private set; }

    /// <summary>The most recently measured startup time.</summary>
    public TimeSpan StartTime { get; set; } = TimeSpan.FromMilliseconds(300);

    public override async Task KillAsync(KillRound round)
    {
        await round.WaitForWritesAsync(round.Random.Next(1, 200));
        await round.Server.KillAsync();
        _unready = false;
        for (int i = round.Random.Next(1, 3); i > 0; i--)
        {
            round.Server.Launch();
            await SimulatedDelay.PassAsync(
                TimeSpan.FromMilliseconds(round.Random.Next(1, 2 + (int)StartTime.TotalMilliseconds)));
            bool ready = round.Server.IsReady;
            await round.Server.KillAsync();
            Starts++;
            Recovered += round.Server.LogSinceStart.Contains("recovered; ", StringComparison.Ordinal) ? 1 : 0;
            _unready |= !ready;
        }
    }

    public override bool IsHit(KillRound round) => _unready;

    public override string ToString() => $"{base.ToString()} ({Starts} starts killed, {Recovered} of them behind the log)";
}
