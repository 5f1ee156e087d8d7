using System.Text;
using EtcdNet.Operations.Migration;
using EtcdNet.Protocol.Leasepb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Storage.Bolt;
using EtcdNet.Storage.Progress;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Migration;

/// <summary>Builds an etcd database row by row, including rows that a healthy etcd does not write.</summary>
internal sealed class EtcdRows
{
    private readonly Dictionary<string, List<BoltPair>> _buckets = new() { ["key"] = [] };

    /// <summary>Starts with the position of <see cref="EtcdOnDisk.WithFiveEntries"/>.</summary>
    public EtcdRows() => Row("meta", "consistent_index", KeyRows.BigEndian(5));

    /// <summary>Restores a database with <c>snapshot restore</c> into the directory <c>data</c>.</summary>
    public static void Restore(byte[] database, TempDirectory directory, ProgressMeter? progress = null)
    {
        File.WriteAllBytes(directory.At("db"), database);
        SnapshotRestore.Run(new RestorePlan
        {
            File = directory.At("db"),
            DataDirectory = directory.At("data"),
            Name = "m",
            Cluster = new Dictionary<string, IReadOnlyList<string>> { ["m"] = ["http://127.0.0.1:2380"] },
            ClusterToken = "t",
            SkipHashCheck = true,
            Progress = progress,
        });
    }

    /// <summary>Imports a database in place, and opens the member.</summary>
    public static StoppedMember Import(byte[] database)
    {
        EtcdOnDisk etcd = EtcdOnDisk.WithFiveEntries(7);
        etcd.StoreDatabase(database);
        etcd.Import();
        return StoppedMember.Open(EtcdOnDisk.Options, etcd.Disk);
    }

    public EtcdRows Put(
        long revision, string key, long? create = null, long version = 1, long lease = 0, long? mod = null)
    {
        var pair = new KeyValue
        {
            Key = ByteString.CopyFromUtf8(key),
            CreateRevision = create ?? revision,
            ModRevision = mod ?? revision,
            Version = version,
            Lease = lease,
        };
        return Row("key", KeyRows.Name(new(revision, 0), isTombstone: false), pair.ToByteArray());
    }

    public EtcdRows Delete(long revision, string key) => Row(
        "key", KeyRows.Name(new(revision, 0), isTombstone: true),
        new KeyValue { Key = ByteString.CopyFromUtf8(key) }.ToByteArray());

    /// <summary>Writes <c>scheduledCompactRev</c> or <c>finishedCompactRev</c>.</summary>
    public EtcdRows Compaction(string state, long revision) =>
        Row("meta", $"{state}CompactRev", KeyRows.Name(new(revision, 0), isTombstone: false));

    public EtcdRows Lease(long id, long ttl, long? rowId = null) =>
        Row("lease", KeyRows.BigEndian((ulong)(rowId ?? id)), new Lease { ID = id, TTL = ttl }.ToByteArray());

    public EtcdRows Row(string bucket, string key, byte[] value) => Row(bucket, Encoding.UTF8.GetBytes(key), value);

    public EtcdRows Row(string bucket, byte[] key, byte[] value)
    {
        _buckets.TryAdd(bucket, []);
        _buckets[bucket].Add(new BoltPair(key, value));
        _buckets[bucket].Sort(static (left, right) => left.Key.Span.SequenceCompareTo(right.Key.Span));
        return this;
    }

    public EtcdRows Without(string bucket)
    {
        _buckets.Remove(bucket);
        return this;
    }

    public byte[] ToBytes()
    {
        using var file = new BoltFile(
            _buckets.OrderBy(static bucket => bucket.Key, StringComparer.Ordinal)
                .Select(static bucket => new BoltBucket(bucket.Key, bucket.Value)));
        return EtcdOnDisk.BytesOf(file);
    }
}
