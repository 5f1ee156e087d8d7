using EtcdNet.Protocol.Raftpb;
using EtcdNet.Raft.Tracking;

namespace EtcdNet.Raft;

/// <summary>
/// Leader behavior: orders proposals (Raft paper §5.3), transfers leadership (thesis §3.10) and steps down (§6.2).
/// </summary>
public sealed partial class RaftNode
{
    private ulong _leadTransferee;
    private ulong _uncommittedBytes;

    /// <summary>The payload that this leader has appended but not yet applied; 0 in any other role.</summary>
    public ulong UnappliedBytes => _uncommittedBytes;

    /// <summary>
    /// Appends a batch with one write and one message per member, or forwards it to the leader. The batch is accepted
    /// or dropped as a unit.
    /// </summary>
    /// <param name="batch">One or more payloads, which must not be modified afterwards.</param>
    public ProposeResult Propose(IReadOnlyList<ReadOnlyMemory<byte>> batch)
    {
        ArgumentNullException.ThrowIfNull(batch);
        ArgumentOutOfRangeException.ThrowIfZero(batch.Count);
        if (_role == RaftRole.Leader)
            return ProposeAsLeader(batch);
        var entries = new Entry[batch.Count];
        for (var i = 0; i < entries.Length; i++)
            entries[i] = new Entry(EntryType.Normal, 0, 0, batch[i]);
        return ForwardProposal(_id, new EntrySlice(entries, 0, entries.Length));
    }

    /// <summary>Proposes a single-member configuration change, in the format that all etcd versions support.</summary>
    public ProposeResult ProposeConfChange(ConfChange change) =>
        ProposeConfChange(EntryType.ConfChange, change.ToPayload());

    /// <summary>Proposes a configuration change that may use joint consensus.</summary>
    public ProposeResult ProposeConfChange(ConfChangeV2 change) =>
        ProposeConfChange(EntryType.ConfChangeV2, change.ToPayload());

    /// <summary>
    /// Proposes an encoded configuration change. If another change is pending or the joint state does not allow it, it
    /// is replaced by an empty entry, and the result is still <see cref="ProposeResult.Accepted"/>.
    /// </summary>
    public ProposeResult ProposeConfChange(EntryType type, ReadOnlyMemory<byte> change)
    {
        if (type is not (EntryType.ConfChange or EntryType.ConfChangeV2))
            throw new ArgumentException("must be a type of configuration change", nameof(type));
        return ProposeEntries(_id, new EntrySlice([new Entry(type, 0, 0, change)], 0, 1));
    }

    private StepResult HandleForwardedProposal(Message message)
    {
        if (message.Entries.Count == 0)
            return StepResult.ProposalDropped;
        var result = ProposeEntries(message.From, EntrySlice.From(message.Entries));
        return result == ProposeResult.Accepted ? StepResult.Handled : StepResult.ProposalDropped;
    }

    private ProposeResult ProposeEntries(ulong from, EntrySlice entries)
    {
        if (_role != RaftRole.Leader)
            return ForwardProposal(from, entries);
        if (CheckLeaderAccepts() is var refused and not ProposeResult.Accepted)
            return refused;
        if (!TryAppendOwn(CheckConfChanges(entries)))
            return ProposeResult.DroppedTooMuchUncommitted;
        BroadcastAppend();
        return ProposeResult.Accepted;
    }

    /// <summary>Appends proposals directly to the log. This is the hot path.</summary>
    private ProposeResult ProposeAsLeader(IReadOnlyList<ReadOnlyMemory<byte>> batch)
    {
        if (CheckLeaderAccepts() is var refused and not ProposeResult.Accepted)
            return refused;
        ulong payload = 0;
        for (var i = 0; i < batch.Count; i++)
            payload += (uint)batch[i].Length;
        if (!TryIncreaseUncommitted(payload))
            return ProposeResult.DroppedTooMuchUncommitted;
        var next = _log.LastIndex + 1;
        var room = _log.Unstable.Extend(batch.Count);
        for (var i = 0; i < room.Length; i++)
            room[i] = new Entry(EntryType.Normal, _term, next + (ulong)i, batch[i]);
        AcknowledgeSelf();
        BroadcastAppend();
        return ProposeResult.Accepted;
    }

    private ProposeResult ForwardProposal(ulong from, EntrySlice entries)
    {
        if (_lead == 0 || _role != RaftRole.Follower)
        {
            _trace.Write(RaftLogLevel.Info, $"{_id:x} no leader at term {_term}; dropping proposal");
            return ProposeResult.DroppedNoLeader;
        }

        if (_options.DisableProposalForwarding)
        {
            _trace.Write(RaftLogLevel.Info, $"{_id:x} not forwarding to leader {_lead:x} at term {_term}; dropping proposal");
            return ProposeResult.DroppedForwardingDisabled;
        }

        Send(new Message { Type = MessageType.Prop, To = _lead, From = from, Entries = entries });
        return ProposeResult.Accepted;
    }

    private ProposeResult CheckLeaderAccepts()
    {
        if (_tracker.Find(_id) is null)
            return ProposeResult.DroppedRemoved;
        if (_leadTransferee == 0)
            return ProposeResult.Accepted;
        _trace.Write(RaftLogLevel.Debug, $"{_id:x} [term {_term}] transfer leadership to {_leadTransferee:x} is in progress; dropping proposal");
        return ProposeResult.DroppedTransfer;
    }

    /// <summary>
    /// Assigns terms and indexes to entries and appends them. Returns false if the uncommitted tail is too large. It
    /// never overwrites entries (the leader append-only property, Raft paper figure 3).
    /// </summary>
    private bool TryAppendOwn(EntrySlice entries)
    {
        if (!TryIncreaseUncommitted(EntrySize.Payload(entries.Span)))
            return false;
        var next = _log.LastIndex + 1;
        var room = _log.Unstable.Extend(entries.Count);
        for (var i = 0; i < room.Length; i++)
            room[i] = new Entry(entries[i].Type, _term, next + (ulong)i, entries[i].Data);
        AcknowledgeSelf();
        return true;
    }

    /// <summary>
    /// Sends the leader its own acknowledgement, so that it counts toward the quorum only once its write is durable.
    /// </summary>
    private void AcknowledgeSelf() => Send(AppendResponse(_id, _log.LastIndex));

    /// <summary>
    /// Enforces the size limit on uncommitted entries. The first proposal is accepted at any size. Empty entries are
    /// always accepted, because new leaders and joint configurations need them to make progress.
    /// </summary>
    private bool TryIncreaseUncommitted(ulong bytes)
    {
        if (_uncommittedBytes > 0 && bytes > 0 && _uncommittedBytes + bytes > _options.UncommittedLimit)
        {
            _trace.Write(RaftLogLevel.Warn, $"{_id:x} appending new entries to log would exceed uncommitted entry size limit; dropping proposal");
            return false;
        }

        _uncommittedBytes += bytes;
        return true;
    }

    /// <summary>
    /// Reduces the uncommitted size. It stops at zero, because entries from earlier leaders were never counted.
    /// </summary>
    private void ReduceUncommitted(ulong bytes) => _uncommittedBytes -= Math.Min(bytes, _uncommittedBytes);

    private void BecomeLeader()
    {
        Invariant.Holds(_role == RaftRole.Candidate, $"invalid transition [{_role} -> leader]");
        Reset(_term);
        (_lead, _isNeeded, _ignoredVote) = (_id, false, default);
        _role = RaftRole.Leader;
        var self = _tracker.Find(_id);
        Invariant.Holds(self is not null, $"{_id:x} leads but is not in the configuration");
        self.BecomeReplicate();
        self.IsActive = true;

        // The unapplied entries may contain a configuration change. Assume that they do instead of scanning them.
        _pendingConfIndex = _log.LastIndex;

        // Committing an entry of the new term also commits all earlier entries (Raft paper §5.4.2, §8).
        var appended = TryAppendOwn(new EntrySlice([default], 0, 1));
        Invariant.Holds(appended, $"empty entry was dropped");
        _trace.Write(RaftLogLevel.Info, $"{_id:x} became leader at term {_term}");
    }

    private void TickLeader()
    {
        _heartbeatElapsed++;
        _electionElapsed++;
        if (_electionElapsed >= _options.ElectionTick)
        {
            _electionElapsed = 0;
            if (_options.CheckQuorum)
                CheckQuorum();

            // Abort any transfer that has outlasted an election timeout, and accept proposals again (thesis §3.10).
            _leadTransferee = 0;
        }

        if (_role != RaftRole.Leader || _heartbeatElapsed < _options.HeartbeatTick)
            return;
        _heartbeatElapsed = 0;
        BroadcastHeartbeat();
    }

    /// <summary>
    /// Steps down if no quorum is active. Such a leader must stop serving (thesis §6.2), and its lease has expired
    /// (§6.4.1).
    /// </summary>
    private void CheckQuorum()
    {
        if (!_tracker.IsQuorumActive())
        {
            _trace.Write(RaftLogLevel.Warn, $"{_id:x} stepped down to follower since quorum is not active");
            BecomeFollower(_term, 0);
        }

        foreach (var member in _tracker.Members)
        {
            if (member.Id != _id)
                member.IsActive = false;
        }
    }

    private void StepLeader(Message message)
    {
        // Two leaders in one term would mean that a quorum voted twice (election safety, Raft paper figure 3).
        Invariant.Holds(message.Type is not (MessageType.App or MessageType.Heartbeat or MessageType.Snap),
            $"{_id:x} leads term {message.Term} and so does {message.From:x}");
        if (message.Type == MessageType.ReadIndex)
        {
            HandleReadIndex(message);
            return;
        }

        if (_tracker.Find(message.From) is not { } member)
        {
            if (message.Type != MessageType.ForgetLeader)
                _trace.Write(RaftLogLevel.Debug, $"{_id:x} no progress available for {message.From:x}");
            return;
        }

        switch (message.Type)
        {
            case MessageType.AppResp:
                HandleAppendResponse(member, message);
                break;
            case MessageType.HeartbeatResp:
                HandleHeartbeatResponse(member, message);
                break;
            case MessageType.TransferLeader:
                HandleTransfer(member);
                break;
        }
    }

    private void HandleTransfer(Progress member)
    {
        if (member.IsLearner)
        {
            _trace.Write(RaftLogLevel.Debug, $"{_id:x} is learner. Ignored transferring leadership");
            return;
        }

        if (_leadTransferee != 0)
        {
            if (_leadTransferee == member.Id)
            {
                _trace.Write(RaftLogLevel.Info, $"{_id:x} [term {_term}] transfer leadership to {member.Id:x} is in progress, ignores request to same node {member.Id:x}");
                return;
            }

            _trace.Write(RaftLogLevel.Info, $"{_id:x} [term {_term}] abort previous transferring leadership to {_leadTransferee:x}");
            _leadTransferee = 0;
        }

        if (member.Id == _id)
        {
            _trace.Write(RaftLogLevel.Debug, $"{_id:x} is already leader. Ignored transferring leadership to self");
            return;
        }

        _trace.Write(RaftLogLevel.Info, $"{_id:x} [term {_term}] starts to transfer leadership to {member.Id:x}");
        _electionElapsed = 0;
        _leadTransferee = member.Id;
        if (member.Match == _log.LastIndex)
        {
            SendTimeoutNow(member.Id);
            _trace.Write(RaftLogLevel.Info, $"{_id:x} sends MsgTimeoutNow to {member.Id:x} immediately as {member.Id:x} already has up-to-date log");
        }
        else
        {
            SendAppend(member, sendIfEmpty: true);
        }
    }

    private void SendTimeoutNow(ulong to) => Send(new Message { Type = MessageType.TimeoutNow, To = to, From = _id, Term = _term });
}
