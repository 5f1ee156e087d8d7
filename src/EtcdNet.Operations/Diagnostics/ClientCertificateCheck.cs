using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.Operations.Diagnostics;

/// <summary>Reports the certificates of clients that expire soon, as the members have seen and rated them.</summary>
internal static class ClientCertificateCheck
{
    /// <summary>Returns a finding for each certificate except the observer's own; possibly none.</summary>
    public static IEnumerable<DoctorFinding> Expiring(ClusterReport report) => report.Members.SelectMany(Seen)
        .Where(seen => seen.Expires != report.ClientCertificate?.NotAfter.ToUnixTimeSeconds()
            || (seen.Subject != report.ClientCertificate.Name && seen.Address.Length > 0))
        .GroupBy(static seen => (seen.Subject, seen.Expires))
        .Select(same => Describe([.. same], report));

    // Only the root role may read the names. The metric still shows that there is a problem.
    private static IEnumerable<ClientCertificate> Seen(MemberReport member) => member.Settings?.ClientCertificates
        ?? (member.Metrics?.All(MetricNames.ClientCertificateExpiry) ?? [])
            .Where(static sample => sample.Label("state") != "valid")
            .Select(static sample =>
                new ClientCertificate { Expires = (long)sample.Value, State = sample.Label("state") });

    private static DoctorFinding Describe(ClientCertificate[] sightings, ClusterReport report)
    {
        string addresses = string.Join(", ", sightings.Select(static seen => seen.Address).Distinct());
        string name = addresses.Length > 0
            ? $"The client certificate \"{sightings[0].Subject}\", used from {addresses},"
            : "A client certificate, whose name only the root role can read,";
        string severity = Has("rejected") || Has("imminent") ? Finding.Error
            : Has("expiring") ? Finding.Warning : Finding.Info;
        return Finding.Problem("client-certificate-expires", severity,
            $"{name} {Wording.Expiry(sightings[0].Expires - report.Time.ToUnixTimeSeconds())}"
            + (Has("rejected") ? " and is rejected." : "."),
            "A client cannot open a connection with an expired certificate.",
            (severity == Finding.Info ? "Unless it is renewed automatically, renew it" : "Renew it")
            + ", and let the client reconnect. Then check again. If the init command created it, see 'etcdnet cert "
            + "renew --help'.", SettingsChecks.CheckAgain(report));

        bool Has(string state) => sightings.Any(seen => seen.State == state);
    }
}
