using System.Text;
using EtcdNet.Protocol.Raftpb;
using EtcdNet.Raft.Tracking;

namespace EtcdNet.Raft;

/// <summary>
/// Formats Raft values for logs and traces. The output matches etcd's, so that traces can be compared.
/// </summary>
public static class Describe
{
    /// <summary>The error message for a dropped proposal.</summary>
    public const string ProposalDropped = "raft proposal dropped";

    /// <summary>Formats a message type, such as <c>MsgApp</c>.</summary>
    public static string Type(MessageType type) => $"Msg{type}";

    /// <summary>Formats a role, such as <c>StateLeader</c>.</summary>
    public static string Role(RaftRole role) => $"State{role}";

    /// <summary>Formats a member ID in hex, or returns the name of a local worker.</summary>
    public static string Target(ulong id) => id switch
    {
        0 => "None",
        LocalThreads.Append => "AppendThread",
        LocalThreads.Apply => "ApplyThread",
        _ => $"{id:x}",
    };

    /// <summary>Formats a hard state, such as <c>Term:1 Vote:2 Commit:3</c>.</summary>
    public static string HardState(HardState state) =>
        $"Term:{state.Term}{(state.Vote != 0 ? $" Vote:{state.Vote}" : "")} Commit:{state.Commit}";

    /// <summary>Formats a configuration, such as <c>Voters:[1 2] VotersOutgoing:[] …</c>.</summary>
    public static string ConfState(ConfState state)
    {
        ArgumentNullException.ThrowIfNull(state);
        return $"Voters:{Ids(state.Voters)} VotersOutgoing:{Ids(state.VotersOutgoing)} Learners:{Ids(state.Learners)} "
            + $"LearnersNext:{Ids(state.LearnersNext)} AutoLeave:{Bool(state.AutoLeave)}";
    }

    /// <summary>Formats a snapshot, such as <c>Index:4 Term:1 ConfState:…</c>.</summary>
    public static string Snapshot(Snapshot snapshot)
    {
        ArgumentNullException.ThrowIfNull(snapshot);
        var metadata = snapshot.Metadata;
        return $"Index:{metadata.Index} Term:{metadata.Term} ConfState:{ConfState(metadata.ConfState)}";
    }

    /// <summary>Formats an entry, such as <c>1/4 EntryNormal "foo"</c>.</summary>
    public static string Entry(in Entry entry)
    {
        var payload = entry.Type == EntryType.Normal ? Quoted(entry.Data) : Changes(entry);
        return $"{entry.Term}/{entry.Index} Entry{entry.Type}{(payload.Length > 0 ? " " : "")}{payload}";
    }

    /// <summary>Formats changes, such as <c>v1 l2 r3 u4</c> for voter, learner, remove and update.</summary>
    public static string Changes(IReadOnlyList<ConfChangeSingle> changes)
    {
        ArgumentNullException.ThrowIfNull(changes);
        var parts = new string[changes.Count];
        for (var i = 0; i < parts.Length; i++)
            parts[i] = $"{Letter(changes[i].Type)}{changes[i].NodeId}";
        return string.Join(' ', parts);
    }

    /// <summary>
    /// Formats an entry's configuration changes. It falls back to the raw bytes, because formatting must never fail.
    /// </summary>
    private static string Changes(in Entry entry)
    {
        try
        {
            return entry.ReadChange() is { } change ? Changes(change.Changes) : Quoted(entry.Data);
        }
        catch (InvalidDataException)
        {
            return Quoted(entry.Data);
        }
    }

    /// <summary>Formats an entry's configuration change in protobuf text format.</summary>
    public static string ConfChange(in Entry entry)
    {
        if (entry.Type == EntryType.ConfChange)
        {
            var single = entry.ReadSingleChange();
            return $"id:{single.Id} type:{single.Type} node_id:{single.NodeId}{Context(single.Context.Memory)}";
        }

        var change = entry.ReadChange()!;
        var text = new StringBuilder($"transition:ConfChangeTransition{change.Transition}");
        foreach (var single in change.Changes)
            text.Append($" changes:{{type:{single.Type} node_id:{single.NodeId}}}");
        return text.Append(Context(change.Context.Memory)).ToString();
    }

    /// <summary>Formats a message, followed by its attached responses, indented.</summary>
    public static string Message(Message message)
    {
        ArgumentNullException.ThrowIfNull(message);
        var text = new StringBuilder();
        Message(text, "", message);
        return text.ToString();
    }

    /// <summary>Formats a member's progress, such as <c>StateProbe match=0 next=1 paused inactive</c>.</summary>
    public static string Progress(ProgressStatus progress)
    {
        var text = new StringBuilder($"State{progress.State} match={progress.Match} next={progress.Next}");
        if (progress.IsLearner)
            text.Append(" learner");
        if (progress.IsPaused)
            text.Append(" paused");
        if (progress.PendingSnapshot > 0)
            text.Append($" pendingSnap={progress.PendingSnapshot}");
        if (!progress.IsActive)
            text.Append(" inactive");
        if (progress.Inflight > 0)
            text.Append($" inflight={progress.Inflight}{(progress.IsInflightFull ? "[full]" : "")}");
        return text.ToString();
    }

    internal static string Log(RaftLog log) =>
        $"committed={log.Committed}, applied={log.Applied}, applying={log.Applying}, "
        + $"unstable.offset={log.Unstable.Offset}, unstable.offsetInProgress={log.Unstable.OffsetInProgress}, "
        + $"len(unstable.Entries)={log.Unstable.Count}";

    private static void Message(StringBuilder text, string indent, Message m)
    {
        text.Append($"{indent}{Target(m.From)}->{Target(m.To)} {Type(m.Type)} Term:{m.Term} Log:{m.LogTerm}/{m.Index}");
        if (m.Reject)
            text.Append($" Rejected (Hint: {m.RejectHint})");
        if (m.Commit != 0)
            text.Append($" Commit:{m.Commit}");
        if (m.Vote != 0)
            text.Append($" Vote:{m.Vote}");
        if (m.Entries.Count == 1)
            text.Append($" Entries:[{Entry(m.Entries[0])}]");
        else if (m.Entries.Count > 1)
            text.Append(" Entries:[\n").AppendJoin('\n', m.Entries.Select(e => $"{indent}  {Entry(e)}"))
                .Append($"\n{indent}]");
        if (m.Snapshot is { IsEmpty: false } snapshot)
            text.Append($"\n{indent}  Snapshot: {Snapshot(snapshot)}");
        if (m.Responses.Count == 0)
            return;
        text.Append(" Responses:[");
        foreach (var response in m.Responses)
        {
            text.Append('\n');
            Message(text, indent + "  ", response);
        }

        text.Append($"\n{indent}]");
    }

    private static string Ids(IReadOnlyList<ulong> ids) => $"[{string.Join(' ', ids)}]";

    internal static string Bool(bool value) => value ? "true" : "false";

    private static string Context(ReadOnlyMemory<byte> context) => context.IsEmpty ? "" : $" context:{Quoted(context)}";

    private static char Letter(ConfChangeType type) => type switch
    {
        ConfChangeType.ConfChangeAddNode => 'v',
        ConfChangeType.ConfChangeAddLearnerNode => 'l',
        ConfChangeType.ConfChangeRemoveNode => 'r',
        ConfChangeType.ConfChangeUpdateNode => 'u',
        _ => '?',
    };

    internal static string Quoted(ReadOnlyMemory<byte> data)
    {
        var text = new StringBuilder("\"");
        foreach (var b in data.Span)
        {
            if (b is (byte)'"' or (byte)'\\')
                text.Append('\\').Append((char)b);
            else if (b is >= 0x20 and < 0x7f)
                text.Append((char)b);
            else
                text.Append($"\\x{b:x2}");
        }

        return text.Append('"').ToString();
    }
}
