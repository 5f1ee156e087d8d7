using EtcdNet.Raft;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Tests.Support;
using EtcdNet.Storage.WriteAhead;
using EtcdNet.Testing;

namespace EtcdNet.Storage.Tests;

/// <summary>
/// Tests that a bootstrap that no peer has seen can be replaced, and that a member that has taken part in Raft cannot.
/// </summary>
public sealed class IncompleteBootstrapTests
{
    private const string Data = "/data";
    private static readonly WalMetadata s_first = new(1, 2);
    private static readonly WalMetadata s_second = new(3, 4);
    private static readonly Entry[] s_entries = [new(EntryType.ConfChange, 1, 1, new byte[8]), new(EntryType.ConfChange, 1, 2, new byte[8])];
    private readonly SimDisk _disk = new();

    [Theory]
    [InlineData(null)]
    [InlineData("/log")]
    public void A_crash_at_any_change_of_a_new_founding_leaves_one_of_the_two(string? log)
    {
        Found(_disk, s_first, log);
        Assert.Equal(s_first, IncompleteBootstrap.Find(_disk, Data, log));
        int crashes = 0;
        for (bool finished = false; !finished; crashes++)
        {
            SimDisk disk = _disk.Clone();
            long crashAt = disk.Changes + crashes;
            disk.BeforeChange = (operation, path) =>
            {
                if (disk.Changes >= crashAt)
                    throw new DiskFailedException(operation, path, "power cut (planted)");
            };
            finished = TryFound(disk, s_second, log);
            disk.Crash(new Random(crashes));
            disk.BeforeChange = null;
            Found(disk, s_second, log);
            Assert.Equal(s_second, IncompleteBootstrap.Find(disk, Data, log));
        }

        Assert.True(crashes > 10, $"only {crashes} changes were made");
    }

    [Fact]
    public void Without_another_founding_the_first_one_stays()
    {
        Found(_disk, s_first, null);
        using MemberFiles files = MemberFiles.Open(_disk, Data, ToyMember.SimOptions);
        Assert.False(files.IsNew);
        files.Start(null, static (_, _) => { });
        Assert.Equal((s_first, 2ul), (files.Wal.Metadata, files.Wal.LastIndex));
    }

    [Theory]
    [InlineData(1, 5, 0)] // a vote
    [InlineData(2, 0, 0)] // a term that somebody else has begun
    [InlineData(2, 0, 2)] // an entry of a leader
    [InlineData(1, 0, 2)] // the same, its hard state torn off
    public void A_member_that_has_taken_part_stays(ulong term, ulong vote, ulong entryTerm)
    {
        Found(_disk, s_first, null);
        using (MemberFiles files = MemberFiles.Open(_disk, Data, ToyMember.SimOptions))
        {
            files.Start(null, static (_, _) => { });
            files.Wal.Save(new HardState(term, vote, 2), entryTerm == 0 ? [] : [new Entry(EntryType.Normal, entryTerm, 3, new byte[8])]);
        }

        Assert.Null(IncompleteBootstrap.Find(_disk, Data, null));
        using MemberFiles again = MemberFiles.Open(_disk, Data, ToyMember.SimOptions with { Founding = s_second });
        Assert.False(again.IsNew);
        again.Start(null, static (_, _) => { });
        Assert.Equal(s_first, again.Wal.Metadata);
    }

    private static bool TryFound(SimDisk disk, WalMetadata identity, string? log)
    {
        try
        {
            Found(disk, identity, log);
            return true;
        }
        catch (Exception error) when (error is DiskFailedException || error.InnerException is DiskFailedException)
        {
            return false;
        }
    }

    // Like MemberStorage, write the initial entries after the directory is ready.
    private static void Found(SimDisk disk, WalMetadata identity, string? log)
    {
        using MemberFiles files = MemberFiles.Open(disk, Data, ToyMember.SimOptions with { LogDirectory = log, Founding = identity });
        files.Start(files.IsNew ? identity : null, static (_, _) => { });
        Assert.Equal(identity, files.Wal.Metadata);
        if (files.Wal.HardState.Commit == 0)
            files.Wal.Save(new HardState(1, 0, 2), s_entries);
        Assert.Equal(2ul, files.Wal.LastIndex);
    }
}
