using EtcdNet.Memory;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.Storage.Records;

namespace EtcdNet.Storage.Faster;

/// <summary>The result of one call to <c>CollectStep</c>, which collects at most one page.</summary>
/// <param name="ScannedBytes">
/// The bytes removed from the start of the hybrid log. 0 means that nothing can be collected until the next flush.
/// </param>
/// <param name="MovedBytes">The bytes of live records that were copied to the tail.</param>
public readonly record struct CollectResult(long ScannedBytes, long MovedBytes);

/// <summary><content>Space reclamation, and the operations that the checkpointer uses.</content></summary>
public sealed partial class FasterBackend
{
    private const long WordBytes = 8;
    private static readonly byte[] s_filling = new byte[RecordCodec.PartBytesMax];
    // The buffers take megabytes for large values, so the garbage collector may free them between steps.
    private readonly WeakReference<RecordBuffer> _collected = new(new RecordBuffer());
    private readonly WeakReference<byte[]> _chunk = new([]);
    private Revision? _assembled;
    private StoreVerifier? _verifier;

    /// <summary>
    /// Collects at most one page from the start of the hybrid log: copies live records to the tail and advances the
    /// begin address. Dead records are dropped, except that a dead tombstone is copied once more and dropped when
    /// collection reaches the copy. Files are deleted later, when no checkpoint needs them. Writer thread only. Reads
    /// may run concurrently.
    /// </summary>
    /// <param name="owner">Decides which records are live, and receives their new addresses.</param>
    /// <param name="budgetBytes">The maximum number of bytes to scan. At least one record is scanned.</param>
    /// <exception cref="BackendCorruptedException">A record fails its checksum. Nothing was dropped.</exception>
    /// <exception cref="StoreCorruptedException">The range cannot be read. Nothing was dropped.</exception>
    public CollectResult CollectStep(IRecordOwner owner, long budgetBytes)
    {
        long begin = Store.Log.BeginAddress;
        // Collect only pages that have been written completely.
        long pageBytes = 1L << Options.PageBits;
        long limit = Math.Min(_device.WrittenUntil & -pageBytes, (begin & -pageBytes) + pageBytes);
        if (begin >= limit)
            return default;
        (long next, long moved) = (begin, 0);
        // A record may be longer than the budget, so double the range until it holds at least one record.
        for (long bytes = Math.Max(WordBytes, budgetBytes & -WordBytes); next == begin; bytes *= 2)
            (next, moved) = CollectChunk(owner, begin, Math.Min(limit, begin + bytes), limit);
        if (moved > 0)
            owner.PublishMoves();
        Store.Log.ShiftBeginAddress(next);
        _totals.RemovePaddingBelow(next);
        return new CollectResult(next - begin, moved);
    }

    /// <summary>
    /// Pads the current page so that it can be collected as soon as it is written. The padding consists of dummy
    /// records that lack their first part, so all readers skip them as incomplete. Writer thread only.
    /// </summary>
    public void EndPage()
    {
        long end = ((TailAddress >> Options.PageBits) + 1) << Options.PageBits;
        // No real record has revision 0. The page number makes each padding key unique.
        var padding = new Revision(0, checked((int)(end >> Options.PageBits)));
        for (int part = 1; TailAddress <= end; part++)
        {
            long room = Math.Clamp(end - TailAddress - RecordSize.OverheadBytes, 0, RecordCodec.PartBytesMax);
            AppendPart(padding, part, parts: part + 1, tombstone: false, s_filling.AsSpan(0, (int)room));
        }
    }

    /// <summary>
    /// Writes everything below an address to the files. Runs concurrently with the writer, on another thread.
    /// </summary>
    internal void FlushUntil(long address)
    {
        // Nothing is ever written for an empty log.
        if (address <= Store.Log.BeginAddress)
            return;
        var spin = default(SpinWait);
        while (_device.WrittenUntil < address)
        {
            // FASTER delays a page flush until readers have left its epoch (its guard for in-memory pages). Repeating
            // this call enters the epoch, which lets such a flush begin.
            Store.Log.ShiftReadOnlyAddress(address, wait: false);
            _device.ThrowIfFailed();
            spin.SpinOnce();
        }
    }

    /// <summary>
    /// Hands the verifier, with the checksums that recovery computed, to the store's only checkpointer.
    /// </summary>
    internal StoreVerifier TakeVerifier()
    {
        StoreVerifier verifier = _verifier ?? throw new InvalidOperationException("the store has a checkpointer already");
        _verifier = null;
        return verifier;
    }

    // Reads the file directly, because FASTER's scan would allocate and read a full page in every step.
    private (long Next, long Moved) CollectChunk(IRecordOwner owner, long begin, long end, long limit)
    {
        var records = new RawRecords(_device, ReadWritten(begin, end), begin) { IsPartial = end < limit };
        long moved = 0;
        while (records.MoveNext())
        {
            moved += MoveIfNeeded(records.Key, records.Stored, owner);
            _totals.Remove(records.Key);
            _split.Remove(records.Key, records.Stored, records.Address);
        }

        return (records.NextAddress, moved);
    }

    private Span<byte> ReadWritten(long from, long to)
    {
        long first = from & -StoreDevice.Sector;
        int length = (int)(((to + StoreDevice.Sector - 1) & -StoreDevice.Sector) - first);
        if (!_chunk.TryGetTarget(out byte[]? chunk) || chunk.Length < length)
            _chunk.SetTarget(chunk = LargeObjects.NewBytes(length));
        _device.ReadVerified(first, chunk.AsSpan(0, length));
        return chunk.AsSpan((int)(from - first), (int)(to - from));
    }

    private long MoveIfNeeded(RevisionKey key, ReadOnlySpan<byte> stored, IRecordOwner owner)
    {
        bool live = TryAssemble(key, stored, out ReadOnlySpan<byte> whole) && owner.IsLive(key.Revision, whole);
        if (!live && (!RecordCodec.Tombstone(stored) || RecordCodec.IsKeptOnceMore(stored)))
            return 0;
        stored.CopyTo(_scratch);
        // A dead put must not outlive its tombstone, or recovery would treat it as live. The put can be located after
        // the tombstone if collection moved it before it was compacted. So a dead tombstone is copied to the tail once
        // more. When collection reaches that copy, all the puts that it deleted have been dropped.
        if (!live)
            RecordCodec.KeepOnceMore(_scratch.AsSpan(0, stored.Length), key.Revision, key.Part);
        Append(key, _scratch.AsSpan(0, stored.Length));
        if (live && key.Part == 0)
            owner.Move(key.Revision, whole, Writer.Functions.WrittenAt);
        return RecordSize.OfPart(stored.Length - RecordCodec.HeaderBytes);
    }

    // Gets the complete record that a part belongs to. If a part is missing, an earlier step found the record dead.
    private bool TryAssemble(RevisionKey key, ReadOnlySpan<byte> stored, out ReadOnlySpan<byte> record)
    {
        record = stored[RecordCodec.HeaderBytes..];
        if (RecordCodec.Parts(stored) == 1)
            return true;
        if (!_collected.TryGetTarget(out RecordBuffer? whole) || _assembled != key.Revision)
        {
            _collected.SetTarget(whole ??= new RecordBuffer());
            whole.Clear();
            _assembled = null;
            if (!TryReadParts(Writer, key.Revision, whole, out _))
                return false;
            _assembled = key.Revision;
        }
        record = whole.WrittenSpan;
        return true;
    }
}
