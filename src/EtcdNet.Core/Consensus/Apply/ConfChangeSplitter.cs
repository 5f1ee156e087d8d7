using System.Text.Json;
using EtcdNet.Raft;
using EtcdNet.StateMachine.Cluster;
using Google.Protobuf;
using ConfChange = EtcdNet.Protocol.Raftpb.ConfChange;
using ConfChangeV2 = EtcdNet.Protocol.Raftpb.ConfChangeV2;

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
    public static IReadOnlyList<ConfChange> Of(ConfChangeV2 change)
    {
        IReadOnlyList<byte[]> contexts = Contexts(change);
        var changes = new ConfChange[change.Changes.Count];
        for (int i = 0; i < changes.Length; i++)
        {
            changes[i] = new ConfChange
            {
                Type = change.Changes[i].Type,
                NodeId = change.Changes[i].NodeId,
                Context = i < contexts.Count ? ByteString.CopyFrom(contexts[i]) : ByteString.Empty,
            };
        }
        return changes;
    }

    /// <summary>Returns the single changes of either kind of configuration entry.</summary>
    public static IReadOnlyList<ConfChange> Of(Entry entry) => entry.Type == EntryType.ConfChange
        ? [entry.ReadSingleChange()]
        : Of(entry.ReadChange()!);

    private static IReadOnlyList<byte[]> Contexts(ConfChangeV2 change)
    {
        try
        {
            return change.Context.IsEmpty ? [] : MemberJson.ReadContexts(change.Context.Memory);
        }
        catch (JsonException)
        {
            return [];
        }
    }
}
