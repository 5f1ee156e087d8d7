using EtcdNet.Operations.Migration;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Auth;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Storage;
using EtcdNet.Storage.Disk;
using EtcdNet.Testing.Processes;
using Google.Protobuf;
using Authpb = EtcdNet.Protocol.Authpb;

namespace EtcdNet.Core.Tests.Migration;

/// <summary>
/// Inconsistent databases on which etcd starts. Each expected state is the one that etcd 3.5.30 serves, unless a
/// comment says otherwise. A key is shown as <c>name:create/mod/version/lease</c>.
/// </summary>
public sealed class EtcdToleranceTests
{
    internal static readonly Dictionary<string, (EtcdRows Rows, string State)> Accepted = new()
    {
        ["a key of a missing lease"] = (New().Put(2, "a", lease: 9), "revision 2, a:2/2/1/9"),
        ["a tombstone without a put"] = (New().Delete(2, "a").Put(3, "b"), "revision 3, b:3/3/1/0"),
        ["two tombstones in a row"] =
            (New().Put(2, "a").Delete(3, "a").Delete(4, "a").Put(5, "a"), "revision 5, a:5/5/1/0"),
        ["a gap in the revisions"] = (New().Put(2, "a").Put(9, "b"), "revision 9, a:2/2/1/0, b:9/9/1/0"),
        ["a key at revision 1"] = (New().Put(1, "a"), "revision 1, a:1/1/1/0"),
        ["a lost first version"] =
            (New().Put(2, "a").Put(5, "b", create: 3, version: 2), "revision 5, a:2/2/1/0, b:3/5/2/0"),
        ["a skipped version"] = (New().Put(2, "a").Put(3, "a", create: 2, version: 7), "revision 3, a:2/3/7/0"),
        ["a lost tombstone"] = (New().Put(2, "a").Put(4, "a"), "revision 4, a:4/4/1/0"),
        ["a version that continues after a tombstone"] =
            (New().Put(2, "a").Delete(3, "a").Put(4, "a", create: 2, version: 2), "revision 4, a:2/4/2/0"),
        ["two empty records of a bumped revision"] = (
            New().Put(2, "a").Row("key", RowKey(10), []).Row("key", RowKey(20), []).Compaction("scheduled", 20),
            "revision 20, compacted 20, a:2/2/1/0"),
        ["a scheduled compaction beyond the last key"] =
            (New().Put(2, "a").Compaction("scheduled", 7), "revision 7, compacted 7, a:2/2/1/0"),
        ["a finished compaction beyond the last key and the scheduled one"] = (
            New().Put(2, "a").Compaction("scheduled", 3).Compaction("finished", 7),
            "revision 7, compacted 7, a:2/2/1/0"),
        ["records that a finished compaction has left"] = (
            New().Put(2, "a").Put(3, "a", create: 2, version: 2).Put(4, "b").Delete(5, "b").Put(6, "c")
                .Compaction("finished", 6),
            "revision 6, compacted 6, a:2/3/2/0, c:6/6/1/0"),
        ["lease TTLs below the minimum"] = (
            New().Lease(1, ttl: 0).Lease(2, ttl: -5).Lease(3, ttl: 1),
            "revision 1, lease 1 for 2, lease 2 for 2, lease 3 for 2"),
        ["a lease TTL above the maximum"] =
            (New().Lease(1, ttl: 9_000_000_001), "revision 1, lease 1 for 9000000001"),
        ["lease IDs that are not positive"] = (
            New().Lease(-1, ttl: 60).Lease(0, ttl: 60).Put(2, "a", lease: -1),
            "revision 2, a:2/2/1/-1, lease -1 for 60 a, lease 0 for 60"),
        ["a lease in two rows"] = (
            New().Lease(1, ttl: 60).Lease(1, ttl: 70, rowId: 2).Put(2, "a", lease: 1),
            "revision 2, a:2/2/1/1, lease 1 for 70 a"),
        ["an alarm of an unknown member, and one of an unknown type"] = (
            New().Row("alarm", [8, 99, 16, 1], []).Row("alarm", [8, 7, 16, 9], []),
            "revision 1, alarm 1 of 99, alarm 9 of 7"),
        // etcd lists this alarm.
        ["an alarm without a member and a type"] = (New().Row("alarm", [8, 0], []), "revision 1"),
        ["a user with a missing role"] = (WithUser(New(), "gone"), "revision 1, user u gone"),
        ["unreadable membership rows"] = (
            New().Row("members", "7", "{"u8.ToArray()).Row("meta", "confState", "["u8.ToArray()),
            "revision 1"),
        ["unknown buckets and rows"] = (New().Row("other", "a", [1]).Row("meta", "other", [1]), "revision 1"),
    };

    // The index cannot represent these records, and changing them would make the member's hash differ from its peers'.
    internal static readonly Dictionary<string, (EtcdRows Rows, string Cause)> Rejected = new()
    {
        ["a put without a version"] = (New().Put(2, "a", version: 0), "inconsistent"),
        ["a put without a create revision"] = (New().Put(2, "a", create: 0), "inconsistent"),
        ["a put under another revision"] = (New().Put(3, "a", create: 2, mod: 2), "inconsistent"),
        ["a put that was created later"] = (New().Put(2, "a", create: 3), "out of range"),
        ["a put without a key"] = (New().Put(2, ""), "not a valid KeyValue"),
    };

    public static TheoryData<string> AcceptedNames => [.. Accepted.Keys];

    public static TheoryData<string> RejectedNames => [.. Rejected.Keys];

    [Theory]
    [MemberData(nameof(AcceptedNames))]
    public void It_is_restored_imported_and_exported(string name)
    {
        (EtcdRows rows, string state) = Accepted[name];
        Assert.Equal(state, Restored(rows));
        using StoppedMember imported = EtcdRows.Import(rows.ToBytes());
        Assert.Equal(state, Describe(imported.Machine));
        using StoppedMember again = EtcdRows.Import(EtcdOnDisk.DatabaseOf(imported.Machine));
        Assert.Equal(state, Describe(again.Machine));
    }

    [Theory]
    [InlineData(RangeRequest.Types.SortOrder.Ascend, 3, "a z")]
    [InlineData(RangeRequest.Types.SortOrder.Descend, 3, "z a")]
    [InlineData(RangeRequest.Types.SortOrder.Descend, 5, "z")]
    [InlineData(RangeRequest.Types.SortOrder.Descend, 7, "z b a")]
    public void An_old_revision_does_not_have_keys_that_only_claim_to_be_older(
        RangeRequest.Types.SortOrder order, long revision, string keys)
    {
        EtcdRows rows = New().Put(2, "a").Put(3, "z").Delete(4, "a").Put(6, "a", create: 2, version: 2)
            .Put(7, "b", create: 3, version: 2);
        using StoppedMember member = EtcdRows.Import(rows.ToBytes());
        RangeResponse response = member.Machine.Store.Range(new RangeRequest
        {
            Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0), Revision = revision, SortOrder = order,
        });
        Assert.Equal(keys, string.Join(' ', response.Kvs.Select(static pair => pair.Key.ToStringUtf8())));
        Assert.Equal(response.Kvs.Count, response.Count);
    }

    [Theory]
    [MemberData(nameof(RejectedNames))]
    public void It_is_rejected_before_anything_changes(string name)
    {
        (EtcdRows rows, string cause) = Rejected[name];
        Assert.Contains(
            cause, Assert.Throws<InvalidDataException>(() => Restored(rows)).Message, StringComparison.Ordinal);
        EtcdOnDisk etcd = EtcdOnDisk.WithFiveEntries(7);
        etcd.StoreDatabase(rows.ToBytes());
        Assert.Contains(cause, Record.Exception(() => etcd.Import())?.Message, StringComparison.Ordinal);
        Assert.Equal(["member"], etcd.Disk.List(EtcdOnDisk.Root));
        Assert.Equal(["snap", "wal"], etcd.Disk.List("/data/member"));
    }

    /// <summary>An import cannot tell which entries of the WAL such a database already contains.</summary>
    [Fact]
    public void A_database_without_an_applied_index_is_restored_but_not_imported()
    {
        EtcdRows rows = New().Put(2, "a").Without("meta").Row("meta", "other", [1]);
        Assert.Equal("revision 2, a:2/2/1/0", Restored(rows));
        Assert.Throws<DataDirectoryException>(() => EtcdRows.Import(rows.ToBytes()));
    }

    [Fact]
    public void A_database_without_the_key_bucket_does_not_become_an_empty_store() =>
        Assert.Throws<InvalidDataException>(() => Restored(New().Without("key")));

    [Theory]
    [InlineData("", "z", false)]
    [InlineData("", "\0", false)]
    [InlineData("z", "a", false)]
    [InlineData("a", "z", true)]
    public void A_permission_with_an_invalid_range_allows_nothing_as_in_etcd(string key, string end, bool isAllowed)
    {
        EtcdRows rows = WithPermission(key, end).Row("auth", "authEnabled", [1]);
        using StoppedMember member = EtcdRows.Import(rows.ToBytes());
        AuthView auth = member.Machine.Auth.View;
        Exception? error = Record.Exception(() => auth.CheckWrite(new Caller("u", auth.Revision), "k"u8, []));
        Assert.Equal(isAllowed ? null : EtcdError.PermissionDenied.Message, error?.Message);
    }

    internal static EtcdRows WithPermission(string key, string end)
    {
        var permission = new Authpb.Permission
        {
            PermType = Authpb.Permission.Types.Type.Readwrite,
            Key = ByteString.CopyFromUtf8(key),
            RangeEnd = ByteString.CopyFromUtf8(end),
        };
        var role = new Authpb.Role { Name = ByteString.CopyFromUtf8("r"), KeyPermission = { permission } };
        return WithUser(New(), "gone", "r").Row("authRoles", "r", role.ToByteArray());
    }

    internal static string Describe(StateMachine.StateMachine machine)
    {
        var all = new RangeRequest { Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0) };
        List<string> parts = [$"revision {machine.Store.CurrentRevision}"];
        if (machine.Store.CompactRevision > 0)
            parts.Add($"compacted {machine.Store.CompactRevision}");
        parts.AddRange(machine.Store.Range(all).Kvs.Select(static pair =>
            $"{pair.Key.ToStringUtf8()}:{pair.CreateRevision}/{pair.ModRevision}/{pair.Version}/{pair.Lease}"));
        parts.AddRange(machine.Leases.Snapshot().OrderBy(static lease => lease.Id).Select(lease =>
            $"lease {lease.Id} for {lease.Ttl}"
            + string.Concat(machine.Leases.KeysOf(lease.Id).Select(static key => $" {(char)key.Span[0]}"))));
        parts.AddRange(
            machine.Alarms.Get(AlarmType.None).Select(static alarm => $"alarm {(int)alarm.Alarm} of {alarm.MemberID}"));
        parts.AddRange(
            machine.Auth.View.Users.Select(static user => $"user {user.Name} {string.Join(' ', user.Roles)}"));
        return string.Join(", ", parts);
    }

    private static EtcdRows New() => new();

    private static byte[] RowKey(long revision) => Storage.Bolt.KeyRows.Name(new(revision, 0), isTombstone: false);

    private static EtcdRows WithUser(EtcdRows rows, params string[] roles) => rows.Row(
        "authUsers", "u", new Authpb.User { Name = ByteString.CopyFromUtf8("u"), Roles = { roles } }.ToByteArray());

    private static string Restored(EtcdRows rows)
    {
        using var directory = new TempDirectory();
        EtcdRows.Restore(rows.ToBytes(), directory);
        using StoppedMember member = StoppedMember.Open(directory.At("data"), null, FileDisk.Create());
        return Describe(member.Machine);
    }
}
