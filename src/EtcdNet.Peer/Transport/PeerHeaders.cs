using System.Globalization;
using EtcdNet.Peer.Wire;
using EtcdNet.Server;

namespace EtcdNet.Peer.Transport;

/// <summary>Header names of requests between members, and the checks on them (surface section 5.2).</summary>
internal static class PeerHeaders
{
    public const string ClusterId = "X-Etcd-Cluster-ID";
    public const string From = "X-Server-From";
    public const string ServerVersion = "X-Server-Version";
    public const string MinClusterVersion = "X-Min-Cluster-Version";
    public const string To = "X-Raft-To";
    public const string PeerUrls = "X-PeerURLs";

    // EtcdNet's own headers, which etcd ignores. See PendingRequests.
    public const string Nonce = "X-Etcdnet-Nonce";
    public const string User = "X-Etcdnet-User";
    public const string RequestDigest = "X-Etcdnet-Request-Digest";

    /// <summary>
    /// The oldest release that this one talks to. Members below it read it in each request and keep away on their own account, so that
    /// nothing of what they do not know reaches them from here. (etcd says 3.0.0.)
    /// </summary>
    public const string OldestCluster = EtcdVersion.OldestPeer;

    /// <summary>What a member from before these headers is taken for.</summary>
    private const string Ancient = "2.0.0";

    public const string IncompatibleVersion = "incompatible version";
    public const string ClusterMismatch = "cluster ID mismatch";
    public const string UnknownSender = "error sender not found";
    public const string WrongReceiver = "to field mismatch";

    /// <summary>Ids are hex without leading zeros.</summary>
    public static string Hex(ulong id) => id.ToString("x", CultureInfo.InvariantCulture);

    public static bool TryParseId(string? text, out ulong id) =>
        ulong.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out id);

    /// <summary>Why a member with these headers cannot be talked to; null when it can.</summary>
    public static string? WhyRefused(PeerTransportOptions own, string? serverVersion, string? minClusterVersion, string? clusterId)
    {
        var server = Minor(string.IsNullOrEmpty(serverVersion) ? Ancient : serverVersion);
        var oldest = Minor(string.IsNullOrEmpty(minClusterVersion) ? Ancient : minClusterVersion);
        if (server is null || oldest is null || server < Minor(OldestCluster) || oldest > Minor(own.ServerVersion))
            return IncompatibleVersion;
        return clusterId == Hex(own.ClusterId) ? null : ClusterMismatch;
    }

    /// <summary>How to write for a member of that release.</summary>
    public static WireForm FormFor(string? serverVersion) =>
        serverVersion is not null && Minor(serverVersion) is { } version && version < new Version(3, 6) ? WireForm.Etcd35 : WireForm.Etcd36;

    /// <summary>Major and minor; what follows does not decide. Null when it is no version.</summary>
    private static Version? Minor(string text)
    {
        var parts = text.Split('.', 3);
        return parts.Length >= 2
            && ushort.TryParse(parts[0], NumberStyles.None, CultureInfo.InvariantCulture, out var major)
            && ushort.TryParse(parts[1], NumberStyles.None, CultureInfo.InvariantCulture, out var minor)
            ? new Version(major, minor)
            : null;
    }
}
