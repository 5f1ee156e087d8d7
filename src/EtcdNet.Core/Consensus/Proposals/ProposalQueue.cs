using EtcdNet.Raft;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Core.Consensus.Proposals;

/// <summary>Holds proposals until the Raft loop passes them to the node in batches. Raft loop only.</summary>
internal sealed class ProposalQueue(RaftNode node, PendingProposals pending, ProposalWindow window, EntryLimits limits)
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
    /// The current term if this member is the leader and is not transferring leadership; otherwise 0.
    /// </summary>
    private ulong LedTerm => node.Role == RaftRole.Leader && node.LeadTransferee == 0 ? node.Term : 0;

    /// <summary>Returns the requests that have been passed to the Raft node so far.</summary>
    public ProposedIds CaptureProposed() => new(
        _highestProposed,
        _ids.Concat(_confChanges.Select(static change => change.Id)).Where(id => id < _highestProposed).ToHashSet());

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
        // Small proposals travel separately, because the leader holds or drops a message as a whole.
        if (node.Role != RaftRole.Leader)
            ProposeUpTo(limits.SmallEntryBytes);
        ProposeUpTo(int.MaxValue);
        _requiredTerms.Clear();
        _wasHeld = _ids.Count != 0;
    }

    private void Flush()
    {
        if (_batch.Count == 0)
            return;
        ProposeResult result = node.Propose(_batch);
        foreach (ulong id in _batchIds)
            Settle(id, result);
        _batchIds.Clear();
        _batch.Clear();
    }

    private void ProposeUpTo(int entryBytesMax)
    {
        long batchBytes = 0;
        int kept = 0;
        for (int i = 0; i < _ids.Count; i++)
        {
            int bytes = _data[i].Length;
            // A request that is bound to a term never waits, because its term is checked only once.
            if (bytes <= entryBytesMax && (window.TryEnter(_ids[i], bytes) || _requiredTerms.ContainsKey(_ids[i])))
            {
                batchBytes += bytes;
                if (batchBytes > EntryLimits.MessageBytes && node.Role != RaftRole.Leader)
                {
                    Flush();
                    batchBytes = bytes;
                }
                _batchIds.Add(_ids[i]);
                _batch.Add(_data[i]);
                continue;
            }
            (_ids[kept], _data[kept]) = (_ids[i], _data[i]);
            kept++;
        }
        Truncate(kept);
        Flush();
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
