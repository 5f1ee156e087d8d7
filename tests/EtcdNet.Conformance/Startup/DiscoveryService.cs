using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Conformance.Startup;

/// <summary>A server that acts as the discovery service for new clusters.</summary>
internal sealed class DiscoveryService : IAsyncDisposable
{
    /// <summary>The timeout, which is generous because other tests compete for the CPU.</summary>
    public static readonly TimeSpan Limit = TimeSpan.FromSeconds(60);

    private readonly EtcdClient _client;

    private DiscoveryService(ServerProcess server)
    {
        Server = server;
        _client = new EtcdClient(server.ClientUrl);
    }

    public ServerProcess Server { get; }

    /// <summary>Starts the service. It is a real etcd unless another target is given.</summary>
    public static async Task<DiscoveryService> StartAsync(ServerTarget? target = null, ServerPlace? place = null, params string[] extraArguments)
    {
        var server = ServerProcess.Create(target ?? ServerTarget.Oracle, place ?? ServerPlace.OnLoopback("discovery"), null, extraArguments);
        try
        {
            await server.StartAsync();
        }
        catch
        {
            await server.DisposeAsync();
            throw;
        }

        return new DiscoveryService(server);
    }

    /// <summary>Creates a member that uses this service for discovery, without starting it.</summary>
    public ServerProcess Member(string name, string token, ServerPlace? place = null, params string[] more) => ServerProcess.Create(
        ServerTarget.UnderTest, (place ?? ServerPlace.OnLoopback(name)) with { Name = name, InitialCluster = "" }, null,
        ["--discovery-token", token, .. more.Contains("--discovery-endpoints") ? Array.Empty<string>() : ["--discovery-endpoints", Server.Endpoint], .. more]);

    /// <summary>Sets the initial size of a cluster.</summary>
    public async Task SetSizeAsync(string token, string size) => _ = (await _client.PutAsync($"/_etcd/registry/{token}/_config/size", size)).Answer;

    /// <summary>Registers a member as etcd 3.6 does, under an ID derived from its peer URL and the token.</summary>
    public async Task RegisterAsync(string token, string name, string peerUrl)
    {
#pragma warning disable CA5350 // etcd derives member IDs with SHA-1.
        var id = Convert.ToUInt64(Convert.ToHexString(SHA1.HashData(Encoding.UTF8.GetBytes(peerUrl + token)), 0, 8), 16);
#pragma warning restore CA5350
        _ = (await _client.PutAsync($"/_etcd/registry/{token}/members/{id.ToString("x", CultureInfo.InvariantCulture)}", $"{name}={peerUrl}")).Answer;
    }

    /// <summary>Returns the registered members in registration order.</summary>
    public async Task<IReadOnlyList<KeyValue>> RegisteredAsync(string token)
    {
        var prefix = $"/_etcd/registry/{token}/members/";
        var request = new RangeRequest { Key = ByteString.CopyFromUtf8(prefix), RangeEnd = ByteString.CopyFromUtf8(prefix[..^1] + "0") };
        return [.. (await _client.RangeAsync(request)).Answer.Kvs.OrderBy(static pair => pair.CreateRevision)];
    }

    /// <summary>Waits until the given number of members has registered.</summary>
    public Task UntilRegisteredAsync(string token, int members) =>
        Deadline.UntilAsync(async () => (await RegisteredAsync(token)).Count == members, Limit);

    /// <summary>Calls an arbitrary RPC on the service.</summary>
    public async Task CallAsync<TAnswer>(string path, IMessage request)
        where TAnswer : class, IMessage<TAnswer>, new() => _ = (await _client.Grpc.CallAsync<TAnswer>(path, request)).Answer;

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        _client.Dispose();
        await Server.DisposeAsync();
    }
}
