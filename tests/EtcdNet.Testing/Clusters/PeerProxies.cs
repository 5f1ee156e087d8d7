using EtcdNet.Testing.Processes;

namespace EtcdNet.Testing.Clusters;

/// <summary>Puts a proxy at the peer URL of plaintext members on 127.0.0.1, which needs no root.</summary>
public sealed class PeerProxies(TimeSpan roundTrip) : IAsyncDisposable
{
    private readonly List<DelayingProxy> _proxies = [];

    /// <summary>Whether connections deliver nothing more once a large block of data is sent.</summary>
    public bool LosesLargeData { get; set; }

    /// <summary>Moves a member's listener behind a proxy. Use it as <see cref="ClusterOptions.Configure"/>.</summary>
    public void Attach(ClusterMember member)
    {
        int port = FreePorts.Take(1)[0];
        _proxies.Add(new DelayingProxy(port, roundTrip / 2, new Uri(member.Place.PeerUrl).Port)
        {
            RequestDelay = roundTrip / 2,
            LosesLargeData = _ => LosesLargeData,
        });
        member.Flags.Add($"--listen-peer-urls=http://127.0.0.1:{port}");
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        foreach (DelayingProxy proxy in _proxies)
            await proxy.DisposeAsync();
    }
}
