namespace EtcdNet.Protocol.Raftpb;

public sealed partial class ConfChangeSingle
{
    /// <summary>Creates a change to one member. A change to member 0 has no effect.</summary>
    public ConfChangeSingle(ConfChangeType type, ulong nodeId) => (Type, NodeId) = (type, nodeId);
}
