using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.Operations.Diagnostics;

/// <summary>Checks certificate expiry and who may access the cluster.</summary>
internal static class SecurityChecks
{
    // The same limits as in the Prometheus rules.
    private const double WarningSeconds = 30 * 86400;
    private const double ErrorSeconds = 3 * 86400;

    public static List<DoctorFinding> Certificates(ClusterReport report)
    {
        List<DoctorFinding> findings = [];
        double first = double.PositiveInfinity;
        foreach (MemberReport member in report.Members)
        {
            List<MetricValue> loaded = member.Metrics?.All(MetricNames.CertificateExpiry) ?? [];
            // Files that were issued together share a sentence.
            foreach (var same in loaded.GroupBy(entry => (Subject: entry.Label("subject"), Kind: entry.Label("kind"),
                When: Wording.Expiry(Remaining(entry.Value)), HasSuccessor: HasSuccessor(entry, loaded))))
            {
                string file = $"\"{same.Key.Subject}\" in "
                    + string.Join(" and ", same.Select(static entry => "--" + entry.Label("flag")).Distinct());
                double notAfter = same.Min(static entry => entry.Value);
                if (same.Key.Kind != "crl")
                    Measure(member, file, notAfter, same.Key.HasSuccessor);
                else if (Remaining(notAfter) <= 0)
                    findings.Add(ExpiredCrl(member, file, report));
            }
            if (member.PeerCertificate is { } peer)
                Measure(member, $"\"{peer.Name}\" of the peer port", peer.NotAfter.ToUnixTimeSeconds(), false);
            foreach (CertificateExpiry presented in member.Certificates)
            {
                double notAfter = presented.NotAfter.ToUnixTimeSeconds();
                if (!loaded.Exists(entry => Math.Abs(entry.Value - notAfter) < 1))
                    Measure(member, $"\"{presented.Name}\"", notAfter, hasSuccessor: false);
            }
        }
        if (report.ClientCertificate is { } own)
            Measure(null, $"\"{own.Name}\" in --cert", own.NotAfter.ToUnixTimeSeconds(), hasSuccessor: false);
        findings.AddRange(ClientCertificateCheck.Expiring(report));
        if (findings.Count > 0)
            return findings;
        return [double.IsFinite(first)
            ? Finding.Pass($"The first certificate expires in {Wording.Duration(first)}.",
                report.Members.Where(static member => NeedsPeerCertificate(member) && member.PeerCertificate is null))
            : Finding.Missing(report, "a certificate")];

        double Remaining(double notAfter) => notAfter - report.Time.ToUnixTimeSeconds();

        // During a rotation, a CA file also has the successor of the CA that expires.
        bool HasSuccessor(MetricValue entry, List<MetricValue> loaded) => entry.Label("kind") == "ca"
            && loaded.Exists(other => other.Label("kind") == "ca" && other.Label("flag") == entry.Label("flag")
                && Remaining(other.Value) >= WarningSeconds);

        void Measure(MemberReport? member, string name, double notAfter, bool hasSuccessor)
        {
            double left = Remaining(notAfter);
            first = Math.Min(first, left);
            if (left >= WarningSeconds)
                return;
            string when = Wording.Expiry(left);
            findings.Add(Finding.Problem("certificate-expires",
                left < ErrorSeconds && !hasSuccessor ? Finding.Error : Finding.Warning,
                $"{(member is null ? "Your own" : $"On {member.Name()}, the")} certificate {name} {when}.",
                "New TLS connections that depend on an expired certificate fail.",
                (member is null
                    ? "Renew the file, then check again."
                    : "Replace the file on the member's host; only etcd's CA files need a restart. Then check again.")
                + " If the init command created it, see 'etcdnet cert renew --help'.",
                ShellCommand.Etcdnet(report, "doctor --skip-hash")));
        }
    }

    private static DoctorFinding ExpiredCrl(MemberReport member, string name, ClusterReport report) =>
        Finding.Problem("crl-expired", Finding.Warning, $"On {member.Name()}, the CRL of {name} has expired.",
            "The CRL stays in force, but lacks any later revocations.",
            "Replace the file on the member's host, then check again.",
            ShellCommand.Etcdnet(report, "doctor --skip-hash"));

    /// <summary>Whether a member uses peer TLS, but does not report its certificates.</summary>
    public static bool NeedsPeerCertificate(MemberReport member) =>
        member.Member.PeerURLs.Any(static url => url.StartsWith("https:", StringComparison.Ordinal))
        && member.Metrics?.All(MetricNames.CertificateExpiry) is not { Count: > 0 };

    public static List<DoctorFinding> OpenAccess(ClusterReport report)
    {
        List<DoctorFinding> findings = V3Access(report);
        MemberReport[] open = [.. report.Members.Where(static member => member.IsV2Open == true)];
        if (open.Length > 0)
        {
            findings.RemoveAll(static finding => finding.Problem.Length == 0);
            findings.Add(Finding.Problem("v2-open", Finding.Warning,
                $"The v2 API needs no credentials on {Wording.Names(open)}.",
                "v3 authentication does not protect v2 keys, and the v2 role guest may read and write all of them.",
                "If no client needs the v2 API, restart the members without --enable-v2. Otherwise enable v2 "
                + "authentication and restrict the role guest, as docs/reference/http-api.md describes. The command "
                + "shows what anyone can read.", ShellCommand.Curl(report, open[0], "/v2/keys")));
        }
        else if (findings is [{ Severity: Finding.Ok } passed]
            && Wording.Names(report.Members.Where(static member => member.IsV2Open is null)) is { Length: > 0 } names)
        {
            return [Finding.Skip($"{passed.Measured} Access to the v2 API was not checked on {names}.")];
        }
        return findings;
    }

    private static List<DoctorFinding> V3Access(ClusterReport report)
    {
        MemberReport[] responding = [.. report.Members.Where(MemberFacts.Responds)];
        if (responding.Length == 0)
            return [Finding.Skip("No member responds.")];
        if (report.IsAuthEnabled == true)
        {
            MemberReport[] plain = [.. report.Members.Where(static m => m.Member.ClientURLs.Any(IsRemotePlaintext))];
            (string where, string command) =
                LocalAdvice.Change(report, ("cert-file", "server.crt"), ("key-file", "server.key"));
            return [plain.Length == 0
                ? Finding.Pass("Authentication is enabled.")
                : Finding.Problem("plaintext", Finding.Warning,
                    $"Authentication is enabled, but these members serve clients without TLS: {Wording.Names(plain)}.",
                    "Passwords, tokens and data can be read on the network.",
                    "Restart each member with a certificate, and with https in --listen-client-urls and "
                    + $"--advertise-client-urls. {where}", command)];
        }
        if (responding.All(static member => member.RequiresClientCertificate == true))
            return [Finding.Pass("The members require client certificates.")];
        MemberReport[] open = [.. responding.Where(static member => member.RequiresClientCertificate == false)];
        if (report.IsAuthEnabled is null)
            return [Finding.Skip("It is unknown whether authentication is enabled.")];
        string certificates = open.Length > 0 ? $", and no client certificate is needed on {Wording.Names(open)}" : "";
        return [Finding.Problem("no-authentication", Finding.Warning, $"Authentication is disabled{certificates}.",
            "Any process that can reach a client port can read and delete all keys.",
            "Set --client-cert-auth on all members, or enable authentication. Create users for your applications "
            + "first, because clients without credentials are then rejected.",
            $"{ShellCommand.Etcdnet(report, "user add root")} && "
            + $"{ShellCommand.Etcdnet(report, "user grant-role root root")} && "
            + ShellCommand.Etcdnet(report, "auth enable"))];
    }

    private static bool IsRemotePlaintext(string url) =>
        Uri.TryCreate(url, UriKind.Absolute, out Uri? address) && address is { Scheme: "http", IsLoopback: false };
}
