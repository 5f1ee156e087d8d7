using EtcdNet.Core.Consensus.Entries;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Wire;
using EtcdNet.Raft;
using Google.Protobuf;

namespace EtcdNet.Operations.Migration;

/// <summary>Identifies the log entries that affect cluster membership, without fully parsing other entries.</summary>
internal static class MembershipEntryScanner
{
    /// <summary>
    /// Returns whether an entry changes the configuration, a member's name or URLs, or the cluster version.
    /// </summary>
    public static bool Contains(EntryType type, ReadOnlySpan<byte> data)
    {
        if (type != EntryType.Normal || V2Entry.IsV2(data))
            return true;
        var request = new FieldReader(data);
        while (request.TryReadTag(out uint tag))
        {
            if (WireFormat.GetTagFieldNumber(tag) is InternalRaftRequest.V2FieldNumber or InternalRaftRequest.ClusterVersionSetFieldNumber or InternalRaftRequest.ClusterMemberAttrSetFieldNumber)
                return true;
            if (!request.TrySkip(tag))
                break;
        }
        return false;
    }
}
