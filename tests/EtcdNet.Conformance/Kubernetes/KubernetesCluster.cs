using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Kubernetes;

/// <summary>Three members that require client certificates, and a Kubernetes API server that uses all three.</summary>
public sealed class KubernetesCluster : IAsyncLifetime
{
    private readonly TestCertificates _authority = new();
    private ProcessCluster? _members;
    private ApiServer? _api;

    internal ApiServer Api => _api ?? throw new InvalidOperationException("the API server is not started yet");

    /// <inheritdoc/>
    public async ValueTask InitializeAsync()
    {
        string[] urls = [.. FreePorts.Take(3).Select(static port => $"https://127.0.0.1:{port}")];
        _members = await ProcessCluster.StartAsync(new() { Configure = one => Configure(one, urls[one.Number]) });
        // Disable the cache for secrets so that every request reaches etcd. Expire events and compact frequently.
        _api = await ApiServer.StartAsync(
            _authority, string.Join(',', urls), "--watch-cache-sizes", "secrets#0", "--event-ttl", "4s", "--etcd-compaction-interval", "4s");
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        if (_api is not null)
            await _api.DisposeAsync();
        if (_members is not null)
            await _members.DisposeAsync();
        _authority.Dispose();
    }

    /// <inheritdoc/>
    /// <summary>Returns the current leader.</summary>
    internal async Task<ServerProcess> LeaderAsync() => (await _members!.LeaderAsync()).Server;

    /// <summary>Gives a member a plaintext listener for the test and a TLS listener for the API server.</summary>
    private void Configure(ClusterMember member, string url)
    {
        (string certificate, string key) = _authority.Issue(member.Place.Name);
        member.Place = member.Place.WithPeerTls();
        member.Flags.AddRange(
        [
            "--listen-client-urls", $"http://{member.Place.Endpoint},{url}",
            "--cert-file", certificate, "--key-file", key, "--trusted-ca-file", _authority.Authority,
            "--peer-cert-file", certificate, "--peer-key-file", key, "--peer-trusted-ca-file", _authority.Authority,
            "--client-cert-auth", "--peer-client-cert-auth",
        ]);
    }
}
