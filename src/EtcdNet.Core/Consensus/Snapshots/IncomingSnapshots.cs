using EtcdNet.Raft;

namespace EtcdNet.Core.Consensus.Snapshots;

/// <summary>
/// Tracks an incoming snapshot as the transport receives it, Raft accepts it, the WAL writer persists it and the
/// applier installs it. Only one is allowed at a time, because each needs as much disk space as the current state.
/// </summary>
internal sealed class IncomingSnapshots
{
    private readonly Lock _gate = new();
    private Stage _stage;
    private IReceivedState? _waiting;

    private enum Stage
    {
        Idle,
        Receiving,
        Offered,
        Accepted,
    }

    /// <summary>Whether a snapshot has been accepted but not yet installed. Thread-safe.</summary>
    public bool IsInstalling
    {
        get
        {
            lock (_gate)
                return _stage == Stage.Accepted;
        }
    }

    /// <summary>Whether a snapshot's state is in memory besides the current one. Thread-safe.</summary>
    public bool IsInProgress
    {
        get
        {
            lock (_gate)
                return _stage != Stage.Idle;
        }
    }

    /// <summary>Called before a snapshot is received.</summary>
    public Action? Beginning { get; set; }

    /// <summary>
    /// Starts receiving a snapshot. Returns false if another is in progress. Called by the transport.
    /// </summary>
    public bool TryBegin()
    {
        lock (_gate)
        {
            if (_stage != Stage.Idle)
                return false;
            _stage = Stage.Receiving;
        }
        Beginning?.Invoke();
        return true;
    }

    /// <summary>Records that the transfer failed. Called by the transport.</summary>
    public void Fail()
    {
        lock (_gate)
            _stage = Stage.Idle;
    }

    /// <summary>Registers a verified snapshot before its message goes to Raft. Called by the transport.</summary>
    public void Offer(IReceivedState state)
    {
        lock (_gate)
        {
            _waiting = state;
            _stage = Stage.Offered;
        }
    }

    /// <summary>Records that Raft accepted the snapshot. Called by the Raft loop.</summary>
    /// <exception cref="InvalidOperationException">The snapshot was not registered with <c>Offer</c>.</exception>
    public void Accept(SnapshotMetadata snapshot)
    {
        lock (_gate)
        {
            if (_stage != Stage.Offered || _waiting!.Id != new EntryId(snapshot.Term, snapshot.Index))
                throw new InvalidOperationException($"there is no state for snapshot {snapshot.Term}/{snapshot.Index}");
            _stage = Stage.Accepted;
        }
    }

    /// <summary>
    /// Discards the offered snapshot unless Raft accepted it. Called by the Raft loop after Raft has seen the message.
    /// </summary>
    /// <returns>The log position of the discarded snapshot, or null if it was accepted.</returns>
    public EntryId? TakeRejected()
    {
        IReceivedState? unwanted = null;
        lock (_gate)
        {
            if (_stage == Stage.Offered)
                (unwanted, _waiting, _stage) = (_waiting, null, Stage.Idle);
        }
        unwanted?.Abandon();
        return unwanted?.Id;
    }

    /// <summary>Takes the state of the accepted snapshot. Called by the WAL writer.</summary>
    public IReceivedState Take(SnapshotMetadata snapshot)
    {
        lock (_gate)
        {
            if (_stage != Stage.Accepted || _waiting!.Id != new EntryId(snapshot.Term, snapshot.Index))
                throw new InvalidOperationException($"snapshot {snapshot.Term}/{snapshot.Index} was not accepted");
            IReceivedState taken = _waiting;
            _waiting = null;
            return taken;
        }
    }

    /// <summary>Records that the snapshot is installed, which allows the next one. Called by the applier.</summary>
    public void Installed()
    {
        lock (_gate)
            _stage = Stage.Idle;
    }
}
