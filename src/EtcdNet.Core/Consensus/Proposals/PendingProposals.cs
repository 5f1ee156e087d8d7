using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Core.Consensus.Proposals;

/// <summary>Tracks this member's unapplied proposals by request ID.</summary>
internal sealed class PendingProposals
{
    private readonly Lock _gate = new();
    private readonly Dictionary<ulong, PendingProposal> _byId = [];
    private readonly AbandonedProposals _abandoned = new();
    private Exception? _closedBy;
    private long _bytes;

    /// <summary>
    /// The total entry size of proposals that are neither applied nor lost, including abandoned ones. Any thread may
    /// read it without blocking.
    /// </summary>
    public long Bytes => Volatile.Read(ref _bytes);

    /// <summary>The number of waiting clients.</summary>
    public int Count
    {
        get
        {
            lock (_gate)
                return _byId.Count;
        }
    }

    /// <summary>The approximate number of unapplied proposals whose clients have left. It takes no lock.</summary>
    public int AbandonedCount => _abandoned.Count;

    /// <summary>Registers a proposal.</summary>
    /// <param name="id">The request ID.</param>
    /// <param name="request">The request, or null for a configuration change.</param>
    /// <param name="data">The serialized request.</param>
    /// <param name="deadline">The clock timestamp at which the wait times out.</param>
    /// <param name="client">The waiting client, or null.</param>
    /// <exception cref="EtcdException">The member is stopping.</exception>
    public PendingProposal Add(
        ulong id, InternalRaftRequest? request, ReadOnlyMemory<byte> data, long deadline,
        IProposalClient? client = null)
    {
        var pending = new PendingProposal(id, request, data, deadline, client);
        lock (_gate)
        {
            if (_closedBy is not null)
                throw _closedBy;
            _byId.Add(id, pending);
            _bytes += data.Length;
            return pending;
        }
    }

    /// <summary>
    /// Removes a proposal that was never submitted to Raft. The caller must complete the returned proposal.
    /// </summary>
    public PendingProposal? Remove(ulong id)
    {
        lock (_gate)
        {
            _bytes -= _abandoned.Remove(id);
            return Take(id);
        }
    }

    /// <summary>
    /// Marks a proposal as abandoned by its client; it may still be applied. The caller must complete the returned
    /// proposal.
    /// </summary>
    public PendingProposal? GiveUp(ulong id)
    {
        lock (_gate)
            return TakeAbandoned(id);
    }

    /// <summary>
    /// Removes the proposal that matches an entry. Our IDs are unique (<see cref="RequestIdGenerator"/>), but etcd
    /// members generate theirs differently, so the bytes must match too. Otherwise this member could apply a different
    /// request than its peers.
    /// </summary>
    public PendingProposal? Remove(ulong id, ReadOnlySpan<byte> entry)
    {
        lock (_gate)
        {
            if (_byId.TryGetValue(id, out PendingProposal? pending) && pending.Data.Span.SequenceEqual(entry))
                return Take(id);
            if (!_abandoned.IsEmpty)
                _bytes -= _abandoned.Remove(id);
            return null;
        }
    }

    /// <summary>True while a client waits for this proposal.</summary>
    public bool Contains(ulong id)
    {
        lock (_gate)
            return _byId.ContainsKey(id);
    }

    /// <summary>True until a proposal is applied or lost, even if its client has left.</summary>
    public bool IsUnsettled(ulong id)
    {
        lock (_gate)
            return _byId.ContainsKey(id) || _abandoned.Contains(id);
    }

    /// <summary>Fails the proposals that have exceeded the member's request timeout. Thread-safe.</summary>
    /// <param name="now">The current clock timestamp.</param>
    /// <param name="error">Creates the error for a proposal with the given deadline.</param>
    public int Expire(long now, Func<long, Exception> error) =>
        FailAll(pending => pending.Deadline <= now, TakeAbandoned, pending => error(pending.Deadline));

    /// <summary>Fails the proposals up to a request ID as lost, except for the queued ones. Thread-safe.</summary>
    public int FailUpTo(ulong id, Exception error, IReadOnlySet<ulong>? queued = null)
    {
        var lost = new ProposedIds(id, queued);
        lock (_gate)
            _bytes -= _abandoned.RemoveAll(lost);
        return FailAll(pending => lost.Contains(pending.Id), Take, _ => error);
    }

    /// <summary>
    /// Stops counting abandoned proposals that can no longer be applied (<see cref="AbandonedProposals.RemoveLost"/>).
    /// </summary>
    public void ForgetLost(long now, long timeLimit, ulong lastIndex, ulong appliedIndex)
    {
        lock (_gate)
            _bytes -= _abandoned.RemoveLost(now, timeLimit, lastIndex, appliedIndex);
    }

    /// <summary>Fails all current and future proposals with the given error.</summary>
    public void Close(Exception error)
    {
        PendingProposal[] all;
        lock (_gate)
        {
            _closedBy = error;
            all = [.. _byId.Values];
            _byId.Clear();
            _abandoned.Clear();
            _bytes = 0;
        }
        foreach (PendingProposal pending in all)
            pending.Fail(error);
    }

    private int FailAll(Predicate<PendingProposal> isOver, Func<ulong, PendingProposal?> take, Func<PendingProposal, Exception> error)
    {
        List<PendingProposal>? over = null;
        lock (_gate)
        {
            foreach (PendingProposal pending in _byId.Values)
            {
                if (isOver(pending))
                    (over ??= []).Add(pending);
            }
            foreach (PendingProposal pending in over ?? [])
                take(pending.Id);
        }
        if (over is null)
            return 0;
        try
        {
            foreach (PendingProposal pending in over)
                pending.Fail(error(pending));
        }
        catch (Exception failure)
        {
            // These proposals are no longer registered, so fail them here or their clients would wait forever.
            foreach (PendingProposal pending in over)
                pending.Fail(failure);
            throw;
        }
        return over.Count;
    }

    private PendingProposal? Take(ulong id)
    {
        if (!_byId.Remove(id, out PendingProposal? pending))
            return null;
        _bytes -= pending.Data.Length;
        return pending;
    }

    private PendingProposal? TakeAbandoned(ulong id)
    {
        if (_byId.Remove(id, out PendingProposal? pending))
            _abandoned.Add(id, pending.Data.Length);
        return pending;
    }
}
