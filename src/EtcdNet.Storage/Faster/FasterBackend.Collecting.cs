using System.Buffers;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Records;
using FASTER.core;

namespace EtcdNet.Storage.Faster;

/// <summary>Does the index still refer to this revision? The bytes are those of the marshalled KeyValue.</summary>
public delegate bool RecordLiveness(Revision revision, ReadOnlySpan<byte> keyValue);

/// <summary>What one step of collection did.</summary>
/// <param name="ScannedBytes">Log bytes taken off the front. 0: nothing more can be collected before the next flush.</param>
/// <param name="MovedBytes">Bytes of live records that were written again at the end.</param>
public readonly record struct CollectResult(long ScannedBytes, long MovedBytes);

/// <content>Taking space back, and what the checkpointer needs.</content>
public sealed partial class FasterBackend
{
    private const long WordBytes = 8;
    private static readonly byte[] s_filling = new byte[RecordCodec.PartBytesMax];
    private readonly ArrayBufferWriter<byte> _collected = new();
    private (Revision Revision, bool Live)? _lastVerdict;
    private StoreVerifier? _verifier;
    private byte[] _piece = [];

    /// <summary>
    /// Collects a slice, at most one page, from the front of the log: live records are written again at its end, dead ones are left behind
    /// (a dead tombstone at the second time), and the front moves. The files go away when no kept checkpoint needs them. Writer only; readers go on.
    /// </summary>
    /// <param name="isLive">Asked for every record in the slice.</param>
    /// <param name="budgetBytes">Log bytes to scan at most (at least one record is).</param>
    /// <exception cref="BackendDamagedException">A record in the slice does not match its checksum; nothing is lost.</exception>
    /// <exception cref="StoreDamagedException">The slice cannot be read; nothing is lost.</exception>
    public CollectResult CollectStep(RecordLiveness isLive, long budgetBytes)
    {
        long begin = Store.Log.BeginAddress;
        // Only pages that were written completely: the rest of one that is not has yet to come.
        long pageBytes = 1L << Options.PageBits;
        long limit = Math.Min(_device.WrittenUntil & -pageBytes, (begin & -pageBytes) + pageBytes);
        if (begin >= limit)
            return default;
        _lastVerdict = null; // what was live at the last step may be dead now
        (long next, long moved) = (begin, 0);
        // A record may be longer than the budget.
        for (long bytes = Math.Max(WordBytes, budgetBytes & -WordBytes); next == begin; bytes *= 2)
            (next, moved) = CollectPiece(isLive, begin, Math.Min(limit, begin + bytes), limit);
        Store.Log.ShiftBeginAddress(next);
        _index.BeginAddress = next;
        _totals.RemovePaddingBelow(next);
        return new CollectResult(next - begin, moved);
    }

    /// <summary>
    /// Ends the page that is being written, so that it can be collected as soon as it is on the disk: fills it with parts of
    /// records that do not exist, which every reader passes over. Writer only.
    /// </summary>
    public void EndPage()
    {
        long end = ((TailAddress >> Options.PageBits) + 1) << Options.PageBits;
        // No real record is of revision 0, and each of these has an address of its own.
        var nobody = new Revision(0, checked((int)(end >> Options.PageBits)));
        for (int part = 1; TailAddress <= end; part++)
        {
            long room = Math.Clamp(end - TailAddress - RecordSize.OverheadBytes, 0, RecordCodec.PartBytesMax);
            AppendPart(nobody, part, parts: part + 1, tombstone: false, s_filling.AsSpan(0, (int)room));
        }
    }

    /// <summary>Writes everything below an address to the files. Not on the writer's thread; neither waits for the other.</summary>
    internal void FlushUntil(long address)
    {
        // Nothing is ever written for an empty log.
        if (address <= Store.Log.BeginAddress)
            return;
        var spin = default(SpinWait);
        while (_device.WrittenUntil < address)
        {
            // Entering the epoch lets a page flush that waits for readers begin.
            Store.Log.ShiftReadOnlyAddress(address, wait: false);
            _device.ThrowIfFailed();
            spin.SpinOnce();
        }
    }

    /// <summary>The verifier that has the checksums of what recovery read; for the one checkpointer of this store.</summary>
    internal StoreVerifier TakeVerifier()
    {
        StoreVerifier verifier = _verifier ?? throw new InvalidOperationException("the store has a checkpointer already");
        _verifier = null;
        return verifier;
    }

    // Straight from the file: FASTER's scan would read the whole page, and take memory for it, in every step.
    private (long Next, long Moved) CollectPiece(RecordLiveness isLive, long begin, long end, long limit)
    {
        var records = new RawRecords(_device, ReadWritten(begin, end), begin) { IsPiece = end < limit };
        long moved = 0;
        while (records.MoveNext())
        {
            moved += MoveIfNeeded(records.Key, records.Stored, isLive);
            _totals.Remove(records.Key);
        }

        return (records.NextAddress, moved);
    }

    private Span<byte> ReadWritten(long from, long to)
    {
        long first = from & -StoreDevice.Sector;
        int length = (int)(((to + StoreDevice.Sector - 1) & -StoreDevice.Sector) - first);
        if (_piece.Length < length)
            _piece = GC.AllocateUninitializedArray<byte>(length);
        _device.ReadProven(first, _piece.AsSpan(0, length));
        return _piece.AsSpan((int)(from - first), (int)(to - from));
    }

    private long MoveIfNeeded(RevisionKey key, ReadOnlySpan<byte> stored, RecordLiveness isLive)
    {
        bool live = IsLive(key, stored, isLive);
        if (!live && (!RecordCodec.Tombstone(stored) || RecordCodec.IsKeptOnceMore(stored)))
            return 0;
        stored.CopyTo(_scratch);
        // A dead put must not outlive the tombstone that ended it, or a recovery would take it for live. It may stand
        // behind its tombstone, when it was moved there while it was still history. So a dead tombstone goes to the end
        // once more; when it comes to the front again, everything that was dead with it has been left behind.
        if (!live)
            RecordCodec.KeepOnceMore(_scratch.AsSpan(0, stored.Length), key.Revision, key.Part);
        Append(key, _scratch.AsSpan(0, stored.Length));
        return RecordSize.OfPart(stored.Length - RecordCodec.HeaderBytes);
    }

    // The parts of a large record are judged together, by all of its bytes.
    private bool IsLive(RevisionKey key, ReadOnlySpan<byte> stored, RecordLiveness isLive)
    {
        if (RecordCodec.Parts(stored) == 1)
            return isLive(key.Revision, stored[RecordCodec.HeaderBytes..]);
        if (_lastVerdict is not { } verdict || verdict.Revision != key.Revision)
        {
            _collected.ResetWrittenCount();
            // A part that is missing was dead when an earlier step met it, and dead records do not come back to life.
            bool live = TryReadParts(Writer, key.Revision, _collected, out _, out _) && isLive(key.Revision, _collected.WrittenSpan);
            verdict = (key.Revision, live);
            _lastVerdict = verdict;
        }

        return verdict.Live;
    }
}
