using EtcdNet.Raft.Quorum;

namespace EtcdNet.Raft;

/// <summary>Elections: Raft paper §5.2 and §5.4.1, thesis §4.2.3 (lease), §3.10 (transfer), §9.6 (pre-vote).</summary>
public sealed partial class RaftNode
{
    /// <summary>
    /// The vote request context that overrides the leader lease, because the leader itself requested the election.
    /// </summary>
    private static readonly byte[] TransferContext = "CampaignTransfer"u8.ToArray();

    // Whether a candidate's log was outdated since the last known leader, so that this member may have to lead.
    private bool _isNeeded;

    // With a campaign delay, the last vote request that the lease made this member ignore, and its age in ticks.
    private (Message? Request, int Age) _ignoredVote;

    private enum CampaignKind
    {
        PreElection,
        Election,
        Transfer,
    }

    /// <summary>
    /// How many voters with lower IDs are known to have a campaign delay. <see cref="ReportGone"/> leaves them no turn.
    /// </summary>
    public int DelayedVotersAhead { get; set; }

    /// <summary>True if this member may campaign: it is a voter and has no snapshot waiting to be applied.</summary>
    private bool IsPromotable => _tracker.Find(_id) is { IsLearner: false } && !_log.HasSnapshot;

    private bool IsInLease => _options.CheckQuorum && _lead != 0 && _electionElapsed < _options.ElectionTick;

    private void TickElection()
    {
        _electionElapsed++;
        if (_ignoredVote.Request is not null && ++_ignoredVote.Age >= _options.ElectionTick)
            _ignoredVote = default;
        AnswerIgnoredVote();
        if (_electionElapsed < _randomizedElectionTimeout)
            return;
        if (!IsPromotable)
        {
            if (_options.LearnerForgetsLeader)
                HandleForgetLeader();
            return;
        }

        if (!_isNeeded && _electionElapsed - _randomizedElectionTimeout < _options.CampaignDelayTicks)
        {
            HandleForgetLeader();
            return;
        }

        _electionElapsed = 0;
        ResetElectionTimeout();
        Campaign();
    }

    /// <summary>
    /// Handles an ignored vote request once the lease has ended, as if the network had delayed it. A distant member
    /// notices a failure after the candidate does, and with a campaign delay, both would wait for another timeout.
    /// </summary>
    private void AnswerIgnoredVote()
    {
        if (_ignoredVote.Request is not { } request || IsInLease)
            return;
        _ignoredVote = default;
        Handle(request);
    }

    /// <summary>
    /// Reports that the process of member <paramref name="id"/> has exited: its connections closed and it accepts no
    /// new ones. If it was the leader, followers need not wait for the election timeout. They forget the leader so that
    /// they can vote, and campaign one tick apart to avoid a split vote. The voting rules are unchanged, so a false
    /// report causes at worst a leader change.
    /// </summary>
    public void ReportGone(ulong id)
    {
        if (_role == RaftRole.Leader)
            ReportUnreachable(id);
        else if (id != 0 && id == _lead)
            ScheduleEarlyElection(id);
    }

    private void ScheduleEarlyElection(ulong gone)
    {
        HandleForgetLeader();
        if (_lead != 0)
            return;
        var rank = 1;
        foreach (var id in _tracker.Configuration.Voters.Ids)
            rank += id != gone && id < _id ? 1 : 0;
        rank = Math.Max(1, rank - DelayedVotersAhead);
        (_electionElapsed, _randomizedElectionTimeout) = (0, Math.Min(rank, _randomizedElectionTimeout));
        AnswerIgnoredVote();
    }

    /// <summary>
    /// Restores the normal election timeout if <c>ReportGone</c> has shortened it. The short timeout lasts until
    /// the first campaign or until contact with a leader.
    /// </summary>
    private void ResetElectionTimeout()
    {
        if (_randomizedElectionTimeout < _options.ElectionTick)
            _randomizedElectionTimeout = NextElectionTimeout();
    }

    private int NextElectionTimeout() => _options.ElectionTick + _options.Random.Next(_options.ElectionTick);

    private void Hup(CampaignKind kind)
    {
        if (_role == RaftRole.Leader)
        {
            _trace.Write(RaftLogLevel.Debug, $"{_id:x} ignoring MsgHup because already leader");
            return;
        }

        if (!IsPromotable)
        {
            _trace.Write(RaftLogLevel.Warn, $"{_id:x} is unpromotable and can not campaign");
            return;
        }

        // A candidate must know the newest committed configuration, or it could count votes from an outdated majority.
        if (HasUnappliedConfChanges())
        {
            _trace.Write(RaftLogLevel.Warn, $"{_id:x} cannot campaign at term {_term} since there are still pending configuration changes to apply");
            return;
        }

        _trace.Write(RaftLogLevel.Info, $"{_id:x} is starting a new election at term {_term}");
        StartCampaign(kind);
    }

    private void StartCampaign(CampaignKind kind)
    {
        var isPreVote = kind == CampaignKind.PreElection;
        if (isPreVote)
            BecomePreCandidate();
        else
            BecomeCandidate();
        var type = isPreVote ? MessageType.PreVote : MessageType.Vote;
        var term = isPreVote ? _term + 1 : _term;
        var last = _log.LastId;
        foreach (var id in _tracker.Configuration.Voters.Ids)
        {
            if (id == _id)
            {
                // Like any other vote, the node's own vote counts only once it is durable, so it is sent as a message.
                Send(new Message { Type = ResponseTo(type), To = id, From = _id, Term = term });
                continue;
            }

            _trace.Write(RaftLogLevel.Info, $"{_id:x} [logterm: {last.Term}, index: {last.Index}] sent {Describe.Type(type)} request to {id:x} at term {_term}");
            Send(new Message
            {
                Type = type, To = id, From = _id, Term = term, Index = last.Index, LogTerm = last.Term,
                Context = kind == CampaignKind.Transfer ? TransferContext : default,
            });
        }
    }

    /// <summary>
    /// Returns true if a vote request must be ignored because this member heard from its leader within the minimum
    /// election timeout (thesis §4.2.3). This keeps removed or partitioned members from disrupting a healthy cluster.
    /// </summary>
    private bool IgnoresVoteInLease(Message message)
    {
        if (message.Type is not (MessageType.Vote or MessageType.PreVote))
            return false;
        if (!IsInLease || message.Context.Span.SequenceEqual(TransferContext))
            return false;
        if (_options.CampaignDelayTicks > 0 && _role == RaftRole.Follower)
            _ignoredVote = (message, 0);
        if (_trace.IsEnabled(RaftLogLevel.Info))
        {
            var last = _log.LastId;
            _trace.Write(RaftLogLevel.Info, $"{_id:x} [logterm: {last.Term}, index: {last.Index}, vote: {_vote:x}] ignored {Describe.Type(message.Type)} from {message.From:x} [logterm: {message.LogTerm}, index: {message.Index}] at term {_term}: lease is not expired (remaining ticks: {_options.ElectionTick - _electionElapsed})");
        }

        return true;
    }

    /// <summary>
    /// Grants at most one real vote per term, and only to a candidate whose log is at least as up to date (Raft paper
    /// §5.2, §5.4.1). Learners also vote, because a learner may have been promoted without knowing it yet.
    /// </summary>
    private void HandleVoteRequest(Message message)
    {
        var canVote = _vote == message.From || (_vote == 0 && _lead == 0)
            || (message.Type == MessageType.PreVote && message.Term > _term);
        var isOutdated = !_log.IsUpToDate(new EntryId(message.LogTerm, message.Index));
        _isNeeded |= isOutdated && _role != RaftRole.Leader;
        if (!canVote || isOutdated)
        {
            LogVote("rejected", message);
            Send(Rejection(message));
            return;
        }

        // Respond with the request's term. A pre-vote's term is ahead of ours, and the candidate ignores lower terms.
        LogVote("cast", message);
        Send(new Message { Type = ResponseTo(message.Type), To = message.From, From = _id, Term = message.Term });
        if (message.Type == MessageType.Vote)
        {
            _electionElapsed = 0;
            _vote = message.From;
        }
    }

    /// <summary>
    /// Creates a vote rejection. A removed member includes its commit index, because the candidate may not know that
    /// the removal is committed. Without this hint, it could wait indefinitely for a majority that no longer exists.
    /// This is an extension that etcd members ignore.
    /// </summary>
    private Message Rejection(Message request)
    {
        var isRemoved = !_tracker.Configuration.Voters.Contains(_id);
        return new Message
        {
            Type = ResponseTo(request.Type), To = request.From, From = _id, Term = _term, Reject = true,
            Index = isRemoved ? _log.Committed : 0, LogTerm = isRemoved ? _log.TermOrZero(_log.Committed) : 0,
        };
    }

    private void StepCandidate(Message message)
    {
        var ownResponse = _role == RaftRole.PreCandidate ? MessageType.PreVoteResp : MessageType.VoteResp;
        switch (message.Type)
        {
            case MessageType.App or MessageType.Heartbeat or MessageType.Snap:
                // Another member won the election for this term.
                BecomeFollower(message.Term, message.From);
                StepFollower(message);
                break;
            case MessageType.PreVoteResp or MessageType.VoteResp when message.Type == ownResponse:
                CountVote(message);
                break;
            case MessageType.TimeoutNow:
                _trace.Write(RaftLogLevel.Debug, $"{_id:x} [term {_term} state {Describe.Role(_role)}] ignored MsgTimeoutNow from {message.From:x}");
                break;
        }
    }

    private void CountVote(Message message)
    {
        // A rejection from a removed member carries the index and term of its last committed entry (see Rejection). If
        // our log has an entry with that index and term, it is the same entry (§5.3), so commit it.
        if (message.Reject)
            _log.TryCommit(new EntryId(message.LogTerm, message.Index));
        var type = Describe.Type(message.Type);
        if (message.Reject)
            _trace.Write(RaftLogLevel.Info, $"{_id:x} received {type} rejection from {message.From:x} at term {_term}");
        else
            _trace.Write(RaftLogLevel.Info, $"{_id:x} received {type} from {message.From:x} at term {_term}");
        _tracker.RecordVote(message.From, !message.Reject);
        var (granted, rejected, result) = _tracker.TallyVotes();
        _trace.Write(RaftLogLevel.Info, $"{_id:x} has received {granted} {type} votes and {rejected} vote rejections");
        switch (result)
        {
            case VoteResult.Won when _role == RaftRole.PreCandidate:
                StartCampaign(CampaignKind.Election);
                break;
            case VoteResult.Won when !_tracker.HasVoteOf(_id):
                // Wait until the term and our own vote are durable. Otherwise this member could lead, crash, forget the
                // term, win it again and write different entries at the same indexes.
                break;
            case VoteResult.Won:
                BecomeLeader();
                BroadcastAppend();
                break;
            case VoteResult.Lost:
                // Keep the current term instead of taking the message's, because a pre-vote carries a future term.
                BecomeFollower(_term, 0);
                break;
        }
    }

    private void BecomeFollower(ulong term, ulong lead)
    {
        Reset(term);
        _lead = lead;
        _role = RaftRole.Follower;
        _trace.Write(RaftLogLevel.Info, $"{_id:x} became follower at term {_term}");
    }

    private void BecomeCandidate()
    {
        Invariant.Holds(_role != RaftRole.Leader, $"invalid transition [leader -> candidate]");
        Reset(_term + 1);
        _vote = _id;
        _role = RaftRole.Candidate;
        _trace.Write(RaftLogLevel.Info, $"{_id:x} became candidate at term {_term}");
    }

    /// <summary>Starts a pre-vote. The term and vote stay unchanged, so losing has no effect (thesis §9.6).</summary>
    private void BecomePreCandidate()
    {
        Invariant.Holds(_role != RaftRole.Leader, $"invalid transition [leader -> pre-candidate]");
        _tracker.ResetVotes();
        _lead = 0;
        _role = RaftRole.PreCandidate;
        _trace.Write(RaftLogLevel.Info, $"{_id:x} became pre-candidate at term {_term}");
    }

    private void Reset(ulong term)
    {
        Invariant.Holds(term >= _term, $"term goes back from {_term} to {term}");
        if (_term != term)
            (_term, _vote) = (term, 0);
        _lead = 0;
        _electionElapsed = _heartbeatElapsed = 0;
        _randomizedElectionTimeout = NextElectionTimeout();
        _leadTransferee = 0;
        _tracker.ResetVotes();
        var last = _log.LastIndex;
        foreach (var member in _tracker.Members)
            member.Reset(member.Id == _id ? last : 0, last + 1);
        _pendingConfIndex = 0;
        _uncommittedBytes = 0;
        _reads.Clear();
        _readsBeforeFirstCommit.Clear();
    }

    private void LogVote(string verb, Message message)
    {
        if (!_trace.IsEnabled(RaftLogLevel.Info))
            return;
        var last = _log.LastId;
        _trace.Write(RaftLogLevel.Info, $"{_id:x} [logterm: {last.Term}, index: {last.Index}, vote: {_vote:x}] {verb} {Describe.Type(message.Type)} {(verb == "cast" ? "for" : "from")} {message.From:x} [logterm: {message.LogTerm}, index: {message.Index}] at term {_term}");
    }

    private static MessageType ResponseTo(MessageType vote) =>
        vote == MessageType.PreVote ? MessageType.PreVoteResp : MessageType.VoteResp;
}
