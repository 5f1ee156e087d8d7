using EtcdNet.Raft;
using EtcdNet.Storage.WriteAhead;
using EtcdNet.Testing;

namespace EtcdNet.Storage.Tests.WriteAhead;

/// <summary>Tests that a reader with a memory limit omits only committed entries, and still knows every term.</summary>
public sealed class OmittedEntryTests
{
    private const string Directory = "/wal";
    private const int UncommittedMax = 8;
    private const int LoadedMax = 10;
    private const int DataBytes = 100;

    [Fact]
    public void Overwrites_and_snapshots_do_not_affect_what_is_known_about_omitted_entries()
    {
        int omitting = 0;
        for (int seed = 0; seed < 300; seed++)
        {
            var random = new Random(seed);
            SimDisk disk = Write(random);
            WalContents all = Wal.Read(disk, Directory);
            ulong applied = (ulong)random.NextInt64((long)all.HardState.Commit + 1);
            WalContents some = new WalReader(disk, Directory, Math.Max(1, applied))
            {
                AppliedIndex = applied,
                UnappliedBytesMax = LoadedMax * DataBytes,
            }.ReadAll();

            Assert.Equal(
                (all.HardState, all.FirstIndex, all.LastIndex),
                (some.HardState, some.FirstStoredIndex, some.LastIndex));
            Assert.All(all.Entries, entry => Assert.Equal(entry.Term, some.TermOf(entry.Index)));
            Assert.Equal(
                all.Entries.Where(entry => entry.Index >= some.FirstIndex).Select(static entry => entry.Id),
                some.Entries.Select(static entry => entry.Id));
            Assert.InRange(some.Entries.Count, 0, LoadedMax + (2 * UncommittedMax));
            if (some.FirstIndex <= Math.Max(applied + 1, all.FirstIndex))
                continue;
            Assert.InRange(some.FirstIndex, 1UL, all.HardState.Commit);
            omitting++;
        }
        Assert.InRange(omitting, 100, 300);
    }

    private static SimDisk Write(Random random)
    {
        var disk = new SimDisk();
        disk.CreateDirectory(Directory);
        var options = new WalOptions { SegmentBytes = 4096, PrepareAhead = false };
        using Wal wal = Wal.Create(disk, Directory, new WalMetadata(1, 2), options);
        (ulong term, ulong commit, ulong last) = (1, 0, 0);
        for (int batch = 0; batch < 60; batch++)
        {
            if (random.Next(60) == 0)
            {
                commit = last += 3;
                wal.SaveSnapshot(new WalSnapshotMark(last, term), new HardState(term, 0, commit));
            }
            // A new leader may replace the uncommitted entries.
            if (random.Next(5) == 0)
                (term, last) = (term + 1, Between(commit, last));
            Entry[] entries = new Entry[random.Next(1, 4)];
            for (int i = 0; i < entries.Length; i++)
                entries[i] = new Entry(EntryType.Normal, term, ++last, new byte[DataBytes]);
            commit = Between(Math.Max(commit + UncommittedMax, last) - UncommittedMax, last);
            wal.Save(new HardState(term, 0, commit), entries);
        }
        return disk;

        ulong Between(ulong low, ulong high) => (ulong)random.NextInt64((long)low, (long)high + 1);
    }
}
