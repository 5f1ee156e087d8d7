using System.Buffers.Binary;
using EtcdNet.StateMachine.Errors;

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
internal sealed class KvHash(MvccStore store) : IHistoryVisitor
{
    private uint _crc;

    /// <summary>Hashes the key space up to a revision, or up to the newest revision for 0.</summary>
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
            return Sum(view, revision, cancellation);
        }
        catch (RecordMissingException missing)
        {
            throw new BackendCorruptedException(missing.Revision, $"it is missing (hashed at revision {revision})");
        }
    }

    /// <summary>Computes the hash. Returns false if a concurrent compaction has invalidated the result.</summary>
    private bool TryHash(ReadView view, long revision, CancellationToken cancellation, out uint hash)
    {
        try
        {
            hash = Sum(view, revision, cancellation);
        }
        catch (RecordMissingException missing)
        {
            hash = 0;
            if (store.View.CompactRevision == view.CompactRevision)
                throw store.Explain(missing, revision);
        }
        return store.View.CompactRevision == view.CompactRevision;
    }

    private uint Sum(ReadView view, long revision, CancellationToken cancellation)
    {
        var records = new RecordScan(store, view, revision)
        {
            SkipsOldTombstones = true,
            // If no key exists at the hashed revision, etcd does not filter the records up to the compact revision.
            SkipsOldOutdatedRecords = view.Index.Count(KeyRange.All, revision) > 0,
        };
        _crc = Crc32C.Update(~0u, "key"u8);
        using var buffer = new RecordBuffer();
        while (records.TryReadBatch(this, buffer))
            cancellation.ThrowIfCancellationRequested();
        return ~_crc;
    }

    void IHistoryVisitor.Add(Revision revision, bool isTombstone, ReadOnlySpan<byte> keyValue)
    {
        Span<byte> rowKey = stackalloc byte[18];
        BinaryPrimitives.WriteInt64BigEndian(rowKey, revision.Main);
        BinaryPrimitives.WriteInt64BigEndian(rowKey[9..], revision.Sub);
        (rowKey[8], rowKey[17]) = ((byte)'_', (byte)'t');
        _crc = Crc32C.Update(Crc32C.Update(_crc, isTombstone ? rowKey : rowKey[..17]), keyValue);
    }
}
