using EtcdNet.Core.Persistence;
using EtcdNet.Raft;
using EtcdNet.Storage.Progress;

namespace EtcdNet.Core.Tests;

/// <summary>Tests how the replay of the WAL at startup is measured.</summary>
public sealed class RecoveryProgressTests
{
    private const int EntryBytes = 300_000;

    private readonly ProgressMeter _progress = new();
    private readonly Entry[] _entries =
        [.. Enumerable.Range(1, 10).Select(static i => new Entry(EntryType.Normal, 1, (ulong)i, new byte[EntryBytes]))];

    [Fact]
    public void The_replay_covers_the_committed_entries_after_the_checkpoint()
    {
        ulong applied = 2;
        WalReplayProgress.Begin(_progress, _entries, committed: 8, () => applied);
        ProgressPhase phase = Assert.IsType<ProgressPhase>(_progress.Current);
        Assert.Equal((0L, 6L * EntryBytes), (phase.Done, phase.Total));
        applied = 5;
        Assert.Equal(3L * EntryBytes, phase.Done);
        Assert.False(_progress.IsFinished);
        applied = 8;
        Assert.True(_progress.IsFinished);
    }

    [Fact]
    public void Entries_that_wait_for_a_leader_do_not_prolong_the_recovery()
    {
        WalReplayProgress.Begin(_progress, _entries, committed: 2, static () => 2);
        Assert.True(_progress.IsFinished);
    }
}
