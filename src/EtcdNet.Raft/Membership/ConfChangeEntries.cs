using EtcdNet.Protocol.Raftpb;
using EtcdNet.Protocol.Wire;
using Google.Protobuf;

namespace EtcdNet.Raft;

/// <summary>
/// Converts between configuration changes and the payloads of entries. Like etcd, it writes every number, even 0, and
/// omits an empty context, so that all members store identical logs. Generated code writes the fields that were set.
/// </summary>
public static class ConfChangeEntries
{
    /// <summary>Returns the payload of an <see cref="EntryType.ConfChange"/> entry.</summary>
    public static byte[] ToPayload(this ConfChange change)
    {
        var whole = new ConfChange { Id = change.Id, Type = change.Type, NodeId = change.NodeId };
        if (!change.Context.IsEmpty)
            whole.Context = change.Context;
        return whole.ToByteArray();
    }

    /// <summary>Returns the payload of an <see cref="EntryType.ConfChangeV2"/> entry.</summary>
    public static byte[] ToPayload(this ConfChangeV2 change)
    {
        var whole = new ConfChangeV2 { Transition = change.Transition };
        whole.Changes.Add(change.Changes.Select(static single => new ConfChangeSingle(single.Type, single.NodeId)));
        if (!change.Context.IsEmpty)
            whole.Context = change.Context;
        return whole.ToByteArray();
    }

    /// <summary>Converts a single-member change, the only kind that etcd proposes, to the general kind.</summary>
    public static ConfChangeV2 AsV2(this ConfChange change) =>
        new() { Changes = { new ConfChangeSingle(change.Type, change.NodeId) }, Context = change.Context };

    /// <summary>Parses the payload of an <see cref="EntryType.ConfChange"/> entry.</summary>
    /// <exception cref="InvalidDataException">The payload is malformed.</exception>
    public static ConfChange ReadSingleChange(this in Entry entry) => ConfChange.Parser.ParseStrictly(entry.Data.Span);

    /// <summary>Parses either kind of change. Returns null for other entries.</summary>
    /// <exception cref="InvalidDataException">The payload is malformed.</exception>
    public static ConfChangeV2? ReadChange(this in Entry entry) => entry.Type switch
    {
        EntryType.ConfChange => entry.ReadSingleChange().AsV2(),
        EntryType.ConfChangeV2 => ConfChangeV2.Parser.ParseStrictly(entry.Data.Span),
        _ => null,
    };
}
