using System.Security.Cryptography.X509Certificates;
using EtcdNet.Core;
using EtcdNet.Operations.Joining;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.StateMachine.Auth;
using EtcdNet.Tls;

namespace EtcdNet.Hosting.Joining;

/// <summary>Keeps clients from joining where no token is needed and the peer port accepts their certificates.</summary>
internal static class JoinAuthorization
{
    /// <summary>Returns why a candidate must not join, or null. The leader's state must be current.</summary>
    public static JoinStep.Wait? Check(
        JoinSession session, RunningMember leader, JoinCard candidate, X509Certificate2? certificate)
    {
        // Read in this order, because the root user's creation ends by enabling authentication.
        bool awaitsRoot = leader.AwaitsRoot;
        AuthView auth = leader.Machine.Auth.View;
        // Without authentication, every client may read all keys and add members.
        if (session.Settings.TokenFile.Length > 0 || !(auth.Enabled || awaitsRoot)
            || !SharedTrust.Exists(session.Options))
            return null;
        string name = CertificateNames.CommonName(certificate!);
        if (session.OwnCertificate is { } own && (own.RawDataMemory.Span.SequenceEqual(certificate!.RawDataMemory.Span)
            || (name.Length > 0 && name == CertificateNames.CommonName(own))))
            return null;
        if (auth.UserOf(name) is { } user)
            return user.IsRoot ? null : Rejected($"this member's certificate is that of the limited user \"{name}\"");
        IEnumerable<string> known = session.Settings.Urls.Select(static url => url.Text)
            .Concat(leader.Machine.Members.Members.SelectMany(static member => member.PeerUrls));
        // The leader also verifies that the candidate responds at each of its URLs.
        return candidate.PeerUrls.All(known.Contains)
            ? null
            : Rejected("the leader's --etcdnet-join does not list this member; a changed list needs a restart");
    }

    private static JoinStep.Wait Rejected(string reason) => new(
        "configuration",
        $"clients and peers have the same CA, and {reason}; give all members --etcdnet-join-token-file, or name them "
        + "in --peer-cert-allowed-cn or --peer-cert-allowed-hostname");
}
