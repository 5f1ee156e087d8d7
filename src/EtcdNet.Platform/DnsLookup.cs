using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;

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

/// <summary>Looks up SRV and PTR records.</summary>
internal sealed class DnsLookup(DnsResolver resolver, SearchDomains search)
{
    /// <summary>Uses the system's name servers and search domains.</summary>
    public DnsLookup()
        : this(new DnsResolver(), SearchDomains.Read())
    {
    }

    /// <summary>Tries the name with the search domains, and returns the first SRV records found, by priority.</summary>
    /// <param name="name">For example <c>_etcd-server._tcp.example.com</c>.</param>
    /// <param name="cancellation">Cancels the lookup.</param>
    /// <exception cref="IOException">No records were found, and at least one query failed.</exception>
    public async Task<IReadOnlyList<ServiceRecord>> ServicesAsync(string name, CancellationToken cancellation)
    {
        string? failure = null;
        foreach (string candidate in search.Candidates(name))
        {
            try
            {
                DnsResult<SrvRecord> found =
                    await resolver.ResolveSrvAsync(candidate, cancellation).ConfigureAwait(false);
                if (found.Records.Count > 0)
                {
                    return [.. found.Records.OrderBy(static record => record.Priority)
                        .Select(static record => new ServiceRecord(Text(record.Target), record.Port))];
                }
                if (found.ResponseCode is not (DnsResponseCode.NoError or DnsResponseCode.NxDomain))
                    failure ??= $"lookup {candidate}: {found.ResponseCode}";
            }
            catch (Exception error) when (IsFailure(error))
            {
                failure ??= $"lookup {candidate}: {error.Message}";
            }
        }
        return failure is null ? [] : throw new IOException(failure);
    }

    /// <summary>All names in the PTR records of an address, without the trailing dot; none after a failure.</summary>
    public async Task<string[]> NamesAsync(IPAddress address, CancellationToken cancellation)
    {
        try
        {
            DnsResult<PtrRecord> found = await resolver.ResolvePtrAsync(address, cancellation).ConfigureAwait(false);
            return [.. found.Records.Select(static record => Text(record.Name))];
        }
        catch (Exception error) when (IsFailure(error))
        {
            return [];
        }
    }

    private static bool IsFailure(Exception error) =>
        error is SocketException or IOException or TimeoutException or InvalidDataException or ArgumentException;

    /// <summary>Returns the name in ASCII. .NET decodes punycode, but URLs and certificates use it.</summary>
    private static string Text(string name) =>
        (Ascii.IsValid(name) ? name : new IdnMapping().GetAscii(name)).TrimEnd('.');
}
