using System.Buffers.Binary;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Mvcc.Index;

namespace EtcdNet.StateMachine.Mvcc;

/// <summary>A hash of the key space.</summary>
/// <param name="Hash">The CRC-32C value.</param>
/// <param name="Revision">The revision that was hashed.</param>
/// <param name="CompactRevision">The compact revision at that time, or −1.</param>
/// <param name="CurrentRevision">The current revision of the view that was hashed.</param>
public readonly record struct KvHashResult(uint Hash, long Revision, long CompactRevision, long CurrentRevision);

/// <summary>
/// Computes the same HashKV value as etcd 3.6: a CRC-32C over the bucket name "key", followed by each record's 17-byte
/// revision key (18 with the tombstone mark) and stored bytes, in revision order. A record at or below the compact
/// revision is included only if it is the newest record of a key that exists at the hashed revision. The hash is
/// therefore independent of the progress of physical compaction.
/// </summary>
internal sealed class KvHash(MvccStore store, RecordReader records)
{
    /// <summary>Hashes the key space up to a revision, or up to the newest revision for 0. Thread-safe.</summary>
    /// <exception cref="EtcdException">Compacted, FutureRev.</exception>
    /// <exception cref="OperationCanceledException">Cancelled.</exception>
    public KvHashResult Hash(long revision, CancellationToken cancellation)
    {
        while (true)
        {
            ReadView view = store.View;
            if (revision > 0 && revision < view.CompactRevision)
                throw EtcdError.Compacted.ToException();
            if (revision > view.CurrentRevision)
                throw EtcdError.FutureRev.ToException();
            long at = revision == 0 ? view.CurrentRevision : revision;
            if (TryHash(view, at, cancellation, out uint hash))
                return new KvHashResult(hash, at, view.CompactRevision, view.CurrentRevision);
        }
    }

    /// <summary>Hashes a revision of a view whose history is pinned.</summary>
    /// <exception cref="OperationCanceledException">Cancelled.</exception>
    public uint Hash(ReadView view, long revision, CancellationToken cancellation)
    {
        try
        {
            return Sum(CollectRows(view, revision), cancellation);
        }
        catch (RecordMissingException missing)
        {
            throw new BackendCorruptedException(missing.Revision, $"it is missing (hashed at revision {revision})");
        }
    }

    /// <summary>Computes the hash. Returns false if a concurrent compaction has invalidated the result.</summary>
    private bool TryHash(ReadView view, long revision, CancellationToken cancellation, out uint hash)
    {
        List<Row> rows = CollectRows(view, revision);
        try
        {
            hash = Sum(rows, cancellation);
        }
        catch (RecordMissingException missing)
        {
            hash = 0;
            if (store.View.CompactRevision == view.CompactRevision)
                throw store.Explain(missing, revision);
        }
        return store.View.CompactRevision == view.CompactRevision;
    }

    private uint Sum(List<Row> rows, CancellationToken cancellation)
    {
        uint crc = Crc32C.Update(~0u, "key"u8);
        Span<byte> rowKey = stackalloc byte[18];
        rowKey[8] = (byte)'_';
        rowKey[17] = (byte)'t';
        using var buffer = new RecordBuffer();
        foreach (Row row in rows)
        {
            cancellation.ThrowIfCancellationRequested();
            BinaryPrimitives.WriteInt64BigEndian(rowKey, row.Revision.Main);
            BinaryPrimitives.WriteInt64BigEndian(rowKey[9..], row.Revision.Sub);
            crc = Crc32C.Update(crc, row.IsTombstone ? rowKey : rowKey[..17]);
            buffer.Clear();
            records.ReadBytes(row.Revision, row.IsTombstone, buffer);
            crc = Crc32C.Update(crc, buffer.WrittenSpan);
        }
        return ~crc;
    }

    private static List<Row> CollectRows(ReadView view, long revision)
    {
        var collector = new Collector(revision, view.CompactRevision);
        IndexReader.Visit(view.Root, KeyRange.All, ref collector);
        List<Row> rows = collector.Rows;
        // At or below the compact revision, etcd hashes only the newest record of each key that exists at the hashed
        // revision. If no key exists at that revision, etcd skips this filter and hashes the other records too.
        if (collector.AnyKept)
            rows.RemoveAll(row => row.OnlyIfNothingKept);
        rows.Sort(static (left, right) => left.Revision.CompareTo(right.Revision));
        return rows;
    }

    private readonly record struct Row(Revision Revision, bool IsTombstone, bool OnlyIfNothingKept);

    private struct Collector(long revision, long compactRevision) : IKeyVisitor
    {
        public List<Row> Rows { get; } = [];

        public bool AnyKept { get; private set; }

        public bool Visit(KeyHistory item)
        {
            KeyHistory.VersionList versions = item.Versions;
            int newest = versions.LastAtOrBefore(revision);
            if (newest < 0)
                return true;
            bool lives = !versions[newest].IsTombstone;
            AnyKept |= lives;
            // Skip compacted versions, even if they have not been physically removed yet.
            for (int i = KeyHistory.PrunableAt(versions, compactRevision); i <= newest; i++)
            {
                KeyVersion version = versions[i];
                bool isOld = version.Main <= compactRevision;
                if (isOld && version.IsTombstone && version.Main == compactRevision)
                    continue;
                Rows.Add(new Row(version.Revision, version.IsTombstone, isOld && !(lives && i == newest)));
            }
            return true;
        }
    }
}
