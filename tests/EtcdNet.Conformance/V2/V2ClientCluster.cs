using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.V2;

/// <summary>Three members on 127.0.0.1 that serve the v2 API.</summary>
internal sealed class V2ClientCluster : IAsyncDisposable
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);
    private readonly ServerProcess[] _members;

    public V2ClientCluster()
    {
        ServerPlace[] places = [ServerPlace.OnLoopback("a"), ServerPlace.OnLoopback("b"), ServerPlace.OnLoopback("c")];
        string all = string.Join(',', places.Select(static place => $"{place.Name}={place.PeerUrl}"));
        string[] flags = ["--enable-v2", "--strict-reconfig-check=false"];
        _members =
        [
            .. places.Select(place =>
                ServerProcess.Create(ServerTarget.UnderTest, place with { InitialCluster = all }, null, flags)),
        ];
    }

    /// <summary>Starts the members and returns their endpoints, with the leader first.</summary>
    public async Task<string[]> StartAsync()
    {
        foreach (ServerProcess member in _members)
            member.Launch();
        foreach (ServerProcess member in _members)
            await member.WaitUntilReadyAsync();
        ServerProcess leader = await LeaderAsync();
        return [.. _members.OrderBy(member => member != leader).Select(static member => member.Endpoint)];
    }

    /// <summary>Sends SIGKILL to the leader and waits until the other members have elected a new one.</summary>
    public async Task KillLeaderAsync()
    {
        await (await LeaderAsync()).KillAsync();
        await LeaderAsync();
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        foreach (ServerProcess member in _members)
            await member.DisposeAsync();
    }

    private static async Task<StatusResponse> StatusAsync(ServerProcess member)
    {
        using var client = new EtcdClient(member.ClientUrl);
        return (await client.StatusAsync()).Answer;
    }

    /// <summary>Waits until all running members report the same running member as their leader.</summary>
    private async Task<ServerProcess> LeaderAsync()
    {
        ServerProcess[] running = [.. _members.Where(static member => member.IsRunning)];
        int leader = -1;
        await Deadline.UntilAsync(HasLeaderAsync, s_limit);
        return running[leader];

        async Task<bool> HasLeaderAsync()
        {
            StatusResponse[] statuses = await Task.WhenAll(running.Select(StatusAsync));
            leader = Array.FindIndex(statuses, one => statuses.All(other => other.Leader == one.Header.MemberId));
            return leader >= 0;
        }
    }
}
