using System.Globalization;
using EtcdNet.Core.Versioning;
using EtcdNet.Peer.Wire;

namespace EtcdNet.Peer.Transport;

/// <summary>The header names of requests between members, and the compatibility checks on them.</summary>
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

    /// <summary>In a response to <c>/members</c>: a hash of the public key with which the member calls.</summary>
    public const string Key = "X-Etcdnet-Key";

    /// <summary>In a response to <c>/members</c>: when the history began without keys, in Unix seconds, or 0.</summary>
    public const string BeganEmptyAt = "X-Etcdnet-Began-Empty-At";

    /// <summary><see cref="BeganEmptyAt"/> in Unix milliseconds. Release 0.5.0 omits it.</summary>
    public const string BeganEmptyAtMs = "X-Etcdnet-Began-Empty-At-Ms";

    /// <summary>The sender's history ID, or 0 if it has none yet. etcd omits it.</summary>
    public const string History = "X-Etcdnet-History";

    /// <summary>
    /// The oldest release that this release can share a cluster with, sent with every request. A receiver that runs an
    /// even older release rejects the request, so it never receives data that it does not understand. etcd sends 3.0.0.
    /// </summary>
    public const string OldestCluster = EtcdVersion.OldestPeer;

    /// <summary>The version assumed for a member that does not send the version headers.</summary>
    private const string Ancient = "2.0.0";

    public const string IncompatibleVersion = "incompatible version";
    public const string ClusterMismatch = "cluster ID mismatch";
    public const string HistoryMismatch = "history mismatch";
    public const string HistoryPending = "the members have not agreed on their history yet";
    public const string UnknownSender = "error sender not found";
    public const string WrongReceiver = "to field mismatch";

    /// <summary>Formats an ID in hexadecimal without leading zeros.</summary>
    public static string Hex(ulong id) => id.ToString("x", CultureInfo.InvariantCulture);

    public static bool TryParseId(string? text, out ulong id) =>
        ulong.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out id);

    /// <summary>Returns the reason to reject a member with these headers, or null if it is compatible.</summary>
    public static string? WhyRefused(PeerTransportOptions own, string? serverVersion, string? minClusterVersion, string? clusterId)
    {
        var server = Minor(string.IsNullOrEmpty(serverVersion) ? Ancient : serverVersion);
        var oldest = Minor(string.IsNullOrEmpty(minClusterVersion) ? Ancient : minClusterVersion);
        if (server is null || oldest is null || server < Minor(OldestCluster) || oldest > Minor(own.ServerVersion))
            return IncompatibleVersion;
        return clusterId == Hex(own.ClusterId) ? null : ClusterMismatch;
    }

    /// <summary>Returns the wire encoding for a member of the given release.</summary>
    public static WireEncoding FormFor(string? serverVersion) =>
        serverVersion is not null && Minor(serverVersion) is { } version && version < new Version(3, 6) ? WireEncoding.Etcd35 : WireEncoding.Etcd36;

    /// <summary>
    /// Parses the major and minor version and ignores the rest. Returns null if the string is invalid.
    /// </summary>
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
