using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Server.Consensus;

/// <summary>The proposals of this member that are not applied yet, by request id.</summary>
internal sealed class PendingProposals
{
    private readonly Lock _gate = new();
    private readonly Dictionary<ulong, PendingProposal> _byId = [];
    private readonly GivenUpProposals _givenUp = new();
    private Exception? _closedBy;
    private long _bytes;

    /// <summary>
    /// Bytes of what was proposed and is neither applied nor lost, as entries, whether its clients still wait or not. Any thread, without waiting.
    /// </summary>
    public long Bytes => Volatile.Read(ref _bytes);

    /// <summary>Number of clients that wait.</summary>
    public int Count
    {
        get
        {
            lock (_gate)
                return _byId.Count;
        }
    }

    /// <summary>Registers a wait.</summary>
    /// <param name="id">Id of the request.</param>
    /// <param name="request">The request as it was proposed, or null for a configuration change.</param>
    /// <param name="data">Its bytes.</param>
    /// <param name="deadline">When the wait ends, in ticks of the clock.</param>
    /// <param name="isClientDeadline">The client has set it.</param>
    /// <param name="client">Who waits, or null.</param>
    /// <exception cref="EtcdException">The member is stopping.</exception>
    public PendingProposal Add(
        ulong id, InternalRaftRequest? request, ReadOnlyMemory<byte> data, long deadline,
        bool isClientDeadline = false, IProposalClient? client = null)
    {
        var pending = new PendingProposal(id, request, data, deadline, isClientDeadline, client);
        lock (_gate)
        {
            if (_closedBy is not null)
                throw _closedBy;
            _byId.Add(id, pending);
            _bytes += data.Length;
            return pending;
        }
    }

    /// <summary>Takes out a proposal that was not made, and the wait for it; whoever gets that has to settle it.</summary>
    public PendingProposal? Remove(ulong id)
    {
        lock (_gate)
        {
            _bytes -= _givenUp.Remove(id);
            return Take(id);
        }
    }

    /// <summary>Takes out a wait whose client has gone, though the proposal may still be applied; whoever gets it has to settle it.</summary>
    public PendingProposal? GiveUp(ulong id)
    {
        lock (_gate)
            return TakeGivenUp(id);
    }

    /// <summary>
    /// Takes out the wait for an entry. Ids do not repeat (<see cref="RequestIdGenerator"/>), but members of other making
    /// draw them in their own way. So the bytes decide as well, else a member could apply another request than the others do.
    /// </summary>
    public PendingProposal? Remove(ulong id, ReadOnlySpan<byte> entry)
    {
        lock (_gate)
        {
            if (_byId.TryGetValue(id, out PendingProposal? pending) && pending.Data.Span.SequenceEqual(entry))
                return Take(id);
            if (!_givenUp.IsEmpty)
                _bytes -= _givenUp.Remove(id);
            return null;
        }
    }

    /// <summary>True while a client waits for this proposal.</summary>
    public bool Contains(ulong id)
    {
        lock (_gate)
            return _byId.ContainsKey(id);
    }

    /// <summary>Ends the waits that have reached the limit of this member. Any thread.</summary>
    /// <param name="now">Ticks of the clock.</param>
    /// <param name="error">What a client is told whose wait ends at the given ticks.</param>
    public int Expire(long now, Func<long, Exception> error) =>
        FailAll(pending => !pending.IsClientDeadline && pending.Deadline <= now, TakeGivenUp, pending => error(pending.Deadline));

    /// <summary>Ends the waits of the clients whose own deadline has passed. Any thread.</summary>
    public int ExpireClients(long now) =>
        FailAll(pending => pending.IsClientDeadline && pending.Deadline <= now, TakeGivenUp, static _ => EtcdError.DeadlineExceeded.ToException());

    /// <summary>The earliest deadline that a waiting client has set; <see cref="long.MaxValue"/> for none.</summary>
    public long EarliestClientDeadline()
    {
        long earliest = long.MaxValue;
        lock (_gate)
        {
            foreach (PendingProposal pending in _byId.Values)
            {
                if (pending.IsClientDeadline && pending.Deadline < earliest)
                    earliest = pending.Deadline;
            }
        }
        return earliest;
    }

    /// <summary>Ends the waits for everything that was proposed up to a request id, since it is lost. Any thread.</summary>
    public int FailUpTo(ulong id, Exception error)
    {
        lock (_gate)
            _bytes -= _givenUp.RemoveUpTo(id);
        return FailAll(pending => pending.Id <= id, Take, _ => error);
    }

    /// <summary>Stops counting the bytes of what was given up and will not be applied any more (<see cref="GivenUpProposals.RemoveLost"/>).</summary>
    public void ForgetLost(long now, long timeLimit, ulong lastIndex, ulong appliedIndex)
    {
        lock (_gate)
            _bytes -= _givenUp.RemoveLost(now, timeLimit, lastIndex, appliedIndex);
    }

    /// <summary>Ends every wait, and every later one at once.</summary>
    public void Close(Exception error)
    {
        PendingProposal[] all;
        lock (_gate)
        {
            _closedBy = error;
            all = [.. _byId.Values];
            _byId.Clear();
            _givenUp.Clear();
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
            // They are no longer registered, so nothing else would end their waits.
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

    private PendingProposal? TakeGivenUp(ulong id)
    {
        if (_byId.Remove(id, out PendingProposal? pending))
            _givenUp.Add(id, pending.Data.Length);
        return pending;
    }
}
