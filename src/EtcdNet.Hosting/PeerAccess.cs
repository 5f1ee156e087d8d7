using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Configuration.Options;
using EtcdNet.Core;
using EtcdNet.Peer.Endpoints.Access;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.Tls;

namespace EtcdNet.Hosting;

/// <summary>
/// Restricts the peer port to the certificates of members if it trusts the clients' CA, and the client port limits what
/// the holder of such a certificate may do.
/// </summary>
internal sealed class PeerAccess(
    EtcdOptions options, Func<SslClientAuthenticationOptions> tls, RunningMember member, TimeProvider time)
    : IPeerAccess
{
    private const string KeyUsagesOid = "2.5.29.37";

    private static readonly TimeSpan s_rereadInterval = TimeSpan.FromSeconds(10);

    private readonly bool _limitsCertificates = options.ClientTls
        is { CrlFile.Length: > 0 } or { AllowedCommonNames.Count: > 0 } or { AllowedHostNames.Count: > 0 };

    private volatile Verdict? _sharesCa;

    public IReadOnlyList<Member> Members => member.LatestMembers.Members;

    public IReadOnlyList<string> ConfiguredUrls { get; } =
    [
        .. options.InitialCluster.Members.Values.SelectMany(static urls => urls).Concat(options.Join?.Urls ?? [])
            .Where(static url => url.IsTls).Select(static url => url.Text)
            .Except(options.InitialAdvertisePeerUrls.Select(static url => url.Text)),
    ];

    public PeerCertificate? Own => tls().ClientCertificateContext is { } own ? Describe(own.TargetCertificate) : null;

    /// <summary>Whether the member has applied its stored log and its own addition, and so knows the users.</summary>
    private bool IsCurrent => !member.MayLackAccessChange
        && member.Machine.Members.Find(member.Status.Current.MemberId) is not null;

    // Read in this order, because each state leads to the next.
    public bool IsRestricted =>
        (_limitsCertificates || !IsCurrent || member.AwaitsRoot || member.Machine.Auth.View.Enabled) && SharesCa();

    public PeerCertificate Describe(X509Certificate2 certificate)
    {
        string name = CertificateNames.CommonName(certificate);
        string key = Convert.ToHexStringLower(SHA256.HashData(certificate.GetPublicKey()));
        return new PeerCertificate(key, name, host => CertificateNames.Covers(certificate, host))
        {
            IsLimitedUser = member.Machine.Auth.View.UserOf(name) is { IsRoot: false },
            Kind = certificate.Subject.Replace($"CN={name}", "", StringComparison.Ordinal)
                + Convert.ToHexString(certificate.Extensions[KeyUsagesOid]?.RawData ?? []),
        };
    }

    /// <summary>The CA files can change while the member runs.</summary>
    private bool SharesCa()
    {
        if (_sharesCa is not { } verdict || time.GetElapsedTime(verdict.Timestamp) >= s_rereadInterval)
            _sharesCa = verdict = new(SharedTrust.Exists(options), time.GetTimestamp());
        return verdict.IsShared;
    }

    private sealed record Verdict(bool IsShared, long Timestamp);
}
