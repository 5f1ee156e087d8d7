using System.Globalization;
using System.Net;
using System.Text;
using DnsClient;
using DnsClient.Protocol;
using DnsResponseCode = DnsClient.DnsResponseCode;
using PtrRecord = DnsClient.Protocol.PtrRecord;
using SrvRecord = DnsClient.Protocol.SrvRecord;

namespace EtcdNet.Platform;

/// <summary>The target of a DNS service record (RFC 2782).</summary>
/// <param name="Target">The host name without the trailing dot; empty for ".", which means "no such service".</param>
/// <param name="Port">The port of the service on that host.</param>
internal sealed record ServiceRecord(string Target, int Port)
{
    /// <summary>
    /// Whether the target can be used in a URL. A DNS label may contain any byte, including the separators of URLs and
    /// of <c>--initial-cluster</c>.
    /// </summary>
    public bool HasValidTarget => Target.All(static c => char.IsAsciiLetterOrDigit(c) || c is '-' or '_' or '.');
}

/// <summary>Looks up the DNS records that <see cref="Dns"/> does not support.</summary>
internal sealed class DnsLookup(ResolverConfiguration configuration)
{
    /// <summary>Shared, because a client pools its TCP connections and cannot be disposed.</summary>
    private static readonly LookupClient s_client = new(new LookupClientOptions { AutoResolveNameServers = false });

    private readonly DnsQueryOptions _options = new()
    {
        Timeout = configuration.Timeout,
        UseTcpOnly = configuration.UsesTcp,
        Retries = 0,
        UseCache = false,
        // The maximum UDP response size, as in Go. Larger responses are fetched over TCP instead of being fragmented.
        ExtendedDnsBufferSize = 1232,
    };

    /// <summary>
    /// Tries the name with the resolver's search domains, and returns the first SRV records found, sorted by priority.
    /// </summary>
    /// <param name="name">For example <c>_etcd-server._tcp.example.com</c>.</param>
    /// <param name="cancellation">Cancels the lookup.</param>
    /// <exception cref="IOException">No records were found, and at least one query failed.</exception>
    public async Task<IReadOnlyList<ServiceRecord>> ServicesAsync(string name, CancellationToken cancellation)
    {
        SrvRecord[] records = await SearchAsync<SrvRecord>(name, QueryType.SRV, cancellation).ConfigureAwait(false);
        return
        [
            .. records.OrderBy(static record => record.Priority)
                .Select(static record => new ServiceRecord(Text(record.Target), record.Port)),
        ];
    }

    /// <summary>All names in the PTR records of an address, without the trailing dot.</summary>
    /// <exception cref="IOException">The query failed.</exception>
    public async Task<string[]> NamesAsync(IPAddress address, CancellationToken cancellation)
    {
        PtrRecord[] records =
            await SearchAsync<PtrRecord>(address.GetArpaName(), QueryType.PTR, cancellation).ConfigureAwait(false);
        return [.. records.Select(static record => Text(record.PtrDomainName))];
    }

    /// <summary>
    /// Returns the name in ASCII, as the server sent it. DnsClient decodes punycode to Unicode, but URLs and
    /// certificates use punycode.
    /// </summary>
    private static string Text(DnsString name)
    {
        string text = name.Value.TrimEnd('.');
        try
        {
            return Ascii.IsValid(text) ? text : new IdnMapping().GetAscii(text);
        }
        catch (ArgumentException error)
        {
            throw new IOException($"the DNS response has an invalid host name: {text}", error);
        }
    }

    private async Task<T[]> SearchAsync<T>(string name, QueryType type, CancellationToken cancellation)
        where T : DnsResourceRecord
    {
        string? failure = null;
        foreach (string candidate in configuration.Candidates(name))
        {
            (IDnsQueryResponse? response, string? error) =
                await QueryAsync(candidate, type, cancellation).ConfigureAwait(false);
            if (response?.Answers.OfType<T>().ToArray() is { Length: > 0 } records)
                return records;
            failure ??= error is null ? null : $"lookup {candidate} {error}";
        }
        return failure is null ? [] : throw new IOException(failure);
    }

    /// <summary>Queries the name servers in order until one responds with success or NXDOMAIN.</summary>
    private async Task<(IDnsQueryResponse? Response, string? Error)> QueryAsync(
        string name, QueryType type, CancellationToken cancellation)
    {
        string? failure = null;
        for (int i = 0; i < configuration.Attempts * configuration.Servers.Count; i++)
        {
            IPEndPoint server = configuration.Servers[i % configuration.Servers.Count];
            try
            {
                IDnsQueryResponse response = await s_client
                    .QueryServerAsync([new NameServer(server)], new DnsQuestion(name, type), _options, cancellation)
                    .ConfigureAwait(false);
                if (!response.HasError || response.Header.ResponseCode == DnsHeaderResponseCode.NotExistentDomain)
                    return (response, null);
                failure = $"on {server}: {response.ErrorMessage}";
            }
            catch (DnsResponseException error) when (error.Code == DnsResponseCode.ConnectionTimeout)
            {
                failure = $"on {server}: no response";
            }
            catch (Exception error) when (error is DnsResponseException or DnsResponseParseException
                or DnsXidMismatchException or ArgumentException or InvalidOperationException)
            {
                failure = $"on {server}: {error.GetBaseException().Message}";
            }
            cancellation.ThrowIfCancellationRequested();
        }
        return (null, failure);
    }
}
