using System.Diagnostics.CodeAnalysis;
using EtcdNet.Protocol.Raftpb;
using EtcdNet.Raft.Membership;
using EtcdNet.Raft.Tracking;

namespace EtcdNet.Raft;

/// <summary>Membership changes (Raft paper §6, thesis chapter 4). A change takes effect when it is applied.</summary>
public sealed partial class RaftNode
{
    private const ulong ScanBytes = 1 << 20;

    /// <summary>
    /// The highest index that may hold an unapplied configuration change. Only one change may be pending at a time.
    /// </summary>
    private ulong _pendingConfIndex;

    /// <summary>
    /// Applies a configuration change. Call it for every committed change, in order. If the caller has rejected the
    /// change, it must set the member ID to 0, which makes the change a no-op.
    /// </summary>
    /// <returns>The new configuration, which must be stored with the next snapshot.</returns>
    public ConfState ApplyConfChange(ConfChangeV2 change)
    {
        ArgumentNullException.ThrowIfNull(change);
        try
        {
            var (configuration, members) = ConfChanger.Apply(_tracker, _log.LastIndex, change);
            return SwitchTo(configuration, members);
        }
        catch (ConfChangeException e)
        {
            // The change is invalid but already committed. No member may skip it, so the error is fatal.
            throw new RaftInvariantException(e.Message);
        }
    }

    /// <summary>See <see cref="ApplyConfChange(ConfChangeV2)"/>.</summary>
    public ConfState ApplyConfChange(ConfChange change)
    {
        ArgumentNullException.ThrowIfNull(change);
        return ApplyConfChange(change.AsV2());
    }

    private ConfState SwitchTo(Configuration configuration, Progress[] members)
    {
        _tracker.Switch(configuration, members);
        _trace.Write(RaftLogLevel.Info, $"{_id:x} switched to configuration {configuration}");
        var state = configuration.ToConfState();
        if (_role != RaftRole.Leader)
            return state;
        if (_tracker.Find(_id) is not { IsLearner: false })
        {
            // A removed leader may keep leading while the change replicates, without counting itself (thesis §4.2.2).
            if (_options.StepDownOnRemoval)
                BecomeFollower(_term, 0);
            return state;
        }

        if (TryCommit())
        {
            // The new configuration may need fewer acknowledgements, so it can commit entries without a new response.
            ReleaseReadsBeforeFirstCommit();
            BroadcastAppend();
        }
        else
        {
            foreach (var member in members)
            {
                if (member.Id != _id)
                    SendAppend(member, sendIfEmpty: false);
            }
        }

        if (!configuration.Voters.Contains(_leadTransferee))
            _leadTransferee = 0;
        return state;
    }

    /// <summary>Replaces invalid configuration changes with empty entries, which occupy the same indexes.</summary>
    private EntrySlice CheckConfChanges(EntrySlice entries)
    {
        Entry[]? changed = null;
        for (var i = 0; i < entries.Count; i++)
        {
            var entry = entries[i];
            if (entry.Type == EntryType.Normal)
                continue;
            if (!TryDecode(entry, out var change))
            {
                _trace.Write(RaftLogLevel.Error, $"{_id:x} ignoring an entry of type {(int)entry.Type} that is no conf change");
            }
            else if (FindRejectionReason(change) is { } refusal && !_options.DisableConfChangeValidation)
            {
                _trace.Write(RaftLogLevel.Info, $"{_id:x} ignoring conf change {Describe.ConfChange(entry)} at config {_tracker.Configuration}: {refusal}");
            }
            else
            {
                _pendingConfIndex = _log.LastIndex + (ulong)i + 1;
                continue;
            }

            changed ??= entries.Span.ToArray();
            changed[i] = default;
        }

        return changed is null ? entries : new EntrySlice(changed, 0, changed.Length);
    }

    /// <summary>
    /// Decodes a configuration change. Undecodable payloads must never enter the log, regardless of their sender.
    /// </summary>
    private static bool TryDecode(in Entry entry, [NotNullWhen(true)] out ConfChangeV2? change)
    {
        try
        {
            change = entry.ReadChange();
        }
        catch (InvalidDataException)
        {
            change = null;
        }

        return change is not null;
    }

    private string? FindRejectionReason(ConfChangeV2 change)
    {
        if (_pendingConfIndex > _log.Applied)
            return $"possible unapplied conf change at index {_pendingConfIndex} (applied to {_log.Applied})";
        var isJoint = _tracker.Configuration.IsJoint;
        var wantsLeave = change.Changes.Count == 0;
        if (isJoint && !wantsLeave)
            return "must transition out of joint config first";
        return !isJoint && wantsLeave ? "not in joint state; refusing empty conf change" : FindApplyError(change);
    }

    /// <summary>
    /// Performs a dry run of a change and returns its error, or null. The configuration cannot change before it is
    /// applied, so a failure here would recur on every member after the commit, when it is too late to reject it.
    /// </summary>
    private string? FindApplyError(ConfChangeV2 change)
    {
        try
        {
            ConfChanger.Apply(_tracker, _log.LastIndex, change);
            return null;
        }
        catch (ConfChangeException e)
        {
            return e.Message;
        }
    }

    private void AppliedTo(ulong index, ulong bytes)
    {
        var applied = Math.Max(index, _log.Applied);
        _log.AppliedTo(applied, bytes);
        if (_role != RaftRole.Leader || !_tracker.Configuration.AutoLeave || applied < _pendingConfIndex)
            return;

        // The joint configuration has been applied, so propose the empty change to leave it. If a leadership transfer
        // drops the proposal, this or the next leader retries after the next applied entry.
        var result = ProposeConfChange(EntryType.ConfChangeV2, default);
        if (result == ProposeResult.Accepted)
            _trace.Write(RaftLogLevel.Info, $"initiating automatic transition out of joint configuration {_tracker.Configuration}");
        else
            _trace.Write(RaftLogLevel.Debug, $"not initiating automatic transition out of joint configuration {_tracker.Configuration}: {Describe.ProposalDropped}");
    }

    private bool HasUnappliedConfChanges()
    {
        var next = _log.Applied + 1;
        while (next <= _log.Committed)
        {
            var page = _log.Slice(next, _log.Committed + 1, ScanBytes)
                ?? throw new RaftInvariantException($"entries from {next} on are compacted before they were applied");
            foreach (ref readonly var entry in page.Span)
            {
                if (entry.Type != EntryType.Normal)
                    return true;
            }

            next += (ulong)page.Count;
        }

        return false;
    }
}
