using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Raftpb;
using EtcdNet.StateMachine.V2;
using EtcdNet.Storage;
using EtcdNet.Storage.WriteAhead;
using Google.Protobuf;
using Entry = EtcdNet.Raft.Entry;
using HardState = EtcdNet.Raft.HardState;

namespace EtcdNet.Core.Tests.Migration;

/// <summary>Tests importing unusual WALs and databases that etcd leaves only occasionally.</summary>
public sealed class EtcdImporterTests
{
    [Fact]
    public void It_keeps_term_vote_and_entries_that_are_not_committed_but_none_that_were_replaced()
    {
        EtcdOnDisk etcd = EtcdOnDisk.WithFiveEntries(7, 8, 11);
        etcd.Log.Entry(6, 2, Put("gone")).Entry(7, 2, Put("gone")).State(2, 8, 5).Entry(6, 4, Put("a")).Entry(7, 4, Put("b")).State(5, 11, 6);
        (HardState state, IReadOnlyList<Entry> entries, _) = TakeOver(etcd);
        Assert.Equal(new HardState(5, 11, 6), state);
        Assert.Equal([(6ul, 4ul, "a"), (7ul, 4ul, "b")], entries.Select(static entry => (entry.Index, entry.Term, Key(entry))));
    }

    /// <summary>Entry 6 sets a v2 key and entry 7 deletes it.</summary>
    [Theory]
    [InlineData(5, true, true)]
    [InlineData(6, true, false)]
    [InlineData(7, true, true)]
    [InlineData(5, false, false)]
    public void A_v2_key_blocks_the_import_if_the_cluster_may_keep_it(ulong committed, bool isDeleted, bool isImported)
    {
        EtcdOnDisk etcd = EtcdOnDisk.WithFiveEntries(7, 8, 11);
        etcd.Log.Entry(6, 2, V2("PUT")).Entry(7, 2, V2(isDeleted ? "DELETE" : "QGET")).State(2, 8, committed);
        Exception? error = Record.Exception(() => TakeOver(etcd));
        if (isImported)
        {
            Assert.Null(error);
        }
        else
        {
            Assert.Contains("v2 API (1: /app/key)", error?.Message, StringComparison.Ordinal);
            Assert.Contains("--enable-v2", error?.Message, StringComparison.Ordinal);
            Assert.Equal(["member"], etcd.Disk.List(EtcdOnDisk.Root));
            Assert.Equal(["snap", "wal"], etcd.Disk.List("/data/member"));
        }

        static byte[] V2(string method) =>
            new Protocol.Etcdserverpb.Request { ID = 1, Method = method, Path = "/1/app/key" }.ToByteArray();
    }

    /// <summary>The snapshot file has the first key, and the database ends at the second one.</summary>
    [Fact]
    public void The_v2_store_is_imported_at_the_index_of_the_database()
    {
        EtcdOnDisk etcd = EtcdOnDisk.WithFiveEntries(7);
        StateMachine.StateMachine state = EtcdOnDisk.NewState(term: 2, keys: 4, 7);
        for (ulong index = 6; index <= 8; index++)
        {
            var request = new Protocol.Etcdserverpb.Request { ID = index, Method = "PUT", Path = $"/1/k{index}" };
            etcd.Log.Entry(index, 2, request.ToByteArray()).State(2, 7, index);
            if (index <= 7)
                state.Apply(index, 2, new() { V2 = request }, isAwaited: false);
            if (index == 6)
                etcd.StoreSnapshot(state);
        }
        etcd.StoreDatabase(state);
        (_, IReadOnlyList<Entry> entries, SmallState known) = TakeOver(etcd, enableV2: true);
        V2Store store = V2Store.Load(known.V2.Store.Memory);
        Assert.Equal(["/k6", "/k7"], store.UserKeys(DateTimeOffset.UnixEpoch));
        Assert.Equal(state.V2.Store.Index, store.Index);
        Assert.Equal(8ul, Assert.Single(entries).Index);
    }

    /// <summary>etcd stopped after writing an entry and before writing the hard state with that entry's term.</summary>
    [Fact]
    public void A_term_that_only_an_entry_tells_counts_and_has_no_vote()
    {
        EtcdOnDisk etcd = EtcdOnDisk.WithFiveEntries(7, 8, 11);
        etcd.Log.State(2, 8, 5).Entry(6, 3, Put("a"));
        Assert.Equal(new HardState(3, 0, 5), TakeOver(etcd).State);
    }

    /// <summary>
    /// etcd 3.5's <c>snapshot restore</c> leaves the former voters in a 3.6 database. etcd 3.4 also leaves the former
    /// members.
    /// </summary>
    [Fact]
    public void Members_and_voters_are_those_of_the_log_and_not_of_another_cluster()
    {
        var etcd = new EtcdOnDisk(7);
        etcd.StoreDatabase(EtcdOnDisk.NewState(term: 6, keys: 0, 100, 101));
        etcd.Log.Entry(1, 1, EtcdOnDisk.Addition(7).ToByteArray(), EntryType.EntryConfChange).Entry(2, 1, EtcdOnDisk.Addition(8).ToByteArray(), EntryType.EntryConfChange).State(1, 7, 2);
        etcd.StoreSnapshot(EtcdOnDisk.NewState(term: 1, keys: 0, 7, 8));
        SmallState known = TakeOver(etcd).Known;
        Assert.Equal([7ul, 8ul], known.Members.Select(static member => member.ID));
        Assert.Equal([7ul, 8ul], ConfState.Parser.ParseFrom(known.ConfState).Voters);
    }

    [Fact]
    public void The_log_of_another_cluster_is_refused()
    {
        EtcdOnDisk etcd = EtcdOnDisk.WithFiveEntries(7);
        etcd.StoreDatabase(EtcdOnDisk.NewState(term: 2, keys: 5, 100));
        etcd.Log.Entry(6, 2, Put("a")).State(2, 7, 6);
        Assert.Contains("belong to different clusters", Assert.Throws<DataDirectoryException>(() => TakeOver(etcd)).Message, StringComparison.Ordinal);
        Assert.Equal(["/data/member/snap/0000000000000002-0000000000000005.snap", "/data/member/snap/db", "/data/member/wal/0000000000000000-0000000000000000.wal"], etcd.Disk.Files());
    }

    /// <summary>
    /// When etcd 3.4 runs on a restored snapshot from a later version, the database keeps the former cluster's term.
    /// </summary>
    [Theory]
    [InlineData("3.4.0", true)]
    [InlineData("3.5.0", false)]
    public void A_term_that_the_release_does_not_write_is_no_proof(string clusterVersion, bool isTaken)
    {
        var etcd = new EtcdOnDisk(7);
        StateMachine.StateMachine state = EtcdOnDisk.NewState(term: 6, keys: 4, 7);
        Assert.Null(state.Apply(6, 6, new() { ClusterVersionSet = new() { Ver = clusterVersion } }).Error);
        etcd.StoreDatabase(state);
        for (ulong index = 1; index <= 6; index++)
            etcd.Log.Entry(index, 2);
        etcd.Log.State(2, 7, 6);
        etcd.StoreSnapshot(state, term: 2);
        Exception? refusal = Record.Exception(() => TakeOver(etcd));
        Assert.Equal(isTaken ? null : typeof(DataDirectoryException), refusal?.GetType());
    }

    /// <summary>
    /// An etcd started during the import waits for the database lock, and would use the database as soon as it got the
    /// lock.
    /// </summary>
    [Fact]
    public void The_database_is_locked_until_it_has_another_name()
    {
        EtcdOnDisk etcd = EtcdOnDisk.WithFiveEntries(7);
        bool? isLocked = null;
        etcd.Disk.BeforeChange = (operation, path) =>
        {
            if (path != "/data/member" || !operation.StartsWith("rename", StringComparison.Ordinal))
                return;
            using IDisposable? taken = etcd.Disk.TryLock("/data/member/snap/db");
            isLocked = taken is null;
        };
        TakeOver(etcd);
        Assert.True(isLocked);
    }

    private static byte[] Put(string key) => EtcdOnDisk.Put(key).ToByteArray();

    private static string Key(Entry entry) => Protocol.Etcdserverpb.InternalRaftRequest.Parser.ParseFrom(entry.Data.Span).Put.Key.ToStringUtf8();

    private static (HardState State, IReadOnlyList<Entry> Entries, SmallState Known) TakeOver(
        EtcdOnDisk etcd, bool enableV2 = false)
    {
        etcd.Import(EtcdOnDisk.Options with { EnableV2 = enableV2 });
        using MemberFiles files =
            MemberFiles.Open(etcd.Disk, EtcdOnDisk.Root, new MemberFilesOptions { Faster = EtcdOnDisk.Options.Store });
        files.Start(new WalMetadata(7, 9), static (_, _) => { });
        return (files.Contents.HardState, files.Contents.Entries, SmallState.Parser.ParseFrom(files.Recovered!.Image.SmallState.Span));
    }
}
