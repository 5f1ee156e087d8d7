using System.Buffers.Binary;
using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.Unicode;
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

/// <summary>Reads the database of etcd 3.4 or later. It is the counterpart of <see cref="EtcdDatabase"/>.</summary>
public sealed class EtcdDatabaseReader(BoltDatabase database)
{
    private const long BytesPerReport = 1 << 20;

    /// <summary>Reads everything except the keys and the v2 store.</summary>
    /// <exception cref="InvalidDataException">The file is corrupt or is not an etcd database.</exception>
    public EtcdState ReadState()
    {
        if (!database.Buckets.Contains("key") || !database.Buckets.Contains("meta"))
            throw new InvalidDataException("it is a bbolt database, but not an etcd database: it has the buckets "
                + string.Join(", ", database.Buckets.DefaultIfEmpty("(none)")));
        try
        {
            return Read();
        }
        catch (Exception e) when (e is InvalidProtocolBufferException or JsonException or FormatException or InvalidOperationException or ArgumentException or OverflowException or KeyNotFoundException)
        {
            throw new InvalidDataException($"the database is damaged: {e.Message}", e);
        }
    }

    /// <summary>
    /// Like <see cref="ReadState"/>, but includes the v2 store of a saved snapshot. Do not use it for the database of
    /// an etcd member, which keeps its v2 store elsewhere.
    /// </summary>
    /// <exception cref="InvalidDataException">The file is corrupt or is not an etcd database.</exception>
    public EtcdState ReadBackupState()
    {
        EtcdState state = ReadState();
        state.Small.V2 = V2Backup.Read(database, state);
        return state;
    }

    /// <summary>Returns why the users and roles would stop an import of this database; null if they do not.</summary>
    /// <exception cref="InvalidDataException">The file is corrupt or is not an etcd database.</exception>
    public string? FindAuthProblem() => FindInvalidName()
        ?? (ReadState().Small is { Members.Count: > 1 } small ? EmptyKeyPermissions.FindProblem(small.Auth) : null);

    /// <summary>Counts and measures all revisions of all keys.</summary>
    /// <param name="passed">Receives the total bytes read, about once per MiB. It may throw to cancel.</param>
    /// <exception cref="InvalidDataException">The database is damaged.</exception>
    public EtcdKeys MeasureKeys(Action<long>? passed = null)
    {
        (long count, long stored) = (0, 0);
        (long newest, long bytes) = Visit((_, _, value) => (count, stored) = (count + 1, stored + RecordSize.Of(value.Length)), passed);
        return new EtcdKeys(count, bytes, newest, stored);
    }

    /// <summary>Copies all revisions of all keys into a backend.</summary>
    /// <param name="backend">An empty backend.</param>
    /// <param name="copied">Receives the total bytes copied, about once per MiB. It may throw to cancel.</param>
    /// <returns>The highest revision, or 0 if there are no keys.</returns>
    /// <exception cref="InvalidDataException">The database is corrupt.</exception>
    public long CopyKeys(IBackend backend, Action<long>? copied = null) =>
        Visit((revision, isTombstone, value) => backend.Put(revision, isTombstone, value), copied).Newest;

    private (long Newest, long Bytes) Visit(RowVisitor visit, Action<long>? passed)
    {
        Revision newest = default;
        (long bytes, long reported) = (0, 0);
        foreach (BoltPair row in database.Pairs("key"))
        {
            Revision revision = KeyRows.Parse(row.Key.Span, out bool isTombstone);
            // A put and a tombstone of the same revision have different row keys, so checking that row keys ascend does
            // not detect the duplicate.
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
            small.ConfState = IfReadable(() => EtcdJson.ReadConfState(confState).ToByteString()) ?? ByteString.Empty;
        if (cluster.TryGetValue("downgrade", out byte[]? downgrade) && EtcdJson.ReadDowngrade(downgrade) is { } target)
            small.Downgrade = new DowngradeInfo { Enabled = true, TargetVersion = target };
        // As in etcd, the ID in the value counts and not the row key, and the last row with an ID wins.
        small.Leases.AddRange(database.Pairs("lease").Select(static row => Lease.Parser.ParseFrom(row.Value.Span))
            .Reverse().DistinctBy(static lease => lease.ID).Reverse());
        // An alarm without a member and a type has no effect, and could not be written back as a row key.
        small.Alarms.AddRange(database.Pairs("alarm").Select(static row => AlarmMember.Parser.ParseFrom(row.Key.Span))
            .Where(static alarm => alarm is not { MemberID: 0, Alarm: AlarmType.None }));
        foreach (BoltPair row in database.Pairs("members"))
        {
            if (IfReadable(() => MemberJson.Read(Encoding.UTF8.GetString(row.Value.Span))) is { } member)
                small.Members.Add(MemberCodec.Write(member));
        }
        small.RemovedMembers.AddRange(database.Pairs("members_removed").Select(
            static row => ulong.Parse(Encoding.UTF8.GetString(row.Key.Span), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture)));
        return new EtcdState(Number(meta, "consistent_index"), Number(meta, "term"), Text(meta, "storageVersion"), Math.Max(0, finished), small);
    }

    // Like etcd 3.5, a restore and an import take the membership from elsewhere, so damage in these rows is harmless.
    private static T? IfReadable<T>(Func<T> read)
        where T : class
    {
        try
        {
            return read();
        }
        catch (Exception error) when (error is JsonException or FormatException or InvalidOperationException)
        {
            return null;
        }
    }

    /// <summary>
    /// Reads users or roles. etcd looks them up by row key and EtcdNet by the name in the value, so the key and the
    /// name must be equal.
    /// </summary>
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

    /// <summary>Describes the first user or role whose name is not UTF-8; null if all names are valid.</summary>
    internal string? FindInvalidName()
    {
        foreach (string bucket in (string[])["authUsers", "authRoles"])
        {
            foreach (BoltPair row in database.Pairs(bucket).Where(static row => !Utf8.IsValid(row.Key.Span)))
            {
                return $"the name \"{Encoding.UTF8.GetString(row.Key.Span)}\" "
                    + $"(hex {Convert.ToHexStringLower(row.Key.Span)}) in bucket {bucket} is not UTF-8; "
                    + "in etcd, replace that user or role with one that has a UTF-8 name";
            }
        }
        return null;
    }

    private AuthState ReadAuth()
    {
        if (FindInvalidName() is { } problem)
            throw new InvalidDataException(problem);
        Dictionary<string, byte[]> rows = Rows("auth");
        // etcd sets the auth revision to 1 at its first startup. A database without it has never been started.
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

    /// <summary>
    /// Returns a stored compaction revision, or -1 if it is absent. 0 is a valid value for a new store.
    /// </summary>
    private static long Revision(Dictionary<string, byte[]> rows, string name) =>
        rows.TryGetValue(name, out byte[]? value) ? BinaryPrimitives.ReadInt64BigEndian(value) : -1;
}

/// <summary>Totals for the key revisions in an etcd database.</summary>
/// <param name="Count">The number of records.</param>
/// <param name="Bytes">The size of the records in etcd's database.</param>
/// <param name="Revision">The highest revision, or 0 if there are no records.</param>
/// <param name="StoredBytes">The size that the records would have in EtcdNet's store.</param>
public sealed record EtcdKeys(long Count, long Bytes, long Revision, long StoredBytes);
