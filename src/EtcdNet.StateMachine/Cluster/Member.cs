using System.Buffers.Binary;
using System.Text;

namespace EtcdNet.StateMachine.Cluster;

/// <summary>A member of the cluster.</summary>
public sealed record Member
{
    public ulong Id { get; init; }

    /// <summary>The member's name; empty until the member has started.</summary>
    public string Name { get; init; } = "";

    /// <summary>The URLs that other members connect to.</summary>
    public IReadOnlyList<string> PeerUrls { get; init; } = [];

    /// <summary>The URLs that clients connect to; empty until the member has started.</summary>
    public IReadOnlyList<string> ClientUrls { get; init; } = [];

    /// <summary>True if the member replicates the log but does not vote.</summary>
    public bool IsLearner { get; init; }
}

/// <summary>Computes member and cluster IDs as etcd does, so that etcd and EtcdNet members agree on them.</summary>
public static class MemberIds
{
    /// <summary>
    /// Returns a member ID: the first 8 bytes of the SHA-1 of the sorted peer URLs and the cluster token. For a member
    /// added at runtime, the token is empty and the Unix time in seconds is appended in decimal.
    /// </summary>
    public static ulong OfMember(IEnumerable<string> peerUrls, string token, long? unixSeconds = null)
    {
        string text = string.Concat(peerUrls.Order(StringComparer.Ordinal)) + token + unixSeconds;
        return IdHash.First8(Encoding.UTF8.GetBytes(text));
    }

    /// <summary>
    /// Returns a cluster ID: the first 8 bytes of the SHA-1 of the initial members' IDs in ascending order.
    /// </summary>
    public static ulong OfCluster(IEnumerable<ulong> memberIds)
    {
        ulong[] ids = [.. memberIds.Order()];
        byte[] bytes = new byte[8 * ids.Length];
        for (int i = 0; i < ids.Length; i++)
            BinaryPrimitives.WriteUInt64BigEndian(bytes.AsSpan(8 * i), ids[i]);
        return IdHash.First8(bytes);
    }
}
