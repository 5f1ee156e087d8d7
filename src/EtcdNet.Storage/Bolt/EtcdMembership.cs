using EtcdNet.StateMachine.Cluster;

namespace EtcdNet.Storage.Bolt;

/// <summary>The membership of an etcd cluster.</summary>
/// <param name="Members">The current members.</param>
/// <param name="Removed">The IDs of removed members.</param>
/// <param name="ClusterVersion">The cluster version. It is empty until the members have agreed on one.</param>
public sealed record EtcdMembership(IReadOnlyList<Member> Members, IReadOnlyList<ulong> Removed, string ClusterVersion);
