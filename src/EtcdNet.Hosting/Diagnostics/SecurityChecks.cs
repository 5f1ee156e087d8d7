using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.Hosting.Diagnostics;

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
            foreach (MetricValue entry in loaded)
            {
                string file = $"\"{entry.Label("subject")}\" in --{entry.Label("flag")}";
                if (entry.Label("kind") == "crl")
                {
                    if (Remaining(entry.Value) <= 0)
                        findings.Add(ExpiredCrl(member, file));
                    continue;
                }
                // During a rotation, a CA file also has the successor of the CA that expires.
                bool hasSuccessor = entry.Label("kind") == "ca" && loaded.Exists(other => other.Label("kind") == "ca"
                    && other.Label("flag") == entry.Label("flag") && Remaining(other.Value) >= WarningSeconds);
                Measure(member, file, entry.Value, hasSuccessor);
            }
            foreach (CertificateExpiry presented in member.Certificates)
            {
                double notAfter = presented.NotAfter.ToUnixTimeSeconds();
                if (!loaded.Exists(entry => Math.Abs(entry.Value - notAfter) < 1))
                    Measure(member, $"\"{presented.Name}\"", notAfter, hasSuccessor: false);
            }
        }
        if (findings.Count > 0)
            return findings;
        return [double.IsFinite(first)
            ? Finding.Pass($"The first certificate expires in {Wording.Duration(first)}.")
            : Finding.Missing(report, "a certificate")];

        double Remaining(double notAfter) => notAfter - report.Time.ToUnixTimeSeconds();

        void Measure(MemberReport member, string name, double notAfter, bool hasSuccessor)
        {
            double left = Remaining(notAfter);
            first = Math.Min(first, left);
            if (left >= WarningSeconds)
                return;
            string when = left > 0 ? $"expires in {Wording.Duration(left)}" : $"expired {Wording.Duration(-left)} ago";
            findings.Add(Finding.Problem(left < ErrorSeconds && !hasSuccessor ? Finding.Error : Finding.Warning,
                $"On {member.Name()}, the certificate {name} {when}.",
                "New TLS connections that depend on an expired certificate fail.",
                "Replace the file on the member's host; only etcd's CA files need a restart. Then check again.",
                ShellCommand.Etcdnet(report, "doctor --skip-hash")));
        }

        DoctorFinding ExpiredCrl(MemberReport member, string name) => Finding.Problem(Finding.Warning,
            $"On {member.Name()}, the CRL of {name} has expired.",
            "The CRL stays in force, but lacks any later revocations.",
            "Replace the file on the member's host, then check again.",
            ShellCommand.Etcdnet(report, "doctor --skip-hash"));
    }

    public static List<DoctorFinding> OpenAccess(ClusterReport report)
    {
        MemberReport[] responding = [.. report.Members.Where(MemberFacts.Responds)];
        if (responding.Length == 0)
            return [Finding.Skip("No member responds.")];
        if (report.IsAuthEnabled == true)
        {
            MemberReport[] plain = [.. report.Members.Where(static m => m.Member.ClientURLs.Any(IsRemotePlaintext))];
            return [plain.Length == 0
                ? Finding.Pass("Authentication is enabled.")
                : Finding.Problem(Finding.Warning,
                    $"Authentication is enabled, but these members serve clients without TLS: {Wording.Names(plain)}.",
                    "Passwords, tokens and data can be read on the network.",
                    "Restart each member with a certificate, and with https in --listen-client-urls and "
                    + "--advertise-client-urls.", "export ETCD_CERT_FILE=server.crt ETCD_KEY_FILE=server.key")];
        }
        if (responding.All(static member => member.RequiresClientCertificate == true))
            return [Finding.Pass("The members require client certificates.")];
        MemberReport[] open = [.. responding.Where(static member => member.RequiresClientCertificate == false)];
        if (report.IsAuthEnabled is null)
            return [Finding.Skip("It is unknown whether authentication is enabled.")];
        string certificates = open.Length > 0 ? $", and no client certificate is needed on {Wording.Names(open)}" : "";
        return [Finding.Problem(Finding.Warning, $"Authentication is disabled{certificates}.",
            "Any process that can reach a client port can read and delete all keys.",
            "Set --client-cert-auth on all members, or enable authentication. Create users for your applications "
            + "first, because clients without credentials are then rejected.",
            $"{ShellCommand.Etcdctl(report, "user add root")} && "
            + $"{ShellCommand.Etcdctl(report, "user grant-role root root")} && "
            + ShellCommand.Etcdctl(report, "auth enable"))];
    }

    private static bool IsRemotePlaintext(string url) =>
        Uri.TryCreate(url, UriKind.Absolute, out Uri? address) && address is { Scheme: "http", IsLoopback: false };
}
