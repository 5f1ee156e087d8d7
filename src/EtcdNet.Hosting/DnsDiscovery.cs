using System.Globalization;
using System.Net;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Options;
using EtcdNet.Platform;
using Serilog;

namespace EtcdNet.Hosting;

/// <summary>
/// Finds the initial members in the SRV records <c>_etcd-server-ssl._tcp</c> and <c>_etcd-server._tcp</c>
/// (<c>--discovery-srv</c>). This member is recognized by its advertised URLs, and the others get numbers as names. As
/// in etcd, a record whose target does not resolve is skipped, because that member could never vote.
/// </summary>
/// <param name="dns">Looks up the SRV records.</param>
/// <param name="resolve">Addresses of a host; none when it cannot be resolved.</param>
/// <param name="log">Log of the process.</param>
internal sealed class DnsDiscovery(
    DnsLookup dns, Func<string, CancellationToken, Task<IPAddress[]>> resolve, ILogger log)
{
    private static readonly (string Name, string Scheme)[] s_services =
        [("etcd-server-ssl", "https"), ("etcd-server", "http")];

    private readonly ILogger _log = log.ForContext<DnsDiscovery>();
    private readonly List<string> _problems = [];

    /// <summary>Uses the system's resolver.</summary>
    public DnsDiscovery(ILogger log)
        : this(new DnsLookup(), HostNames.AddressesAsync, log)
    {
    }

    /// <summary>Returns the initial members.</summary>
    /// <exception cref="ConfigurationException">There are no records, or none matches this member.</exception>
    public async Task<InitialCluster> FindAsync(EtcdOptions options, CancellationToken cancellation)
    {
        string suffix = options.DiscoverySrvName.Length > 0 ? $"-{options.DiscoverySrvName}" : "";
        var members = new List<string>();
        int number = 0;
        foreach ((string service, string scheme) in s_services)
        {
            string name = $"_{service}{suffix}._tcp.{options.DiscoverySrv}";
            foreach (ServiceRecord record in await QueryAsync(name, cancellation).ConfigureAwait(false))
            {
                string url = $"{scheme}://{record.Target}:{record.Port}";
                if (await OwnUrlsAsync(options, record, cancellation).ConfigureAwait(false) is not { } own)
                    Warn($"ignoring {url} from {name}: the host cannot be resolved");
                else if (own.Count == 0)
                    members.Add($"{NextName()}={url}");
                else if (own.Any(advertised => advertised.Scheme == scheme))
                    members.Add($"{options.Name}={url}");
                else
                    Warn($"bootstrap at {url} from DNS for {name} has scheme mismatch with expected peer {own[0]}");
            }
        }
        if (members.Count == 0)
            throw Failed($"no SRV records of etcd-server{suffix} or etcd-server-ssl{suffix} at {options.DiscoverySrv}");
        _log.ForContext("members", members).Information("got bootstrap from DNS for etcd-server");
        InitialCluster found = InitialCluster.Parse(string.Join(',', members));
        return found.Members.ContainsKey(options.Name)
            ? found
            : throw Failed($"cannot find local etcd member \"{options.Name}\" in SRV records: "
                + $"none of them matches {string.Join(',', options.InitialAdvertisePeerUrls)}");

        // Other members are named 0, 1, 2 and so on. Skip a number that equals this member's name, because two members
        // with the same name would be merged into one.
        string NextName()
        {
            string next = (number++).ToString(CultureInfo.InvariantCulture);
            return next == options.Name ? NextName() : next;
        }
    }

    /// <summary>
    /// Returns the distinct SRV records that have a target. A failed query logs a warning and returns none, so that the
    /// caller still tries the other SRV name (with or without <c>-ssl</c>).
    /// </summary>
    private async Task<IEnumerable<ServiceRecord>> QueryAsync(string name, CancellationToken cancellation)
    {
        try
        {
            IReadOnlyList<ServiceRecord> records = await dns.ServicesAsync(name, cancellation).ConfigureAwait(false);
            return records.Where(static record => record.Target.Length > 0).Distinct();
        }
        catch (IOException error)
        {
            Warn(error.Message);
            return [];
        }
    }

    /// <summary>
    /// Returns this member's advertised peer URLs that have the record's port and its host or one of its addresses. The
    /// list is empty for another member's record, and null if the target cannot be resolved.
    /// </summary>
    private async Task<List<EtcdUrl>?> OwnUrlsAsync(
        EtcdOptions options, ServiceRecord record, CancellationToken cancellation)
    {
        if (!record.HasValidTarget)
            return null;
        IPAddress[] addresses = await resolve($"{record.Target}.", cancellation).ConfigureAwait(false);
        if (addresses.Length == 0)
            return null;
        var own = new List<EtcdUrl>();
        foreach (EtcdUrl url in options.InitialAdvertisePeerUrls.Where(url => url.Port == record.Port))
        {
            if (string.Equals(url.Host, record.Target, StringComparison.OrdinalIgnoreCase)
                || addresses.Intersect(await resolve(url.Host, cancellation).ConfigureAwait(false)).Any())
                own.Add(url);
        }
        return own;
    }

    private void Warn(string problem)
    {
        _problems.Add(problem);
        _log.ForContext("error", problem).Warning("failed to resolve during SRV discovery");
    }

    private ConfigurationException Failed(string why) =>
        new($"error setting up initial cluster: {string.Join("; ", _problems.Prepend(why))}");
}
