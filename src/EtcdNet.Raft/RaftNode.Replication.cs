using EtcdNet.Raft.Tracking;

namespace EtcdNet.Raft;

/// <summary>Log replication (Raft paper §5.3, §5.4.2, §7) with pipelining (thesis §10.2.1).</summary>
public sealed partial class RaftNode
{
    private void BroadcastAppend()
    {
        foreach (var member in _tracker.Members)
        {
            if (member.Id != _id)
                SendAppend(member, sendIfEmpty: true);
        }
    }

    /// <summary>
    /// Sends the next entries, or a snapshot if they are compacted. An empty append still carries the commit index and
    /// checks log consistency.
    /// </summary>
    /// <returns>True if a message was sent.</returns>
    private bool SendAppend(Progress member, bool sendIfEmpty)
    {
        if (member.IsPaused)
            return false;
        if (!_log.TryTerm(member.Next - 1, out var previousTerm))
            return SendCompacted(member, sendIfEmpty);

        // If the limit on in-flight messages is reached, send an empty append. Its response reveals whether the
        // in-flight messages were lost.
        var entries = EntrySlice.Empty;
        if (member.State != ProgressState.Replicate || !member.Inflights.IsFull)
        {
            if (_log.From(member.Next, _options.MaxSizePerMessage) is not { } found)
                return SendCompacted(member, sendIfEmpty);
            entries = found;
        }

        if (entries.Count == 0 && !sendIfEmpty)
            return false;
        SendEntries(member, previousTerm, entries);
        return true;
    }

    /// <summary>Sends compacted entries if they are retained for the member, and otherwise a snapshot.</summary>
    private bool SendCompacted(Progress member, bool sendIfEmpty)
    {
        // The limit on in-flight bytes must not cost a working member a snapshot.
        if (member.Inflights.WasThrottled)
            _options.RetainedLog?.Retain(member.Id, member.Match);
        member.Inflights.WasThrottled = false;
        if (_options.RetainedLog is not { } retained || !retained.Covers(member.Id, member.Next))
            return SendSnapshot(member);

        // Send no entries while probing: the probe is repeated with every heartbeat while the member installs its
        // snapshot, and would carry the same entries each time.
        var hasRoom = member.State == ProgressState.Replicate && !member.Inflights.IsFull
            && member.Inflights.Count < _options.MaxInflightRetainedMessages;
        if ((!hasRoom && !sendIfEmpty) || retained.Find(member.Id, member.Next) is not { } found)
            return false;
        SendEntries(member, found.PreviousTerm, hasRoom ? found.Entries : EntrySlice.Empty);
        member.IsFlowPaused |= !hasRoom;
        return true;
    }

    private void SendEntries(Progress member, ulong previousTerm, EntrySlice entries)
    {
        Send(new Message
        {
            Type = MessageType.App, To = member.Id, From = _id, Term = _term, Index = member.Next - 1,
            LogTerm = previousTerm, Entries = entries, Commit = _log.Committed,
        });
        member.Sent(entries.Count, EntrySize.Payload(entries.Span));
        member.SentCommit(_log.Committed);
    }

    private bool SendSnapshot(Progress member)
    {
        if (!member.IsActive)
        {
            _trace.Write(RaftLogLevel.Debug, $"ignore sending snapshot to {member.Id:x} since it is not recently active");
            return false;
        }

        Snapshot snapshot;
        try
        {
            snapshot = _log.Snapshot();
        }
        catch (SnapshotTemporarilyUnavailableException)
        {
            _trace.Write(RaftLogLevel.Debug, $"{_id:x} failed to send snapshot to {member.Id:x} because snapshot is temporarily unavailable");
            return false;
        }

        Invariant.Holds(!snapshot.IsEmpty, $"need non-empty snapshot");
        var (index, term) = (snapshot.Metadata.Index, snapshot.Metadata.Term);
        _trace.Write(RaftLogLevel.Debug, $"{_id:x} [firstindex: {_log.FirstIndex}, commit: {_log.Committed}] sent snapshot[index: {index}, term: {term}] to {member.Id:x} [{member}]");
        member.BecomeSnapshot(index);
        _trace.Write(RaftLogLevel.Debug, $"{_id:x} paused sending replication messages to {member.Id:x} [{member}]");
        Send(new Message { Type = MessageType.Snap, To = member.Id, From = _id, Term = _term, Snapshot = snapshot });
        return true;
    }

    private void BroadcastHeartbeat()
    {
        var context = _reads.LastContext;
        foreach (var member in _tracker.Members)
        {
            if (member.Id == _id)
                continue;

            // Cap the commit index at the member's match index. Beyond it, the member may have missing or conflicting
            // entries.
            var commit = Math.Min(member.Match, _log.Committed);
            Send(new Message
            {
                Type = MessageType.Heartbeat, To = member.Id, From = _id, Term = _term, Commit = commit, Context = context,
            });
            member.SentCommit(commit);
        }
    }

    private void HandleAppendResponse(Progress member, Message message)
    {
        member.IsActive = true;
        if (message.Reject)
        {
            HandleRejection(member, message);
            return;
        }

        Invariant.Holds(message.Index <= _log.LastIndex,
            $"{member.Id:x} acknowledged entry {message.Index} of term {_term}, but its leader's last is {_log.LastIndex}");

        // Ignore a response that acknowledges nothing new. While probing, a repeat of the match index is still useful:
        // it confirms that the logs match, so replication can resume.
        if (!member.TryUpdate(message.Index) && !(member.Match == message.Index && member.State == ProgressState.Probe))
            return;
        ResumeReplication(member, message.Index);
        if (TryCommit())
        {
            ReleaseReadsBeforeFirstCommit();
            BroadcastAppend();
        }
        else if (member.Id != _id && member.CanRaiseCommit(_log.Committed))
        {
            // Send the commit index now instead of waiting for the next heartbeat.
            SendAppend(member, sendIfEmpty: true);
        }

        if (member.Id == _id)
            return;
        while (SendAppend(member, sendIfEmpty: false))
        {
            // The response may have acknowledged several in-flight messages, so send as many new ones as are allowed.
        }

        if (_leadTransferee == member.Id && member.Match == _log.LastIndex)
        {
            _trace.Write(RaftLogLevel.Info, $"{_id:x} sent MsgTimeoutNow to {member.Id:x} after received MsgAppResp");
            SendTimeoutNow(member.Id);
        }
    }

    private void ResumeReplication(Progress member, ulong acknowledged)
    {
        switch (member.State)
        {
            case ProgressState.Probe:
                member.BecomeReplicate();
                break;
            case ProgressState.Replicate:
                member.Inflights.FreeTo(acknowledged);
                break;
            case ProgressState.Snapshot when member.Match + 1 >= _log.FirstIndex:
                // The member can now catch up from the log, so the pending snapshot is no longer needed.
                _trace.Write(RaftLogLevel.Debug, $"{_id:x} recovered from needing snapshot, resumed sending replication messages to {member.Id:x} [{member}]");
                member.BecomeProbe();
                member.BecomeReplicate();
                break;
        }
    }

    private void HandleRejection(Progress member, Message message)
    {
        _trace.Write(RaftLogLevel.Debug, $"{_id:x} received MsgAppResp(rejected, hint: (index {message.RejectHint}, term {message.LogTerm})) from {member.Id:x} for index {message.Index}");

        // The member's entry at RejectHint has the term LogTerm. Our entries up to that index that have a higher term
        // cannot match its log, so skip them (Raft paper, end of §5.3).
        var probe = message.LogTerm > 0 ? _log.FindConflictByTerm(message.RejectHint, message.LogTerm).Index : message.RejectHint;
        if (!member.TryDecrease(message.Index, probe))
            return;
        _trace.Write(RaftLogLevel.Debug, $"{_id:x} decreased progress of {member.Id:x} to [{member}]");
        if (member.State == ProgressState.Replicate)
            member.BecomeProbe();
        SendAppend(member, sendIfEmpty: true);
    }

    private void HandleHeartbeatResponse(Progress member, Message message)
    {
        member.IsActive = true;
        member.IsFlowPaused = false;

        // The member is reachable, so retry if it lags. In the probe state, the response to an empty append resumes
        // replication.
        if (member.Match < _log.LastIndex || member.State == ProgressState.Probe)
            SendAppend(member, sendIfEmpty: true);
        ConfirmReads(member.Id, message.Context);
    }

    private void HandleSnapshotStatus(Progress member, bool ok)
    {
        if (member.State != ProgressState.Snapshot)
            return;
        if (ok)
            member.BecomeProbe();
        else
            member.SnapshotFailed();
        _trace.Write(RaftLogLevel.Debug, $"{_id:x} snapshot {(ok ? "succeeded" : "failed")}, resumed sending replication messages to {member.Id:x} [{member}]");

        // Pause replication: until the member's append response if the snapshot was sent, and otherwise until a
        // heartbeat response.
        member.IsFlowPaused = true;
    }

    private void HandleUnreachable(Progress member)
    {
        // The log is not retained for a member that is down.
        member.Inflights.WasThrottled = false;
        // Some of the in-flight messages were probably lost, so go back to probing.
        if (member.State == ProgressState.Replicate)
            member.BecomeProbe();
        _trace.Write(RaftLogLevel.Debug, $"{_id:x} failed to send message to {member.Id:x} because it is unreachable [{member}]");
    }

    private bool TryCommit() => _log.TryCommit(new EntryId(_term, _tracker.Committed));
}
