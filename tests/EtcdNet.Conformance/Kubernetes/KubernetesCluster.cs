using EtcdNet.Conformance.EtcdCtl;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Kubernetes;

/// <summary>Three members that require client certificates, and a Kubernetes API server that uses all three.</summary>
public sealed class KubernetesCluster : IAsyncLifetime, IDisposable
{
    private readonly TestCertificates _authority = new();
    private ServerGroup? _members;
    private ApiServer? _api;

    internal ApiServer Api => _api ?? throw new InvalidOperationException("the API server is not started yet");

    /// <inheritdoc/>
    public async Task InitializeAsync()
    {
        ServerPlace[] places = [.. new[] { "m0", "m1", "m2" }.Select(ServerPlace.OnLoopback).Select(static place => place with { PeerUrl = place.PeerUrl.Replace("http:", "https:", StringComparison.Ordinal) })];
        string[] urls = [.. FreePorts.Take(places.Length).Select(static port => $"https://127.0.0.1:{port}")];
        string cluster = string.Join(',', places.Select(static place => $"{place.Name}={place.PeerUrl}"));
        _members = await ServerGroup.StartAsync(places.Zip(urls, (place, url) => Create(place with { InitialCluster = cluster }, url)).ToArray());
        // Disable the cache for secrets so that every request reaches etcd. Expire events and compact frequently.
        _api = await ApiServer.StartAsync(
            _authority, string.Join(',', urls), "--watch-cache-sizes", "secrets#0", "--event-ttl", "4s", "--etcd-compaction-interval", "4s");
    }

    /// <inheritdoc/>
    public async Task DisposeAsync()
    {
        if (_api is not null)
            await _api.DisposeAsync();
        if (_members is not null)
            await _members.DisposeAsync();
    }

    /// <inheritdoc/>
    public void Dispose() => _authority.Dispose();

    /// <summary>Returns the current leader.</summary>
    internal async Task<ServerProcess> LeaderAsync()
    {
        foreach (ServerProcess member in _members!)
        {
            var status = (await new EtcdCtlTool(member, EtcdCtlPrograms.Newer).RunJsonAsync("endpoint", "status"))[0].GetProperty("Status");
            if (status.GetProperty("leader").GetUInt64() == status.GetProperty("header").GetProperty("member_id").GetUInt64())
                return member;
        }
        throw new InvalidOperationException("no member leads");
    }

    /// <summary>
    /// Creates a member with a plaintext listener for the test and a TLS listener for the API server.
    /// </summary>
    private ServerProcess Create(ServerPlace place, string url)
    {
        (string certificate, string key) = _authority.Issue(place.Name);
        return ServerProcess.Create(
            ServerTarget.UnderTest, place, null,
            "--listen-client-urls", $"http://{place.Endpoint},{url}", "--cert-file", certificate, "--key-file", key,
            "--trusted-ca-file", _authority.Authority, "--client-cert-auth",
            "--peer-cert-file", certificate, "--peer-key-file", key, "--peer-trusted-ca-file", _authority.Authority, "--peer-client-cert-auth");
    }
}
