using System.Security.Cryptography.X509Certificates;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Runtime;

namespace EtcdNet.Operations.Diagnostics;

/// <summary>What was measured in a cluster. The status table and the doctor's findings are computed from it.</summary>
/// <param name="Time">When the measurements were taken.</param>
/// <param name="ClusterId">The ID of the cluster.</param>
/// <param name="Members">All members, including those that did not respond.</param>
/// <param name="Names">The names of the settings in advice.</param>
internal sealed record ClusterReport(
    DateTimeOffset Time, ulong ClusterId, IReadOnlyList<MemberReport> Members, ISettingNames Names)
{
    /// <summary>The active alarms.</summary>
    public IReadOnlyList<AlarmMember> Alarms { get; init; } = [];

    /// <summary>Whether authentication is enabled; null if that is unknown.</summary>
    public bool? IsAuthEnabled { get; init; }

    /// <summary>The oldest revision that has not been compacted; null if it is unknown.</summary>
    public long? CompactRevision { get; init; }

    /// <summary>Whether a linearizable read succeeded on any member; null if none was attempted.</summary>
    public bool? HasQuorum { get; init; }

    /// <summary>Why the member list is unknown, in which case <see cref="Members"/> has only the endpoints.</summary>
    public string? MemberListError { get; init; }

    /// <summary>Describes each given endpoint that could not be matched with a member.</summary>
    public IReadOnlyList<string> UnusedEndpoints { get; init; } = [];

    /// <summary>Describes each of the <see cref="UnusedEndpoints"/> at which no member identified itself.</summary>
    public IReadOnlyList<string> SilentEndpoints { get; init; } = [];

    /// <summary>Whether a member took the measurements for its console, instead of a client.</summary>
    public bool IsFromPeerPorts { get; init; }

    /// <summary>The fraction of the stored bytes that a compaction would remove; null if not measured.</summary>
    public double? HistoryShare { get; init; }

    /// <summary>The certificate that the observer itself presents.</summary>
    public CertificateExpiry? ClientCertificate { get; init; }

    /// <summary>
    /// Endpoints that responded but are not in <see cref="Members"/>: those of other clusters, unlisted members, and
    /// further URLs with the ID of a member.
    /// </summary>
    public IReadOnlyList<MemberReport> OtherResponders { get; init; } = [];

    /// <summary>Endpoints that wait to join a cluster, and are not in <see cref="Members"/>.</summary>
    public IReadOnlyList<MemberReport> Joiners { get; init; } = [];

    /// <summary>All servers that wait to join a cluster.</summary>
    public IReadOnlyList<MemberReport> Waiting => [.. Members.Where(static member => member.IsWaiting), .. Joiners];

    /// <summary>Why hashes are missing.</summary>
    public string? HashError { get; init; }

    /// <summary>The TLS and user flags that suggested commands need, one word per item.</summary>
    public IReadOnlyList<string> ConnectionFlags { get; init; } = [];

    /// <summary>The connection flags that ETCDCTL_* variables set. Other programs do not read those.</summary>
    public IReadOnlyList<string> FlagsInVariables { get; init; } = [];

    /// <summary>Whether ETCDCTL_ENDPOINTS is set, in which case etcdctl rejects --endpoints.</summary>
    public bool HasEndpointsVariable { get; init; }
}

/// <summary>What was measured on one member. A property is null if the measurement was not possible.</summary>
/// <param name="Member">The member's entry in the member list.</param>
internal sealed record MemberReport(Member Member)
{
    /// <summary>The member's status.</summary>
    public StatusResponse? Status { get; init; }

    /// <summary>Whether the member responded at all, even if it did not provide its status.</summary>
    public bool IsReachable { get; init; }

    /// <summary>Why <see cref="Status"/> is missing.</summary>
    public string? Error { get; init; }

    /// <summary>Whether a server at the member's URL waits to join. <see cref="Error"/> has the reason.</summary>
    public bool IsWaiting { get; init; }

    /// <summary>The EtcdNet version; null for etcd.</summary>
    public string? EtcdNetVersion { get; init; }

    /// <summary>The etcd version from <c>/version</c>, for a member whose status is unknown.</summary>
    public string? EtcdVersion { get; init; }

    /// <summary>The member's metrics.</summary>
    public MetricSet? Metrics { get; init; }

    /// <summary>The member's clock minus the observer's clock.</summary>
    public ClockOffset? Clock { get; init; }

    /// <summary>The certificates that the member presented in a TLS handshake. Its metrics may name more.</summary>
    public IReadOnlyList<CertificateExpiry> Certificates { get; init; } = [];

    /// <summary>The certificate at the peer URL, which is read only if the metrics list no certificates.</summary>
    public CertificateExpiry? PeerCertificate { get; init; }

    /// <summary>Whether a linearizable read on this member completed in time.</summary>
    public bool? CanRead { get; init; }

    /// <summary>Why an attempted read does not show whether the member <see cref="CanRead"/>.</summary>
    public string? ReadError { get; init; }

    /// <summary>Whether a server with another member or cluster ID responds at this member's URL.</summary>
    public bool IsDisplaced { get; init; }

    /// <summary>Whether a client without credentials can read v2 keys.</summary>
    public bool? IsV2Open { get; init; } = false;

    /// <summary>The hash of the store, at the same revision for all members.</summary>
    public HashKVResponse? Hash { get; init; }

    /// <summary>Whether the member requires client certificates.</summary>
    public bool? RequiresClientCertificate { get; init; }

    /// <summary>The URL at which the member responded, which may differ from its advertised URLs.</summary>
    public string? Endpoint { get; init; }

    /// <summary>The member list that this member provided.</summary>
    public MemberListResponse? MemberList { get; init; }

    /// <summary>The member's report of its settings and files.</summary>
    public SettingsResponse? Settings { get; init; }

    /// <summary>Why a member that was asked for its <see cref="Settings"/> did not provide them.</summary>
    public string? SettingsError { get; init; }

    /// <summary>The second measurement, which is made only if the first ones differ between members.</summary>
    public Recheck? Recheck { get; init; }
}

/// <summary>A measurement of a member that began after the first measurements of all members had ended.</summary>
/// <param name="ReadRevision">The revision that a linearizable read returned; null if none succeeded.</param>
/// <param name="Again">What the member reported after that read.</param>
internal sealed record Recheck(long? ReadRevision, MemberReport Again);

/// <summary>A measured clock offset. The true value is within <paramref name="Uncertainty"/> of it.</summary>
internal readonly record struct ClockOffset(TimeSpan Value, TimeSpan Uncertainty);

/// <summary>The subject or file name of a certificate, and when it expires.</summary>
internal sealed record CertificateExpiry(string Name, DateTimeOffset NotAfter)
{
    /// <summary>Whether the certificate had expired when it was read.</summary>
    public bool IsExpired { get; init; }

    public static CertificateExpiry Of(X509Certificate2 certificate) =>
        new(certificate.Subject, certificate.NotAfter.ToUniversalTime())
        {
            IsExpired = certificate.NotAfter.ToUniversalTime() < WallClock.Now().UtcDateTime,
        };
}
