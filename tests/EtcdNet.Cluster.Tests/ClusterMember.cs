using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Cluster.Tests;

/// <summary>A member of a <see cref="ProcessCluster"/>, with its process and optional dedicated disk.</summary>
internal sealed class ClusterMember(int number, ServerProcess server, LoopDisk? disk) : IAsyncDisposable
{
    private static readonly TimeSpan _statusLimit = TimeSpan.FromSeconds(3);

    /// <summary>The zero-based member number, which is also its number in the network.</summary>
    public int Number => number;

    public ServerProcess Server { get; set; } = server;

    /// <summary>The member's data disk, if the cluster uses dedicated disks.</summary>
    public LoopDisk? Disk => disk;

    /// <summary>Returns the member's status, or null if it does not respond within three seconds.</summary>
    public async Task<StatusResponse?> StatusAsync()
    {
        if (!Server.IsRunning)
            return null;
        using var client = new EtcdClient(Server.ClientUrl);
        var reply = await AskAsync(token => client.Grpc.CallAsync<StatusResponse>("/etcdserverpb.Maintenance/Status", new StatusRequest(), token));
        return reply?.Value;
    }

    /// <summary>Returns whether the member serves a linearizable read.</summary>
    public async Task<bool> ServesAsync()
    {
        if (!Server.IsRunning)
            return false;
        using var client = new EtcdClient(Server.ClientUrl);
        var reply = await AskAsync(token => client.RangeAsync(new RangeRequest { Key = Google.Protobuf.ByteString.CopyFromUtf8("r/none") }, token));
        return reply?.Status == Protocol.GrpcStatus.OK;
    }

    /// <summary>Stops the process permanently.</summary>
    public async Task StopAsync()
    {
        // A process that is blocked on a frozen disk cannot be killed.
        if (disk is not null)
            await disk.ThawAsync();
        await Server.DisposeAsync();
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        if (disk is not null)
            await disk.DisposeAsync();
    }

    /// <inheritdoc/>
    public override string ToString() => Server.Name;

    private static async Task<GrpcReply<T>?> AskAsync<T>(Func<CancellationToken, Task<GrpcReply<T>>> call)
        where T : class
    {
        using var limit = new CancellationTokenSource(_statusLimit);
        try
        {
            return await call(limit.Token);
        }
        catch (Exception error) when (CallFailure.IsBroken(error))
        {
            return null;
        }
    }
}
