using EtcdNet.StateMachine.Mvcc;

namespace EtcdNet.StateMachine;

/// <summary>
/// A snapshot of the replicated state that can be hashed while the member keeps applying entries. Physical compaction
/// waits until it is disposed.
/// </summary>
public sealed class PinnedHash : IDisposable
{
    private readonly MvccStore _store;
    private readonly ReadPins.Pin _pin;
    private readonly ReadView _view;
    private readonly byte[] _smallState;
    private readonly int _adoptions;

    internal PinnedHash(MvccStore store, byte[] smallState)
    {
        _store = store;
        _smallState = smallState;
        _adoptions = store.Adoptions;
        _pin = store.Pins.Add();
        _view = store.View;
        _pin.Settle(Math.Max(0, _view.CompactRevision));
    }

    /// <summary>The newest revision in the snapshot.</summary>
    public long Revision => _view.CurrentRevision;

    /// <summary>
    /// Computes the hash by reading every record. Members that have applied the same entries get the same hash. Returns
    /// null if a snapshot from the leader has replaced the state in the meantime. Thread-safe.
    /// </summary>
    /// <exception cref="OperationCanceledException">Cancelled.</exception>
    /// <exception cref="BackendCorruptedException">A record is damaged or missing.</exception>
    public uint? Compute(CancellationToken cancellation)
    {
        uint? keys = _store.Hash(_view, _adoptions, _view.CurrentRevision, cancellation);
        if (keys is not { } hash)
            return null;
        uint crc = Crc32C.Update(~0u, BitConverter.GetBytes(hash));
        crc = Crc32C.Update(crc, BitConverter.GetBytes(_view.CurrentRevision));
        return ~Crc32C.Update(crc, _smallState);
    }

    /// <inheritdoc/>
    public void Dispose() => _pin.Dispose();
}
