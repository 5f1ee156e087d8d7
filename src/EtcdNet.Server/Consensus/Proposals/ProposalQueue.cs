using EtcdNet.Raft;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Server.Consensus.Proposals;

/// <summary>Holds proposals until the Raft loop passes them to the node as a single batch. Raft loop only.</summary>
internal sealed class ProposalQueue(RaftNode node, PendingProposals pending, ProposalWindow window)
{
    // Abandoned proposals are outside the memory budget, so they are also dropped after this many new bytes.
    private const int SweepAfterBytes = 1 << 20;

    private readonly List<ulong> _batchIds = [];
    private readonly List<ReadOnlyMemory<byte>> _batch = [];
    private readonly List<ulong> _ids = [];
    private readonly List<ReadOnlyMemory<byte>> _data = [];
    private readonly Dictionary<ulong, ulong> _requiredTerms = [];
    private readonly List<(ulong Id, EntryType Type, ReadOnlyMemory<byte> Data)> _confChanges = [];
    private ulong _highestProposed;
    private bool _wasHeld;
    private long _bytesSinceSweep;

    /// <summary>
    /// The ID up to which all requests have been passed to the Raft node. Requests can be queued out of order, so this
    /// is the highest ID that was passed, but always below the lowest ID that is still queued here.
    /// </summary>
    public ulong LastProposed
    {
        get
        {
            ulong last = _highestProposed;
            foreach (ulong id in _ids)
                last = Math.Min(last, id - 1);
            foreach ((ulong id, _, _) in _confChanges)
                last = id == 0 ? last : Math.Min(last, id - 1);
            return last;
        }
    }

    /// <summary>
    /// The current term if this member is the leader and is not transferring leadership; otherwise 0.
    /// </summary>
    private ulong LedTerm => node.Role == RaftRole.Leader && node.LeadTransferee == 0 ? node.Term : 0;

    /// <summary>Adds a request that any leader may append.</summary>
    public void Add(ulong id, ReadOnlyMemory<byte> data)
    {
        _ids.Add(id);
        _data.Add(data);
        _bytesSinceSweep += data.Length;
    }

    /// <summary>
    /// Adds a request that is proposed only if this member leads in <paramref name="term"/> when the queue is passed to
    /// the Raft node.
    /// </summary>
    public void Add(ulong id, ReadOnlyMemory<byte> data, ulong term)
    {
        _requiredTerms.Add(id, term);
        Add(id, data);
    }

    /// <summary>Adds a configuration change. The ID is 0 if no client is waiting for it.</summary>
    public void AddConfChange(ulong id, EntryType type, ReadOnlyMemory<byte> change) => _confChanges.Add((id, type, change));

    /// <summary>Adds a configuration change that is proposed only if this member leads in the given term.</summary>
    public void AddConfChange(ulong id, EntryType type, ReadOnlyMemory<byte> change, ulong term)
    {
        _requiredTerms.Add(id, term);
        AddConfChange(id, type, change);
    }

    /// <summary>Keeps the requests queued until a leader can accept them.</summary>
    public void Hold(bool ticked)
    {
        window.Advance(ticked);
        if (_requiredTerms.Count != 0)
            RejectOutdated(LedTerm);
        _requiredTerms.Clear();
        _wasHeld = true;
        if (ticked || _bytesSinceSweep >= SweepAfterBytes)
            DropAbandoned();
    }

    /// <summary>Fails the queued requests of redirected clients. Raft has not seen them, so a retry is safe.</summary>
    public void RejectRedirected(EtcdError error) => RemoveWhere(id =>
    {
        if (!pending.IsRedirected(id))
            return false;
        pending.Remove(id)?.Fail(error.ToException());
        return true;
    });

    /// <summary>Passes the queued proposals to the node, except for large ones that must wait for room.</summary>
    public void Propose(bool ticked)
    {
        window.Advance(ticked);
        if (_requiredTerms.Count != 0)
            RejectOutdated(LedTerm);
        if (_wasHeld)
            DropAbandoned();
        foreach ((ulong id, EntryType type, ReadOnlyMemory<byte> data) in _confChanges)
            Settle(id, node.ProposeConfChange(type, data));
        _confChanges.Clear();
        TakeBatch();
        _requiredTerms.Clear();
        _wasHeld = _ids.Count != 0;
        if (_batch.Count == 0)
            return;
        ProposeResult result = node.Propose(_batch);
        foreach (ulong id in _batchIds)
            Settle(id, result);
        _batchIds.Clear();
        _batch.Clear();
    }

    private void TakeBatch()
    {
        int kept = 0;
        for (int i = 0; i < _ids.Count; i++)
        {
            // A request that is bound to a term never waits, because its term is checked only once.
            if (window.TryEnter(_ids[i], _data[i].Length) || _requiredTerms.ContainsKey(_ids[i]))
            {
                _batchIds.Add(_ids[i]);
                _batch.Add(_data[i]);
                continue;
            }
            (_ids[kept], _data[kept]) = (_ids[i], _data[i]);
            kept++;
        }
        Truncate(kept);
    }

    private void Settle(ulong id, ProposeResult result)
    {
        if (result == ProposeResult.Accepted)
            _highestProposed = Math.Max(_highestProposed, id);
        else
            pending.Remove(id)?.Fail(ProposalErrors.Dropped(result));
    }

    /// <summary>
    /// Fails requests that may be proposed only while this member leads in a specific term, if it does not lead in that
    /// term now. They must never be forwarded to another leader.
    /// </summary>
    private void RejectOutdated(ulong led)
    {
        RemoveWhere(Reject);
        if (_confChanges.Count != 0)
            _confChanges.RemoveAll(change => Reject(change.Id));

        bool Reject(ulong id)
        {
            if (!_requiredTerms.TryGetValue(id, out ulong term) || term == led)
                return false;
            pending.Remove(id)?.Fail(EtcdError.NotLeader.ToException());
            return true;
        }
    }

    /// <summary>Drops proposals whose clients stopped waiting while they were held.</summary>
    private void DropAbandoned()
    {
        _bytesSinceSweep = 0;
        RemoveWhere(IsAbandoned);
        _confChanges.RemoveAll(change => change.Id != 0 && IsAbandoned(change.Id));
    }

    private bool IsAbandoned(ulong id)
    {
        if (pending.Contains(id))
            return false;
        pending.Remove(id); // stop reserving space for it
        return true;
    }

    private void RemoveWhere(Predicate<ulong> isOver)
    {
        int kept = 0;
        for (int i = 0; i < _ids.Count; i++)
        {
            if (isOver(_ids[i]))
                continue;
            (_ids[kept], _data[kept]) = (_ids[i], _data[i]);
            kept++;
        }
        Truncate(kept);
    }

    private void Truncate(int kept)
    {
        _ids.RemoveRange(kept, _ids.Count - kept);
        _data.RemoveRange(kept, _data.Count - kept);
    }
}
