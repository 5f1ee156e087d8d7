using System.Globalization;
using System.Text;
using EtcdNet.Protocol.Leasepb;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Auth;
using EtcdNet.StateMachine.Cluster;
using Google.Protobuf;

namespace EtcdNet.Storage.Bolt;

/// <summary>
/// Exports a member's state as an etcd database (<c>member/snap/db</c>) for etcd and its tools. Bucket names and
/// value encodings are etcd's. Keys are read from the pinned state while the file is generated.
/// </summary>
public static class EtcdDatabase
{
    /// <summary>
    /// The default schema version (<c>storageVersion</c>). etcd 3.5 ignores fields that it does not know.
    /// </summary>
    public const string StorageVersion = "3.6.0";

    /// <summary>The newest supported schema version. It has the same buckets and encodings as 3.6.</summary>
    public const string NewestStorageVersion = "3.7.0";

    private const string DowngradedVersion = "3.5.0";

    /// <summary>The schema of a cluster's databases: the cluster version if it is 3.5 or 3.7, otherwise 3.6.</summary>
    public static string SchemaVersion(string clusterVersion) =>
        clusterVersion is DowngradedVersion or NewestStorageVersion ? clusterVersion : StorageVersion;

    /// <summary>The <c>storageVersion</c> of a state's database; empty for schema 3.5, which has no such key.</summary>
    public static string RecordedVersion(PinnedState state)
    {
        if (state.ClusterVersion != DowngradedVersion)
            return SchemaVersion(state.ClusterVersion);
        // Without a storageVersion key, etcd 3.6 recognizes schema 3.5 by the stored term and Raft configuration. If
        // either is missing, record the default version instead.
        bool isRecognizable = state.AppliedTerm > 0 && !state.ConfState.IsEmpty;
        return isRecognizable ? "" : StorageVersion;
    }

    /// <summary>Creates the database for a state. The state must stay pinned while the file is read.</summary>
    public static BoltFile Of(PinnedState state) => new(Buckets(state));

    /// <summary>Like <see cref="Of"/>, but includes the v2 store (<see cref="V2Backup"/>).</summary>
    public static BoltFile BackupOf(PinnedState state) => new(V2Backup.AddTo(Buckets(state), state));

    private static BoltBucket[] Buckets(PinnedState state) =>
    [
        new BoltBucket("alarm", Sorted(state.Alarms.Select(static alarm => (alarm.ToByteArray(), Array.Empty<byte>())))),
        new BoltBucket("auth", Auth(state.Auth)),
        new BoltBucket("authRoles", Named(state.Auth.Roles.Select(AuthCodec.Write).Select(static role => (role.Name, (IMessage)role)))),
        new BoltBucket("authUsers", Named(state.Auth.Users.Select(AuthCodec.Write).Select(static user => (user.Name, (IMessage)user)))),
        new BoltBucket("cluster", Cluster(state)),
        new BoltBucket("key", KeyRows.Of(state.History)),
        new BoltBucket("lease", Leases(state.Leases)),
        new BoltBucket("members", Sorted(state.Members.Select(static m => (IdName(m.Id), MemberJson.Write(m))))),
        new BoltBucket("members_removed", Sorted(state.Removed.Select(static id => (IdName(id), "removed"u8.ToArray())))),
        new BoltBucket("meta", Meta(state)),
    ];

    /// <summary>Builds the rows that hold the auth-enabled flag and the auth revision.</summary>
    private static BoltPair[] Auth(AuthView auth) =>
        Sorted([(Name("authEnabled"), [auth.Enabled ? (byte)1 : (byte)0]), (Name("authRevision"), KeyRows.BigEndian(auth.Revision))]);

    /// <summary>Builds the rows for users (authpb.User) or roles (authpb.Role), keyed by name.</summary>
    private static BoltPair[] Named(IEnumerable<(ByteString Name, IMessage Value)> items) =>
        Sorted(items.Select(static item => (item.Name.ToArray(), item.Value.ToByteArray())));

    private static BoltPair[] Cluster(PinnedState state)
    {
        var rows = new List<(byte[], byte[])>();
        if (state.ClusterVersion.Length > 0)
            rows.Add((Name("clusterVersion"), Name(state.ClusterVersion)));
        if (state.DowngradeTarget is { } target)
            rows.Add((Name("downgrade"), EtcdJson.Downgrade(target)));
        return Sorted(rows);
    }

    private static BoltPair[] Meta(PinnedState state)
    {
        var rows = new List<(byte[], byte[])>
        {
            (Name("consistent_index"), KeyRows.BigEndian(state.AppliedIndex)),
            (Name("term"), KeyRows.BigEndian(state.AppliedTerm)),
        };
        if (RecordedVersion(state) is { Length: > 0 } version)
            rows.Add((Name("storageVersion"), Name(version)));
        if (!state.ConfState.IsEmpty)
            rows.Add((Name("confState"), EtcdJson.ConfState(Protocol.Raftpb.ConfState.Parser.ParseFrom(state.ConfState.Span))));
        if (state.History.CompactRevision >= 0)
        {
            // Record the compaction as both scheduled and finished, even if the local compactor is still running.
            byte[] compacted = KeyRows.Name(new(state.History.CompactRevision, 0), isTombstone: false);
            rows.Add((Name("scheduledCompactRev"), compacted));
            rows.Add((Name("finishedCompactRev"), compacted));
        }
        return Sorted(rows);
    }

    private static IEnumerable<BoltPair> Leases(IReadOnlyList<Lease> leases)
    {
        // Lease IDs are signed in the API, but etcd sorts them as unsigned.
        Lease[] ordered = [.. leases.OrderBy(static lease => (ulong)lease.ID)];
        foreach (Lease lease in ordered)
            yield return new BoltPair(KeyRows.BigEndian((ulong)lease.ID), lease.ToByteArray());
    }

    private static BoltPair[] Sorted(IEnumerable<(byte[] Key, byte[] Value)> rows)
    {
        BoltPair[] pairs = [.. rows.Select(static row => new BoltPair(row.Key, row.Value))];
        Array.Sort(pairs, static (left, right) => left.Key.Span.SequenceCompareTo(right.Key.Span));
        return pairs;
    }

    private static byte[] Name(string text) => Encoding.UTF8.GetBytes(text);

    private static byte[] IdName(ulong id) => Name(id.ToString("x", CultureInfo.InvariantCulture));
}
