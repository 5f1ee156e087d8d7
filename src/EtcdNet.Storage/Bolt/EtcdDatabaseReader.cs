using System.Buffers.Binary;
using System.Globalization;
using System.Text;
using System.Text.Json;
using EtcdNet.Protocol.Authpb;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Leasepb;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.Storage.Records;
using Google.Protobuf;

namespace EtcdNet.Storage.Bolt;

/// <summary>Reads what <see cref="EtcdDatabase"/> writes: the database of an etcd from 3.4 on.</summary>
/// <param name="database">Its file.</param>
public sealed class EtcdDatabaseReader(BoltDatabase database)
{
    private const long BytesPerReport = 1 << 20;

    /// <summary>Everything besides the keys.</summary>
    /// <exception cref="InvalidDataException">It is damaged, or no database of an etcd.</exception>
    public EtcdState ReadState()
    {
        if (!database.Buckets.Contains("key") || !database.Buckets.Contains("meta"))
            throw new InvalidDataException($"it is a bbolt database, but none of etcd: it has the buckets {string.Join(", ", database.Buckets.DefaultIfEmpty("(none)"))}");
        try
        {
            return Read();
        }
        catch (Exception e) when (e is InvalidProtocolBufferException or JsonException or FormatException or InvalidOperationException or ArgumentException or OverflowException or KeyNotFoundException)
        {
            throw new InvalidDataException($"the database is damaged: {e.Message}", e);
        }
    }

    /// <summary>Reads the keys with their past, and counts them.</summary>
    /// <param name="passed">Told about every mebibyte how many bytes there are so far; may throw to end it.</param>
    /// <exception cref="InvalidDataException">The database is damaged.</exception>
    public EtcdKeys MeasureKeys(Action<long>? passed = null)
    {
        (long count, long stored) = (0, 0);
        (long newest, long bytes) = Visit((_, _, value) => (count, stored) = (count + 1, stored + RecordSize.Of(value.Length)), passed);
        return new EtcdKeys(count, bytes, newest, stored);
    }

    /// <summary>Copies the keys with their past into an empty backend.</summary>
    /// <param name="backend">Where to.</param>
    /// <param name="copied">Told about every mebibyte how many bytes there are so far; may throw to end it.</param>
    /// <returns>The newest revision among them; 0 when there are none.</returns>
    /// <exception cref="InvalidDataException">The database is damaged.</exception>
    public long CopyKeys(IBackend backend, Action<long>? copied = null) =>
        Visit((revision, isTombstone, value) => backend.Put(revision, isTombstone, value), copied).Newest;

    private (long Newest, long Bytes) Visit(RowVisitor visit, Action<long>? passed)
    {
        Revision newest = default;
        (long bytes, long reported) = (0, 0);
        foreach (BoltPair row in database.Pairs("key"))
        {
            Revision revision = KeyRows.Parse(row.Key.Span, out bool isTombstone);
            // A put and a tombstone of one revision have different keys, so the order of keys does not exclude this.
            if (revision == newest)
                throw new InvalidDataException($"the database is damaged: revision {revision} occurs twice");
            visit(revision, isTombstone, row.Value.Span);
            newest = revision;
            bytes += row.Key.Length + row.Value.Length;
            if (bytes - reported >= BytesPerReport)
            {
                passed?.Invoke(bytes);
                reported = bytes;
            }
        }
        return (newest.Main, bytes);
    }

    private delegate void RowVisitor(Revision revision, bool isTombstone, ReadOnlySpan<byte> value);

    private EtcdState Read()
    {
        Dictionary<string, byte[]> meta = Rows("meta");
        Dictionary<string, byte[]> cluster = Rows("cluster");
        long finished = Revision(meta, "finishedCompactRev");
        var small = new SmallState
        {
            CompactRevision = Math.Max(finished, Revision(meta, "scheduledCompactRev")),
            ClusterVersion = Text(cluster, "clusterVersion"),
            Auth = ReadAuth(),
        };
        if (meta.TryGetValue("confState", out byte[]? confState))
            small.ConfState = EtcdJson.ReadConfState(confState).ToByteString();
        if (cluster.TryGetValue("downgrade", out byte[]? downgrade) && EtcdJson.ReadDowngrade(downgrade) is { } target)
            small.Downgrade = new DowngradeInfo { Enabled = true, TargetVersion = target };
        small.Leases.AddRange(database.Pairs("lease").Select(ReadLease));
        small.Alarms.AddRange(database.Pairs("alarm").Select(ReadAlarm));
        small.Members.AddRange(database.Pairs("members").Select(static row => MemberCodec.Write(MemberJson.Read(Encoding.UTF8.GetString(row.Value.Span)))));
        small.RemovedMembers.AddRange(database.Pairs("members_removed").Select(
            static row => ulong.Parse(Encoding.UTF8.GetString(row.Key.Span), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture)));
        return new EtcdState(Number(meta, "consistent_index"), Number(meta, "term"), Text(meta, "storageVersion"), Math.Max(0, finished), small);
    }

    private static Lease ReadLease(BoltPair row)
    {
        Lease lease = Lease.Parser.ParseFrom(row.Value.Span);
        return row.Key.Span.SequenceEqual(KeyRows.BigEndian((ulong)lease.ID))
            ? lease
            : throw new InvalidDataException($"the database is damaged: lease {lease.ID:x16} stands at {Convert.ToHexStringLower(row.Key.Span)}");
    }

    private static AlarmMember ReadAlarm(BoltPair row) =>
        AlarmMember.Parser.ParseFrom(row.Key.Span) is var alarm and not { MemberID: 0, Alarm: AlarmType.None }
            ? alarm
            : throw new InvalidDataException("the database is damaged: an alarm has neither a member nor a type");

    /// <summary>Reads users or roles. etcd finds them by key and EtcdNet by name, so the two must be equal.</summary>
    private IEnumerable<T> ReadNamed<T>(string bucket, MessageParser<T> parser, Func<T, ByteString> nameOf)
        where T : IMessage<T>
    {
        foreach (BoltPair row in database.Pairs(bucket))
        {
            T item = parser.ParseFrom(row.Value.Span);
            if (row.Key.IsEmpty || !row.Key.Span.SequenceEqual(nameOf(item).Span))
            {
                throw new InvalidDataException("the database is damaged: the name in row "
                    + $"{Convert.ToHexStringLower(row.Key.Span)} of bucket {bucket} does not match its key");
            }
            yield return item;
        }
    }

    private AuthState ReadAuth()
    {
        Dictionary<string, byte[]> rows = Rows("auth");
        // etcd's first start makes the revision 1; a database without one has not seen it yet.
        var auth = new AuthState { Enabled = rows.GetValueOrDefault("authEnabled") is [1], Revision = Math.Max(1, Number(rows, "authRevision")) };
        auth.Users.AddRange(ReadNamed("authUsers", User.Parser, static user => user.Name));
        auth.Roles.AddRange(ReadNamed("authRoles", Role.Parser, static role => role.Name));
        return auth;
    }

    private Dictionary<string, byte[]> Rows(string bucket) =>
        database.Pairs(bucket).ToDictionary(static row => Encoding.UTF8.GetString(row.Key.Span), static row => row.Value.ToArray());

    private static ulong Number(Dictionary<string, byte[]> rows, string name) =>
        rows.TryGetValue(name, out byte[]? value) ? BinaryPrimitives.ReadUInt64BigEndian(value) : 0;

    private static string Text(Dictionary<string, byte[]> rows, string name) => Encoding.UTF8.GetString(rows.GetValueOrDefault(name) ?? []);

    /// <summary>-1 when there is none: 0 is a compaction of a fresh store.</summary>
    private static long Revision(Dictionary<string, byte[]> rows, string name) =>
        rows.TryGetValue(name, out byte[]? value) ? BinaryPrimitives.ReadInt64BigEndian(value) : -1;
}

/// <summary>The keys of an etcd with their past.</summary>
/// <param name="Count">Records.</param>
/// <param name="Bytes">Bytes of them in the database.</param>
/// <param name="Revision">The newest; 0 when there are none.</param>
/// <param name="StoredBytes">What they take in the store of a member of EtcdNet.</param>
public sealed record EtcdKeys(long Count, long Bytes, long Revision, long StoredBytes);
