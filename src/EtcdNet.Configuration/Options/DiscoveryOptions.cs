using System.Diagnostics.CodeAnalysis;

namespace EtcdNet.Configuration.Options;

/// <summary>The settings of v3 discovery, which uses another etcd cluster to bootstrap this one.</summary>
public sealed record DiscoveryOptions : ClientOptions
{
    /// <param name="token">Identifies the new cluster.</param>
    /// <param name="client">The connection settings of the discovery service.</param>
    [SetsRequiredMembers]
    public DiscoveryOptions(string token, ClientOptions client)
        : base(client) => Token = token;

    /// <summary>Identifies the new cluster at the discovery service, and is also its cluster token.</summary>
    public string Token { get; }
}
