using System.Buffers;
using EtcdNet.StateMachine.Mvcc;

namespace EtcdNet.StateMachine;

/// <summary>
/// Wraps the state machine's backend so that it can be swapped when a snapshot is installed. Readers never block. The
/// old backend may be closed once its last reader has finished (<see cref="Retired.IsUnused"/>).
/// </summary>
public sealed class SwappableBackend : IBackend
{
    private Slot _current;
    private Slot? _previous;

    /// <summary>Wraps the initial backend.</summary>
    public SwappableBackend(IBackend backend) => _current = new Slot(backend);

    /// <summary>The backend that receives writes.</summary>
    public IBackend Current => Volatile.Read(ref _current).Backend;

    /// <inheritdoc/>
    public long SizeInBytes => Current.SizeInBytes;

    /// <inheritdoc/>
    public long SizeInUseInBytes => Current.SizeInUseInBytes;

    /// <inheritdoc/>
    public uint Put(Revision revision, bool tombstone, ReadOnlySpan<byte> keyValue) => _current.Backend.Put(revision, tombstone, keyValue);

    /// <inheritdoc/>
    public uint Release(Revision revision) => _current.Backend.Release(revision);

    /// <inheritdoc/>
    public bool TryRead(Revision revision, IBufferWriter<byte> destination, out RecordInfo info)
    {
        while (true)
        {
            Slot slot = Volatile.Read(ref _current);
            if (TryReadIn(slot, ref _current!, revision, destination, out info, out bool entered))
                return true;
            if (!entered)
                continue;
            // Until the new state is published, readers use the old index. Its records are in one of the two backends.
            return Volatile.Read(ref _previous) is { } previous
                && TryReadIn(previous, ref _previous, revision, destination, out info, out _);
        }
    }

    /// <inheritdoc/>
    public int ReadMany(ReadOnlySpan<Revision> revisions, IRecordVisitor taker)
    {
        Slot slot = Volatile.Read(ref _current);
        Interlocked.Increment(ref slot.Readers);
        try
        {
            // As in TryReadIn, check after registering as a reader that the backend is still the current one, so that
            // it cannot be closed during the read.
            return ReferenceEquals(slot, Volatile.Read(ref _current)) ? slot.Backend.ReadMany(revisions, taker) : 0;
        }
        finally
        {
            Interlocked.Decrement(ref slot.Readers);
        }
    }

    /// <summary>
    /// Switches reads and writes to a new backend. Reads fall back to the old backend for missing records. Writer
    /// thread only.
    /// </summary>
    internal void Exchange(IBackend backend)
    {
        Interlocked.Exchange(ref _previous, _current);
        Interlocked.Exchange(ref _current, new Slot(backend));
    }

    /// <summary>
    /// Detaches the old backend after the new state is published. Reads in progress may still use it. Writer thread
    /// only.
    /// </summary>
    internal Retired Retire() =>
        new(Interlocked.Exchange(ref _previous, null) ?? throw new InvalidOperationException("no backend to retire"));

    private static bool TryReadIn(
        Slot slot, ref Slot? place, Revision revision, IBufferWriter<byte> destination, out RecordInfo info, out bool entered)
    {
        Interlocked.Increment(ref slot.Readers);
        try
        {
            // Recheck after registering as a reader. If the field still refers to this slot, the thread that closes its
            // backend will see the reader count. Otherwise the backend may be closed already.
            entered = ReferenceEquals(slot, Volatile.Read(ref place));
            info = default;
            return entered && slot.Backend.TryRead(revision, destination, out info);
        }
        finally
        {
            Interlocked.Decrement(ref slot.Readers);
        }
    }

    /// <summary>A backend that was replaced.</summary>
    public sealed class Retired
    {
        private readonly Slot _slot;

        internal Retired(Slot slot) => _slot = slot;

        public IBackend Backend => _slot.Backend;

        /// <summary>True once the last reader has finished. No new reader can start.</summary>
        public bool IsUnused => Volatile.Read(ref _slot.Readers) == 0;
    }

    internal sealed class Slot(IBackend backend)
    {
        public int Readers;

        public IBackend Backend { get; } = backend;
    }
}
