using System.Security.Cryptography;
using EtcdNet.Configuration;

namespace EtcdNet.Cli.Setup;

/// <summary>A new cluster. Without an installation directory, its files have the paths of the Debian package.</summary>
internal sealed record ClusterPlan(
    IReadOnlyList<MemberAddress> Members, int ClientPort, int PeerPort, string? InstallDirectory)
{
    /// <summary>The value of max-learners: three replicas, and the learner that replaces a voter.</summary>
    public const int MaxLearners = 4;

    /// <summary>The names of the arbiters.</summary>
    public IReadOnlyList<string> Arbiters { get; init; } = [];

    /// <summary>The URLs that clients use, which omit the arbiters.</summary>
    public string[] Endpoints => [.. Members.Where(member => !Arbiters.Contains(member.Name)).Select(ClientUrl)];

    /// <summary>Distinguishes the cluster and its CAs from others with the same members.</summary>
    public string Token { get; } = RandomNumberGenerator.GetHexString(12, lowercase: true);

    /// <summary>Returns the path of a file on the member's host.</summary>
    public string PathOf(MemberAddress member, string file, string? inPackage = null) =>
        InstallDirectory is null ? inPackage ?? $"/etc/etcdnet/{file}" : $"{InstallDirectory}/{member.Name}/{file}";

    /// <summary>Returns the member's configuration file.</summary>
    public string ConfigurationOf(MemberAddress member)
    {
        string Quoted(string file, string? inPackage = null) => JsonText.Quote(PathOf(member, file, inPackage));
        string role = Arbiters.Contains(member.Name) ? "\netcdnet-role: arbiter" : "";
        // The package's own single member already has data in /var/lib/etcdnet, which must be neither used nor deleted.
        return $"""
            name: "{member.Name}"{role}
            data-dir: {Quoted("data", $"/var/lib/etcdnet/{member.Name}.etcdnet")}

            listen-client-urls: https://{member.ListenHost}:{ClientPort}
            advertise-client-urls: {ClientUrl(member)}
            listen-peer-urls: https://{member.ListenHost}:{PeerPort}
            initial-advertise-peer-urls: {PeerUrl(member)}
            etcdnet-join: {string.Join(',', Members.Select(PeerUrl))}
            # Only a restore reads this list, unless you remove etcdnet-join.
            initial-cluster: {string.Join(',', Members.Select(other => $"{other.Name}={PeerUrl(other)}"))}
            initial-cluster-token: "{Token}"
            initial-cluster-state: new
            max-learners: {MaxLearners}

            client-transport-security:
              cert-file: {Quoted("server.crt")}
              key-file: {Quoted("server.key")}
              trusted-ca-file: {Quoted("ca.crt")}
              etcdnet-crl-file: {Quoted("ca.crl")}
              client-cert-auth: true
            peer-transport-security:
              cert-file: {Quoted("peer.crt")}
              key-file: {Quoted("peer.key")}
              trusted-ca-file: {Quoted("peer-ca.crt")}
              etcdnet-crl-file: {Quoted("peer-ca.crl")}
              client-cert-auth: true

            auto-compaction-mode: periodic
            auto-compaction-retention: 1h

            # Who changed which key, without values. The files are rotated.
            etcdnet-audit-log: {Quoted("audit.log", "/var/log/etcdnet/audit.log")}
            etcdnet-audit-exclude: /registry/leases/,/registry/masterleases/,/registry/events/

            # These backups survive the loss of this host only if the directory is on other storage.
            backup-dir: {Quoted("backups", "/var/backups/etcdnet")}
            backup-interval: 6h
            backup-retention: 48h
            backup-compression: gzip
            backup-log: true
            """;
    }

    private string ClientUrl(MemberAddress member) => $"https://{member.UrlHost}:{ClientPort}";

    private string PeerUrl(MemberAddress member) => $"https://{member.UrlHost}:{PeerPort}";
}
