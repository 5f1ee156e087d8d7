using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using EtcdNet.StateMachine.Mvcc;

namespace EtcdNet.StateMachine;

/// <summary>
/// Wraps the state machine's backend so that it can be swapped when a snapshot is installed. Readers never block. The
/// old backend may be closed once its last reader has finished (<see cref="Retired.IsUnused"/>).
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "Only readers dispose a slot.")]
public sealed class SwappableBackend : IBackend
{
    private Slot _current;
    private Slot? _previous;

    /// <summary>Wraps the initial backend.</summary>
    public SwappableBackend(IBackend backend) => _current = new Slot(backend, generation: 0);

    /// <summary>The backend that receives writes.</summary>
    public IBackend Current => Volatile.Read(ref _current).Backend;

    /// <inheritdoc/>
    public long SizeInBytes => Current.SizeInBytes;

    /// <inheritdoc/>
    public long SizeInUseInBytes
    {
        get => Current.SizeInUseInBytes;
        set => Current.SizeInUseInBytes = value;
    }

    /// <inheritdoc/>
    public long StoredSizeOf(int keyValueBytes) => Current.StoredSizeOf(keyValueBytes);

    /// <inheritdoc/>
    public RecordInfo Put(Revision revision, bool tombstone, ReadOnlySpan<byte> keyValue) =>
        _current.Backend.Put(revision, tombstone, keyValue);

    /// <inheritdoc/>
    public void Release(in RecordLocation record) => _current.Backend.Release(record);

    /// <inheritdoc/>
    public bool TryRead(in RecordLocation record, IBufferWriter<byte> destination, out RecordInfo info)
    {
        using Slot? slot = Enter(record.Generation);
        info = default;
        return slot is not null && slot.Backend.TryRead(record, destination, out info);
    }

    /// <inheritdoc/>
    /// <remarks>All records must have the same generation.</remarks>
    public int ReadMany(ReadOnlySpan<RecordLocation> records, IRecordVisitor taker)
    {
        using Slot? slot = Enter(records[0].Generation);
        return slot?.Backend.ReadMany(records, taker) ?? 0;
    }

    /// <summary>
    /// Switches to a backend of the next generation. The old one stays readable, because readers use the old index
    /// until the new state is published. Writer thread only.
    /// </summary>
    internal void Exchange(IBackend backend)
    {
        Interlocked.Exchange(ref _previous, _current);
        Interlocked.Exchange(ref _current, new Slot(backend, _current.Generation + 1));
    }

    /// <summary>
    /// Detaches the old backend after the new state is published. Reads in progress may still use it. Writer thread
    /// only.
    /// </summary>
    internal Retired Retire() =>
        new(Interlocked.Exchange(ref _previous, null) ?? throw new InvalidOperationException("no backend to retire"));

    // Registers a reader of a generation's backend, or returns null if that backend is retired.
    private Slot? Enter(int generation)
    {
        if (Find(generation) is not { } slot)
            return null;
        Interlocked.Increment(ref slot.Readers);
        // If the slot is still in use, the thread that closes its backend will see the reader count.
        if (Find(generation) is not null)
            return slot;
        slot.Dispose();
        return null;
    }

    private Slot? Find(int generation) =>
        Volatile.Read(ref _current) is var current && current.Generation == generation ? current
        : Volatile.Read(ref _previous) is { } previous && previous.Generation == generation ? previous : null;

    /// <summary>A backend that was replaced.</summary>
    public sealed class Retired
    {
        private readonly Slot _slot;

        internal Retired(Slot slot) => _slot = slot;

        public IBackend Backend => _slot.Backend;

        /// <summary>True once the last reader has finished. No new reader can start.</summary>
        public bool IsUnused => Volatile.Read(ref _slot.Readers) == 0;
    }

    internal sealed class Slot(IBackend backend, int generation) : IDisposable
    {
        public int Readers;

        public IBackend Backend { get; } = backend;

        public int Generation { get; } = generation;

        /// <summary>Unregisters a reader.</summary>
        public void Dispose() => Interlocked.Decrement(ref Readers);
    }
}
