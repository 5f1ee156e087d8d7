using System.Net.Security;
using EtcdNet.Testing.Clients;

namespace EtcdNet.Testing.Load;

/// <summary>The set of endpoints that clients use, which can change while they run. Thread-safe.</summary>
public sealed class Endpoints
{
    private volatile Uri[] _all;

    public Endpoints(IEnumerable<Uri> all) => _all = [.. all];

    /// <summary>The TLS settings of all clients; null for plain HTTP.</summary>
    public SslClientAuthenticationOptions? Tls { get; init; }

    /// <summary>The current endpoints.</summary>
    public IReadOnlyList<Uri> All => _all;

    /// <summary>Creates a client for the endpoint that <see cref="Choose"/> selects.</summary>
    public EtcdClient Connect(int turn) => new(Choose(turn), Tls);

    /// <summary>Selects an endpoint round-robin.</summary>
    public Uri Choose(int turn)
    {
        Uri[] all = _all;
        return all[(turn & int.MaxValue) % all.Length];
    }

    /// <summary>Replaces the endpoints.</summary>
    public void Set(IEnumerable<Uri> all) => _all = [.. all];
}
