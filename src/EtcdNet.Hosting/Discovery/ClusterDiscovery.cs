using System.Net.Security;
using EtcdNet.CommandClient;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Options;
using EtcdNet.Core.Logging;
using EtcdNet.StateMachine.Cluster;
using Grpc.Core;
using Serilog;

namespace EtcdNet.Hosting.Discovery;

/// <summary>
/// Bootstraps a cluster with v3 discovery: each initial member registers with a running etcd and waits for the others.
/// Endpoints are tried in order. While none is reachable, retries use etcd's backoff of two seconds to four minutes.
/// </summary>
internal sealed class ClusterDiscovery(EtcdOptions options, DiscoveryOptions service, TimeProvider time, ILogger log)
{
    private const int DoublingsMax = 8;

    private readonly ILogger _log = log.ForContext<ClusterDiscovery>().With(
        ("discovery-endpoints", string.Join(',', service.Endpoints)));

    /// <summary>Waits until all initial members have registered, and returns them.</summary>
    /// <exception cref="ConfigurationException">This member cannot join.</exception>
    public async Task<InitialCluster> JoinAsync(CancellationToken cancellation)
    {
        if (!options.IsNewCluster)
            throw Failed("discovery URL should not be set when joining existing initial cluster: name its members with --initial-cluster instead of --discovery-endpoints");
        _log.Information("Bootstrapping cluster using v3 discovery.");
        SslClientAuthenticationOptions tls = LoadTls();
        string self = options.InitialCluster.ToString();
        ulong id = MemberIds.OfMember(options.InitialAdvertisePeerUrls.Select(static url => url.Text), service.Token);
        var registry = new ClusterRegistry(new RegistryKeys(service.Token, id), self, _log);
        try
        {
            IReadOnlyList<Registration> initialMembers =
                await TryAsync(registry, tls, cancellation).ConfigureAwait(false);
            InitialCluster found = Parse(initialMembers);
            _log.With(("cluster", found.ToString())).Information("discovery joined cluster successfully");
            return found;
        }
        catch (DiscoveryException refused)
        {
            throw Failed($"failed to join discovery cluster ({refused.Message})");
        }
    }

    private async Task<IReadOnlyList<Registration>> TryAsync(ClusterRegistry registry, SslClientAuthenticationOptions tls, CancellationToken cancellation)
    {
        for (int failures = 1; ; failures++)
        {
            var errors = new List<string>();
            foreach (EtcdUrl endpoint in service.Endpoints)
            {
                int reads = registry.Reads;
                try
                {
                    using var client = new DiscoveryClient(endpoint, service, tls);
                    return await registry.JoinAsync(client, cancellation).ConfigureAwait(false);
                }
                catch (RpcException error)
                {
                    cancellation.ThrowIfCancellationRequested();
                    if (IsPermanent(error))
                        throw new DiscoveryException(ClientFailure.Describe(error, endpoint, service));
                    errors.Add(ClientFailure.Describe(error, endpoint, service));
                }
                if (registry.Reads > reads)
                    failures = 1;
            }
            TimeSpan pause = TimeSpan.FromSeconds(1 << Math.Min(failures, DoublingsMax));
            _log.With(("errors", errors), ("backoff", pause)).Warning("retry connecting to discovery service");
            await Task.Delay(pause, time, cancellation).ConfigureAwait(false);
        }
    }

    private static InitialCluster Parse(IReadOnlyList<Registration> initialMembers)
    {
        string text = string.Join(',', initialMembers.Select(static member => member.Value));
        try
        {
            return InitialCluster.Parse(text);
        }
        catch (ConfigurationException error)
        {
            throw new DiscoveryException($"discovery: invalid peer URL: {error.Message} (registered: {text})");
        }
    }

    /// <summary>
    /// Whether the error means wrong credentials or missing permissions, so that a retry would fail too.
    /// </summary>
    private static bool IsPermanent(RpcException error) =>
        error.StatusCode is StatusCode.InvalidArgument or StatusCode.PermissionDenied
        // Users or roles have just changed. A retry with a new token will succeed.
        && error.Status.Detail != "etcdserver: revision of auth store is old";

    private SslClientAuthenticationOptions LoadTls()
    {
        try
        {
            return ClientTls.Load(service);
        }
        catch (ConfigurationException error)
        {
            throw Failed(error.Message);
        }
    }

    private static ConfigurationException Failed(string message) => new(message) { LogMessage = "discovery failed", IsFatal = true };
}
