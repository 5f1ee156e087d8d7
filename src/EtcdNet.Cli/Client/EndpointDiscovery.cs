using EtcdNet.Configuration;
using EtcdNet.Platform;
using EtcdNet.Protocol;
using Serilog;

namespace EtcdNet.Cli.Client;

/// <summary>Finds client URLs in the SRV records <c>_etcd-client-ssl._tcp</c> and <c>_etcd-client._tcp</c>.</summary>
internal sealed class EndpointDiscovery(DnsLookup dns, ILogger log)
{
    /// <summary>Returns at least one endpoint. Endpoints with TLS come first.</summary>
    /// <param name="domain">The domain of the records.</param>
    /// <param name="serviceName">The suffix that distinguishes the clusters of one domain, or empty.</param>
    /// <param name="allowsPlaintext">Whether to include endpoints without TLS.</param>
    /// <exception cref="IOException">No usable record was found.</exception>
    public async Task<IReadOnlyList<EtcdUrl>> FindAsync(string domain, string serviceName, bool allowsPlaintext)
    {
        string suffix = $"{(serviceName.Length > 0 ? "-" : "")}{serviceName}._tcp.{domain}";
        string secure = "_etcd-client-ssl" + suffix, plaintext = "_etcd-client" + suffix;
        List<EtcdUrl> endpoints = await QueryAsync(secure, "https").ConfigureAwait(false);
        if (allowsPlaintext)
            endpoints.AddRange(await QueryAsync(plaintext, "http").ConfigureAwait(false));
        return endpoints.Count > 0 ? endpoints : throw new IOException(
            $"--discovery-srv: found no usable SRV record for {secure}"
            + (allowsPlaintext ? $" or {plaintext}" : ", and --insecure-discovery=false requires TLS"));
    }

    private async Task<List<EtcdUrl>> QueryAsync(string name, string scheme)
    {
        List<EtcdUrl> endpoints = [];
        try
        {
            IReadOnlyList<ServiceRecord> records =
                await dns.ServicesAsync(name, CancellationToken.None).ConfigureAwait(false);
            foreach (ServiceRecord record in records.Where(static record => record.Target.Length > 0).Distinct())
            {
                string url = $"{scheme}://{record.Target}:{record.Port}";
                if (record.HasValidTarget && EtcdUrl.TryParseList(url, out IReadOnlyList<EtcdUrl> parsed) is null
                    && EndpointAddress.Of(parsed[0]) is not null)
                    endpoints.Add(parsed[0]);
                else
                    log.ForContext("url", url).Warning("ignoring an invalid SRV record");
            }
        }
        catch (IOException error)
        {
            log.ForContext("error", error.Message).Warning("failed to resolve during SRV discovery");
        }
        return endpoints;
    }
}
