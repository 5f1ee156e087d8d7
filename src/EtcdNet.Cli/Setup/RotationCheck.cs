using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Cli.Client;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Tls;

namespace EtcdNet.Cli.Setup;

/// <summary>
/// Checks that the running members have the files of a stage. A member's metrics list the certificates that it has
/// loaded for both ports, so the check needs neither the peer port nor a user.
/// </summary>
internal sealed class RotationCheck(ClusterFolder folder, RotationStage stage)
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(30);

    // A member's metrics show its previous files during a reload, and for a second after it found one unreadable.
    private static readonly TimeSpan s_reloadTime = TimeSpan.FromSeconds(1.5);

    /// <summary>Describes each member that lacks a file or cannot be checked, except for the skipped ones.</summary>
    public async Task<List<string>> FindProblemsAsync(IReadOnlyList<string> skipped)
    {
        if (await CheckAllAsync(skipped).ConfigureAwait(false) is [])
            return [];
        await Task.Delay(s_reloadTime).ConfigureAwait(false);
        return await CheckAllAsync(skipped).ConfigureAwait(false);
    }

    private async Task<List<string>> CheckAllAsync(IReadOnlyList<string> skipped)
    {
        // A port that restricts common names most likely allows the administrator's.
        using X509Certificate2 certificate = folder.ClientCa.IssueTemporary("root");
        var identity = SslStreamCertificateContext.Create(certificate, null, offline: true);
        string[] names = [.. folder.ActiveMembers.Except(skipped)];
        var results = await Task.WhenAll(names.Select(name => CheckAsync(name, identity))).ConfigureAwait(false);
        List<string> problems = [.. results.Select(static result => result.Problem).OfType<string>()];
        if (problems.Count > 0)
            return problems;
        if (names.Length + skipped.Count == 0)
            return ["no member folders were found"];
        string[] unknown =
            [.. Labels(MetricNames.ActivePeers, "Remote").Except(Labels(MetricNames.ServerId, "server_id"))];
        return unknown.Length > skipped.Count
            ? [$"the members with the IDs {string.Join(", ", unknown)} are running, but have no folder or are revoked; "
                + "if a folder is missing, copy it from the member's host and repeat 'etcdnet cert rotate trust'"]
            : [];

        IEnumerable<string> Labels(string metric, string label) => results
            .SelectMany(result => result.Metrics!.All(metric))
            .Where(static sample => sample.Value > 0).Select(sample => sample.Label(label));
    }

    private async Task<(MetricSet? Metrics, string? Problem)> CheckAsync(
        string name, SslStreamCertificateContext identity)
    {
        if (folder.ConfigurationOf(name)?.ClientUrl is not { } url)
            return (null, $"{name} has no {MemberConfiguration.FileName} with its address in its folder");
        bool? isGenuine = null;
        var tls = new SslClientAuthenticationOptions
        {
            ClientCertificateContext = identity,
            AllowTlsResume = false,
            CertificateChainPolicy = OfflineChainPolicy.Create(),
            // Dates are ignored, because an expired CA must be replaceable.
            RemoteCertificateValidationCallback = (_, shown, _, _) =>
            {
                isGenuine = shown is X509Certificate2 leaf
                    && CertificateNames.CommonName(leaf) == name && folder.ClientCa.HasSigned(leaf);
                return isGenuine.Value;
            },
        };
        var probe = new HttpProbe();
        using var limit = new CancellationTokenSource(s_timeout);
        await probe.ReadAsync(url, tls, s_timeout, limit.Token).ConfigureAwait(false);
        if (probe.Metrics?.All(MetricNames.CertificateExpiry) is not [_, ..] loaded)
        {
            return (null, isGenuine switch
            {
                null => $"{name} does not respond at {url}",
                false => $"{name} does not present its current server.crt at {url}",
                true => $"{name} lacks the current ca.crt, or does not report its certificates at {url}/metrics",
            });
        }
        string files = string.Join(", ", Outdated(loaded, folder.ClientCa, "", "server.crt")
            .Concat(Outdated(loaded, folder.PeerCa, "peer-", "peer.crt")));
        return (probe.Metrics, files.Length == 0 ? null : $"{name} lacks the current {files}");
    }

    private IEnumerable<string> Outdated(
        List<MetricValue> loaded, CertificateAuthority authority, string prefix, string ownFile)
    {
        string[] trusted = Serials("trusted-ca-file");
        if (!trusted.Contains(authority.Newest.SerialNumber, StringComparer.OrdinalIgnoreCase)
            || (stage >= RotationStage.Dropped && trusted.Any(authority.IsRetired)))
            yield return prefix + "ca.crt";
        if (stage >= RotationStage.Reissued && !Serials("cert-file").Any(authority.IsReissued))
            yield return ownFile;

        string[] Serials(string flag) =>
        [
            .. loaded.Where(sample => sample.Label("flag") == prefix + flag)
                .Select(static sample => sample.Label("serial"))
                .Where(static serial => serial.All(char.IsAsciiHexDigit)),
        ];
    }
}
