using Amazon.Runtime;
using EtcdNet.Configuration.Options;
using EtcdNet.Operations.Backups.S3;
using EtcdNet.Runtime;
using EtcdNet.Tls;

namespace EtcdNet.Cli.ConfigCheck;

/// <summary>
/// Finds certificates that expire soon and world-readable keys. <see cref="Hosting.Inspection.StartupChecks"/> reports unusable files.
/// </summary>
internal static class TlsRisks
{
    public static IEnumerable<Finding> Find(EtcdOptions options, TimeProvider time)
    {
        IEnumerable<EtcdUrl> clients = [.. options.ListenClientUrls, .. options.ListenClientHttpUrls, .. options.ListenMetricsUrls];
        return
        [
            .. clients.Any(static url => url.IsTls) ? Find(options.ClientTls, time) : [],
            .. options.ListenPeerUrls.Any(static url => url.IsTls) ? Find(options.PeerTls, time) : [],
            .. options.Backups.S3 is null ? [] : CheckS3Bundle(),
        ];
    }

    private static IEnumerable<Finding> CheckS3Bundle()
    {
        try
        {
            S3HttpClientFactory.ReadCaBundle();
            return [];
        }
        catch (AmazonClientException error)
        {
            return [Finding.Warning($"backups to S3 will fail: {error.Message}")];
        }
    }

    private static IEnumerable<Finding> Find(TlsOptions tls, TimeProvider time) =>
    [
        .. Pair(tls.CertFile, tls.KeyFile, time),
        .. Pair(tls.ClientCertFile, tls.ClientKeyFile, time),
        .. Expiring(tls.TrustedCaFile, Read(tls.TrustedCaFile, TrustStore.Read)?.All.Select(Expiry.OfCa), time),
        .. Expiring(tls.CrlFile, Read(tls.CrlFile, RevocationList.Read)?.Expiries, time),
    ];

    private static IEnumerable<Finding> Pair(string certFile, string keyFile, TimeProvider time)
    {
        if (Read(certFile, path => Identity.Read(path, keyFile)) is not { } identity)
            yield break;
        foreach (Finding finding in Expiring(certFile, identity.Expiries, time))
            yield return finding;
        if (!OperatingSystem.IsWindows() && (File.GetUnixFileMode(keyFile) & UnixFileMode.OtherRead) != 0)
        {
            yield return Finding.Warning($"every user of this machine can read the private key {keyFile}; run chmod "
                + $"o= {keyFile} if the member's user owns it, or else keep it in a private folder");
        }
    }

    /// <summary>
    /// Warns about certificates that expire soon. A CRL is reported only after it has expired, because many CRLs are
    /// valid for only a few days.
    /// </summary>
    private static IEnumerable<Finding> Expiring(string path, IEnumerable<Expiry>? expiries, TimeProvider time) =>
        from expiry in expiries ?? []
        let left = WallClock.Between(WallClock.Now(time), expiry.Time)
        where left < (expiry.Kind == Expiry.CrlKind ? TimeSpan.Zero : Expiry.Notice)
        let name = expiry.Kind switch
        {
            Expiry.OwnKind => "the certificate",
            Expiry.CrlKind => $"the CRL of {expiry.Subject}",
            _ => $"the CA certificate {expiry.Subject}",
        }
        select Finding.Warning(
            $"{name} in {path} {(left < TimeSpan.Zero ? "expired" : "expires")} on {expiry.Time:yyyy-MM-dd}");

    private static T? Read<T>(string path, Func<string, T> read)
        where T : class
    {
        try
        {
            return path.Length == 0 ? null : read(path);
        }
        catch (TlsFileException)
        {
            return null;
        }
    }
}
