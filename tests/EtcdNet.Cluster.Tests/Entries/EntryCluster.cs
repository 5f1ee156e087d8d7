using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Cluster.Tests.Entries;

/// <summary>
/// A three-member cluster for sending arbitrary requests. All members must stay alive and reach the same state,
/// including after a kill and restart.
/// </summary>
internal sealed class EntryCluster : IAsyncDisposable
{
    private static readonly TimeSpan _limit = TimeSpan.FromSeconds(60);
    private readonly EtcdClient[] _clients;

    private EntryCluster(ProcessCluster cluster)
    {
        Processes = cluster;
        _clients = [.. cluster.Members.Select(static member => new EtcdClient(member.Server.ClientUrl))];
    }

    public ProcessCluster Processes { get; }

    public static async Task<EntryCluster> StartAsync(params string[] arguments) =>
        new(await ProcessCluster.StartAsync(new() { Flags = arguments }));

    /// <summary>Sends a serialized request to a member.</summary>
    public Task<GrpcReply<byte[]>> AskAsync(int member, string path, byte[] request) =>
        _clients[member].Grpc.CallBytesAsync(path, GrpcFrames.Encode(request, compressed: false));

    /// <summary>Returns a member whose process has exited, or null.</summary>
    public ClusterMember? FindDead() => Processes.Members.FirstOrDefault(static member => !member.Server.IsRunning);

    /// <summary>Waits until all members have applied the same entries and have the same state hash.</summary>
    public async Task AgreeAsync()
    {
        string seen = "";
        try
        {
            await Deadline.UntilAsync(IsOneStateAsync, _limit);
        }
        catch (TimeoutException)
        {
            throw new TimeoutException($"the members are not in the same state: {seen}");
        }

        async Task<bool> IsOneStateAsync()
        {
            if (FindDead() is { } dead)
                throw new InvalidOperationException($"{dead} has ended. Its log:\n{dead.Server.LogSinceStart}");
            try
            {
                return await CompareAsync();
            }
            catch (Exception error) when (CallFailure.IsBroken(error))
            {
                seen = error.Message;
                return false;
            }
        }

        async Task<bool> CompareAsync()
        {
            ulong[] before = await AppliedAsync();
            uint[] hashes = await Task.WhenAll(_clients.Select(static async client =>
                (await client.Grpc.CallAsync<HashResponse>("/etcdserverpb.Maintenance/Hash", new HashRequest())).Value?.Hash ?? 0));
            ulong[] after = await AppliedAsync();
            seen = $"applied {string.Join(", ", after)}; hashes {string.Join(", ", hashes.Select(static hash => $"{hash:x8}"))}";
            return before.Concat(after).Distinct().Count() == 1 && hashes.Distinct().Count() == 1 && hashes[0] != 0;
        }
    }

    /// <summary>Kills and restarts a member, so that it replays its log.</summary>
    public async Task ReplayAsync(int member)
    {
        ServerProcess server = Processes.Members[member].Server;
        await server.KillAsync();
        await server.StartAsync();
        await Processes.HealthyAsync();
        await AgreeAsync();
    }

    public async ValueTask DisposeAsync()
    {
        foreach (EtcdClient client in _clients)
            client.Dispose();
        await Processes.DisposeAsync();
    }

    private async Task<ulong[]> AppliedAsync() =>
        await Task.WhenAll(_clients.Select(static async client => (await client.StatusAsync()).Value is { } status ? status.RaftAppliedIndex : 0));
}
