using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Raft;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.Storage.Tests.Support;
using EtcdNet.Storage.WriteAhead;
using EtcdNet.Testing;
using Google.Protobuf;

namespace EtcdNet.Storage.Tests;

/// <summary>Tests that a directory built from imported state works like any other data directory.</summary>
public sealed class DataDirectoryBuilderTests
{
    private const string Data = "/data";

    [Fact]
    public void A_member_goes_on_from_it()
    {
        var disk = new SimDisk();
        Entry[] entries = [new(EntryType.Normal, 7, 901, "one"u8.ToArray()), new(EntryType.Normal, 8, 902, "two"u8.ToArray())];
        StateImage made = Make(disk, new HardState(9, 7, 901), entries);
        Assert.Equal((2, 3), (made.RecordCount, made.Revision));
        // Whatever was not synced is lost.
        disk.Crash(new Random(1));
        using MemberFiles files = MemberFiles.Open(disk, Data, ToyMember.SimOptions);
        var machine = default(StateMachine.StateMachine);
        files.Start(ToyMember.Identity, (backend, checkpoint) =>
        {
            machine = new StateMachine.StateMachine(backend, minLeaseTtl: 1);
            machine.Restore(checkpoint!.Image, backend.RecoveredRecords);
        });
        Assert.Empty(files.Problems);
        Assert.Equal((900ul, 6ul, 3L, 2L), (machine!.ConsistentIndex, machine.ConsistentTerm, machine.Store.CurrentRevision, machine.Store.LiveKeys));
        Assert.Equal(new HardState(9, 7, 901), files.Wal.HardState);
        Assert.Equal([901ul, 902ul], files.Contents.Entries.Select(static entry => entry.Index));
        RaftEntryLog log = files.NewEntryLog(new ConfState());
        Assert.Equal((901ul, 902ul, 6ul, 8ul), (log.FirstIndex, log.LastIndex, log.Term(900), log.Term(902)));
    }

    [Fact]
    public void It_is_no_founding_that_gives_way_to_another()
    {
        var disk = new SimDisk();
        Make(disk, new HardState(1, 0, 900), [], term: 1);
        Assert.Null(IncompleteBootstrap.Find(disk, Data, null));
        Assert.Throws<DataDirectoryException>(() => Make(disk, new HardState(1, 0, 900), []));
    }

    [Theory]
    [InlineData(false, 16, true)]
    [InlineData(false, 24, false)]
    [InlineData(true, 16, false)]
    public void Many_records_get_a_saved_index_that_may_be_lost(bool losesIndex, long recordsPerIndex, bool usesIndex)
    {
        var disk = new SimDisk();
        MemberFilesOptions options = ToyMember.SimOptions;
        options = options with { Faster = options.Faster with { RecordsPerSavedIndex = recordsPerIndex } };
        Make(disk, new HardState(9, 7, 900), [], options: options);
        if (losesIndex)
            disk.Put(disk.Files().Single(static path => path.Contains("summary.", StringComparison.Ordinal)), []);
        using MemberFiles files = MemberFiles.Open(disk, Data, options);
        files.Start(ToyMember.Identity, (backend, checkpoint) =>
        {
            var machine = new StateMachine.StateMachine(backend, minLeaseTtl: 1);
            machine.Restore(checkpoint!.Image, backend.RecoveredRecords);
            Assert.Equal((2, usesIndex ? 0 : 2), (machine.Store.LiveKeys, backend.RecordsAfterSavedIndex));
        });
        Assert.Empty(files.Problems);
    }

    private static StateImage Make(
        SimDisk disk, HardState state, Entry[] entries, ulong term = 6, MemberFilesOptions? options = null) =>
        DataDirectoryBuilder.Make(disk, Data, options ?? ToyMember.SimOptions, ToyMember.Identity, backend =>
        {
            foreach (int revision in new[] { 2, 3 })
                backend.Put(new Revision(revision, 0), tombstone: false, new KeyValue { Key = ByteString.CopyFromUtf8($"k{revision}"), CreateRevision = revision, ModRevision = revision, Version = 1 }.ToByteArray());
            return new StateImage(900, term, 3, 0, 0, 0, 0, new SmallState { CompactRevision = -1 }.ToByteArray());
        }, _ => (state, entries));
}
