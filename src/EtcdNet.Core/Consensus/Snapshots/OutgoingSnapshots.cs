using EtcdNet.Raft;

namespace EtcdNet.Core.Consensus.Snapshots;

/// <summary>
/// Provides snapshots for followers that need compacted entries. The Raft loop must not block, so the first request
/// fails as temporarily unavailable while the applier pins the state. Raft retries when the follower next responds.
/// </summary>
internal sealed class OutgoingSnapshots : IDisposable
{
    // A captured snapshot that Raft has not asked for again is released after this many ticks, because the follower
    // that needed it has stopped responding.
    private const int TicksUntilStale = 50;

    private readonly ConsensusState _state;
    private readonly Func<Action, bool> _runOnApplier;
    private readonly Func<IOutgoingSnapshot?> _capture;
    private readonly Func<ulong> _firstIndex;
    private readonly List<IOutgoingSnapshot> _promised = [];
    private IOutgoingSnapshot? _captured;
    private bool _asked;
    private int _ticks;

    /// <param name="state">Provides the Raft loop's configuration.</param>
    /// <param name="firstIndex">Returns the first log index, with which a snapshot must be contiguous.</param>
    /// <param name="runOnApplier">Queues work for the applier, and returns false if it has stopped.</param>
    /// <param name="capture">Pins the state, on the applier's thread.</param>
    public OutgoingSnapshots(ConsensusState state, Func<ulong> firstIndex, Func<Action, bool> runOnApplier, Func<IOutgoingSnapshot?> capture)
    {
        (_state, _firstIndex, _runOnApplier, _capture) = (state, firstIndex, runOnApplier, capture);
    }

    /// <summary>Returns a snapshot for Raft to send in its next snapshot message. Raft loop only.</summary>
    /// <exception cref="SnapshotTemporarilyUnavailableException">
    /// The snapshot is still being captured, or this member has diverged and the next leader must send one.
    /// </exception>
    public Snapshot Offer()
    {
        if (_state.Divergence.IsFound)
            throw new SnapshotTemporarilyUnavailableException();
        if (Interlocked.Exchange(ref _captured, null) is { } captured)
        {
            SnapshotMetadata metadata = captured.Metadata;
            // The log must continue where the snapshot ends. The snapshot's configuration must be the current one,
            // because an older one may not include the receiver.
            if (metadata.Index + 1 >= _firstIndex() && metadata.ConfState.Equals(_state.Configuration))
            {
                _promised.Add(captured);
                return new Snapshot(metadata, default);
            }
            captured.Dispose();
        }
        if (!Volatile.Read(ref _asked))
        {
            Volatile.Write(ref _asked, true);
            _runOnApplier(Capture);
        }
        throw new SnapshotTemporarilyUnavailableException();
    }

    /// <summary>Hands over the pinned state of a snapshot that <c>Offer</c> returned. Raft loop only.</summary>
    public IOutgoingSnapshot Take(Snapshot snapshot)
    {
        int at = _promised.FindIndex(promised => ReferenceEquals(promised.Metadata, snapshot.Metadata));
        if (at < 0)
            throw new InvalidOperationException(
                $"snapshot {snapshot.Metadata.Term}/{snapshot.Metadata.Index} was not offered");
        IOutgoingSnapshot taken = _promised[at];
        _promised.RemoveAt(at);
        return taken;
    }

    /// <summary>
    /// Releases a captured snapshot that Raft has left unused for too long. The Raft loop calls it every tick.
    /// </summary>
    public void Tick()
    {
        if (Volatile.Read(ref _captured) is null)
            _ticks = 0;
        else if (++_ticks > TicksUntilStale)
            Interlocked.Exchange(ref _captured, null)?.Dispose();
    }

    /// <summary>Releases all pinned snapshots. Call after the Raft loop and the applier have stopped.</summary>
    public void Dispose()
    {
        Interlocked.Exchange(ref _captured, null)?.Dispose();
        foreach (IOutgoingSnapshot promised in _promised)
            promised.Dispose();
        _promised.Clear();
    }

    private void Capture()
    {
        Interlocked.Exchange(ref _captured, _capture())?.Dispose();
        Volatile.Write(ref _asked, false);
    }
}
