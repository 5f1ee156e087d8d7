using EtcdNet.Raft.Membership;

namespace EtcdNet.Raft;

/// <summary>Follower behavior: accepts entries (Raft paper §5.3) and snapshots (§7) from the leader.</summary>
public sealed partial class RaftNode
{
    // The term and index of the last append that this node accepted.
    private (ulong Term, ulong Index) _acknowledged;

    /// <summary>A snapshot message that is deferred until all entries being applied have finished, or null.</summary>
    private Message? _heldSnapshot;

    private void StepFollower(Message message)
    {
        switch (message.Type)
        {
            case MessageType.App:
                RecordLeaderContact(message.From);
                HandleAppend(message);
                break;
            case MessageType.Heartbeat:
                RecordLeaderContact(message.From);
                HandleHeartbeat(message);
                break;
            case MessageType.Snap:
                RecordLeaderContact(message.From);
                HandleSnapshot(message);
                break;
            case MessageType.TransferLeader:
                ForwardToLeader(message, "leader transfer");
                break;
            case MessageType.ReadIndex:
                ForwardToLeader(message, "index reading");
                break;
            case MessageType.ReadIndexResp:
                HandleReadIndexResponse(message);
                break;
            case MessageType.ForgetLeader:
                HandleForgetLeader();
                break;
            case MessageType.TimeoutNow:
                // Skip the pre-vote, because the leader itself requested this election (thesis §3.10).
                _trace.Write(RaftLogLevel.Info, $"{_id:x} [term {_term}] received MsgTimeoutNow from {message.From:x} and starts an election to get leadership.");
                Hup(CampaignKind.Transfer);
                break;
        }
    }

    private void RecordLeaderContact(ulong leader)
    {
        _electionElapsed = 0;
        ResetElectionTimeout();
        (_lead, _isNeeded) = (leader, false);
    }

    private void ForwardToLeader(Message message, string what)
    {
        if (_lead == 0)
        {
            _trace.Write(RaftLogLevel.Info, $"{_id:x} no leader at term {_term}; dropping {what} msg");
            return;
        }

        // A forwarded transfer request carries our term, like other peer messages. A forwarded read request carries
        // none, so that the leader does not drop it as stale after a term change.
        Send(message.Forward(_id, _lead, message.Type == MessageType.ReadIndex ? 0 : _term));
    }

    private void HandleAppend(Message message)
    {
        if (message.Index < _log.Committed)
        {
            // The append is stale. Committed entries always match, so report the commit index to the leader.
            Send(AppendResponse(message.From, _log.Committed));
            return;
        }

        var previous = new EntryId(message.LogTerm, message.Index);
        ulong committed = _log.Committed;
        if (_log.TryAppend(previous, CheckedEntries(message), message.Commit, out var lastNew))
        {
            // If the first response was lost, the leader asks again after a heartbeat. The commit index cannot pass
            // lastNew, so it soon stops advancing and that request gets a response.
            bool isRedundant = message.Entries.Count == 0 && _log.Committed > committed
                && _acknowledged == (_term, lastNew);
            _acknowledged = (_term, lastNew);
            if (!isRedundant || _options.AcknowledgesCommits)
                Send(AppendResponse(message.From, lastNew));
            return;
        }

        _trace.Write(RaftLogLevel.Debug, $"{_id:x} [logterm: {_log.TermOrZero(message.Index)}, index: {message.Index}] rejected MsgApp [logterm: {message.LogTerm}, index: {message.Index}] from {message.From:x}");

        // Add a hint for the highest index at which the logs may match. Our entries up to message.Index with a term
        // above message.LogTerm cannot match, so the hint skips them all at once (Raft paper, end of §5.3).
        var hint = _log.FindConflictByTerm(Math.Min(message.Index, _log.LastIndex), message.LogTerm);
        Send(new Message
        {
            Type = MessageType.AppResp, To = message.From, From = _id, Term = _term, Index = message.Index, Reject = true,
            RejectHint = hint.Index, LogTerm = hint.Term,
        });
    }

    /// <summary>
    /// Returns the entries of an append after checking that indexes are contiguous and terms never decrease.
    /// </summary>
    private static EntrySlice CheckedEntries(Message message)
    {
        var slice = EntrySlice.From(message.Entries);
        var (index, term) = (message.Index, message.LogTerm);
        foreach (ref readonly var entry in slice.Span)
        {
            Invariant.Holds(entry.Index == index + 1 && entry.Term >= term && entry.Term <= message.Term,
                $"append from {message.From:x}: entry {entry.Term}/{entry.Index} after {term}/{index} at term {message.Term}");
            (index, term) = (entry.Index, entry.Term);
        }

        return slice;
    }

    private void HandleHeartbeat(Message message)
    {
        _log.CommitTo(message.Commit);
        Send(new Message
        {
            Type = MessageType.HeartbeatResp, To = message.From, From = _id, Term = _term, Context = message.Context,
        });
    }

    private void HandleSnapshot(Message message)
    {
        var snapshot = message.Snapshot ?? Snapshot.Empty;
        var (index, term) = (snapshot.Metadata.Index, snapshot.Metadata.Term);
        if (index > _log.Committed && _log.Applying > _log.Applied)
        {
            // Defer the snapshot. Otherwise a configuration change that is being applied now could be applied a second
            // time, on top of the snapshot's configuration.
            _heldSnapshot = message;
            return;
        }

        if (RestoreSnapshot(snapshot))
        {
            _trace.Write(RaftLogLevel.Info, $"{_id:x} [commit: {_log.Committed}] restored snapshot [index: {index}, term: {term}]");
            Send(AppendResponse(message.From, _log.LastIndex));
        }
        else
        {
            _trace.Write(RaftLogLevel.Info, $"{_id:x} [commit: {_log.Committed}] ignored snapshot [index: {index}, term: {term}]");
            Send(AppendResponse(message.From, _log.Committed));
        }
    }

    private void ReleaseHeldSnapshot()
    {
        if (_heldSnapshot is not { } held || _log.Applying > _log.Applied)
            return;
        _heldSnapshot = null;
        Handle(held);
    }

    /// <summary>
    /// Replaces the log and configuration. Returns false if the snapshot is not needed or does not include this member.
    /// </summary>
    private bool RestoreSnapshot(Snapshot snapshot)
    {
        var (state, index, term) = snapshot.Metadata;
        if (index <= _log.Committed)
            return false;
        Invariant.Holds(_role == RaftRole.Follower, $"{_id:x} attempted to restore snapshot as {_role}");
        if (!state.Voters.Contains(_id) && !state.Learners.Contains(_id) && !state.VotersOutgoing.Contains(_id))
        {
            // Reject a snapshot whose configuration omits this member, which could never recover from that by itself.
            _trace.Write(RaftLogLevel.Warn, $"{_id:x} attempted to restore snapshot but it is not in the ConfState {Describe.ConfState(state)}; should never happen");
            return false;
        }

        if (_log.Matches(new EntryId(term, index)))
        {
            LogSnapshot("fast-forwarded commit to snapshot", index, term);
            _log.CommitTo(index);
            return false;
        }

        _log.Restore(snapshot);
        _tracker = NewTracker();
        RestoreConfiguration(state);
        LogSnapshot("restored snapshot", index, term);
        return true;
    }

    private void LogSnapshot(string what, ulong index, ulong term)
    {
        if (!_trace.IsEnabled(RaftLogLevel.Info))
            return;
        var last = _log.LastId;
        _trace.Write(RaftLogLevel.Info, $"{_id:x} [commit: {_log.Committed}, lastindex: {last.Index}, lastterm: {last.Term}] {what} [index: {index}, term: {term}]");
    }

    private void HandleForgetLeader()
    {
        // Lease-based reads require that no member votes before the lease expires.
        if (_options.ReadOnlyOption == ReadOnlyOption.LeaseBased)
        {
            _trace.Write(RaftLogLevel.Error, $"ignoring MsgForgetLeader due to ReadOnlyLeaseBased");
            return;
        }

        if (_lead == 0)
            return;
        _trace.Write(RaftLogLevel.Info, $"{_id:x} forgetting leader {_lead:x} at term {_term}");
        _lead = 0;
    }

    private Message AppendResponse(ulong to, ulong index) =>
        new() { Type = MessageType.AppResp, To = to, From = _id, Term = _term, Index = index };

    private void RestoreConfiguration(ConfState state)
    {
        var (configuration, members) = Restore.From(_tracker, _log.LastIndex, state);
        SwitchTo(configuration, members);
        Invariant.Holds(Equivalent(state, configuration.ToConfState()),
            $"configuration {Describe.ConfState(state)} was restored as {configuration}");
    }

    private static bool Equivalent(ConfState a, ConfState b) =>
        SameSet(a.Voters, b.Voters) && SameSet(a.Learners, b.Learners) && SameSet(a.VotersOutgoing, b.VotersOutgoing)
        && SameSet(a.LearnersNext, b.LearnersNext) && a.AutoLeave == b.AutoLeave;

    private static bool SameSet(IReadOnlyList<ulong> a, IReadOnlyList<ulong> b) => a.Count == b.Count && a.ToHashSet().SetEquals(b);
}
