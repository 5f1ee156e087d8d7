using System.Text.Json;
using EtcdNet.Raft;
using EtcdNet.StateMachine.Cluster;
using Google.Protobuf;

namespace EtcdNet.Core.Consensus.Apply;

/// <summary>
/// Splits a multi-member configuration change into the single changes that the membership store accepts.
/// </summary>
internal static class ConfChangeSplitter
{
    /// <summary>
    /// Returns the single changes with their contexts. A change without a valid context gets an empty one, which the
    /// membership store rejects.
    /// </summary>
    public static IReadOnlyList<Protocol.Raftpb.ConfChange> Of(ConfChangeV2 change)
    {
        IReadOnlyList<byte[]> contexts = Contexts(change);
        var changes = new Protocol.Raftpb.ConfChange[change.Changes.Count];
        for (int i = 0; i < changes.Length; i++)
        {
            changes[i] = new Protocol.Raftpb.ConfChange
            {
                Type = (Protocol.Raftpb.ConfChangeType)change.Changes[i].Type,
                NodeId = change.Changes[i].NodeId,
                Context = i < contexts.Count ? ByteString.CopyFrom(contexts[i]) : ByteString.Empty,
            };
        }
        return changes;
    }

    /// <summary>Returns the single changes of either kind of configuration entry.</summary>
    public static IReadOnlyList<Protocol.Raftpb.ConfChange> Of(Entry entry) => entry.Type == EntryType.ConfChange
        ? [Protocol.Raftpb.ConfChange.Parser.ParseFrom(entry.Data.Span)]
        : Of(ConfChangeCodec.DecodeV2(entry.Data));

    private static IReadOnlyList<byte[]> Contexts(ConfChangeV2 change)
    {
        try
        {
            return change.Context.IsEmpty ? [] : MemberJson.ReadContexts(change.Context);
        }
        catch (JsonException)
        {
            return [];
        }
    }
}
