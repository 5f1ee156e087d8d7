using System.Net.Security;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Testing.Clusters;

/// <summary>
/// A member of a <see cref="ProcessCluster"/>. Changes to its program, place, directory and flags take effect at the
/// next <see cref="LaunchAsync"/>.
/// </summary>
public sealed class ClusterMember
{
    private static readonly TimeSpan s_attemptLimit = TimeSpan.FromSeconds(3);
    private readonly ProcessCluster _cluster;
    private readonly List<ServerProcess> _servers = [];

    internal ClusterMember(ProcessCluster cluster, int number, ServerTarget target, ServerPlace place)
    {
        (_cluster, Number, Target, Place) = (cluster, number, target, place);
        DataDirectory = cluster.At(place.Name);
    }

    /// <summary>The zero-based member number, which is also its number in the network.</summary>
    public int Number { get; }

    /// <summary>Whether the member was created as a replica.</summary>
    public bool IsReplica { get; internal set; }

    public ServerTarget Target { get; set; }

    public ServerPlace Place { get; set; }

    public string DataDirectory { get; set; }

    /// <summary>The flags of every start.</summary>
    public List<string> Flags { get; } = [];

    /// <summary>The disk of the data directory, if the cluster has dedicated disks.</summary>
    public LoopDisk? Disk { get; internal set; }

    /// <summary>The disk of the WAL, if that has its own.</summary>
    public LoopDisk? WalDisk { get; internal set; }

    /// <summary>The cgroup that enforces <see cref="ClusterOptions.MemoryMebibytes"/>, if there is one.</summary>
    public MemoryCgroup? Cgroup { get; internal set; }

    /// <summary>The latest process.</summary>
    public ServerProcess Server =>
        _servers.Count > 0 ? _servers[^1] : throw new InvalidOperationException($"{this} was never started");

    public bool IsRunning => _servers is [.., { IsRunning: true }];

    /// <summary>The output of all processes of this member.</summary>
    public string Log => string.Join('\n', _servers.Select(static server => server.Log));

    private SslClientAuthenticationOptions? Tls => _cluster.Options.HasTls ? _cluster.Security.Root : null;

    /// <summary>Starts or restarts the member with additional flags, and does not wait for it.</summary>
    public async Task LaunchAsync(params string[] flags)
    {
        await StopAsync();
        Prepare(flags);
        Server.Launch();
    }

    /// <summary>Starts or restarts the member with additional flags, and waits until it serves clients.</summary>
    public async Task StartAsync(params string[] flags)
    {
        await LaunchAsync(flags);
        await Server.WaitUntilReadyAsync();
    }

    /// <summary>Kills the member if it runs.</summary>
    public async Task StopAsync()
    {
        // A process that is blocked on a frozen disk cannot be killed.
        await ThawDisksAsync();
        if (_servers.Count > 0)
            await Server.DisposeAsync();
    }

    /// <summary>Kills the member if it runs, and deletes its data, which must exist.</summary>
    public async Task WipeAsync()
    {
        await StopAsync();
        Directory.Delete(DataDirectory, recursive: true);
        if (WalDisk is not null)
            Directory.Delete(WalDisk.DataDirectory, recursive: true);
    }

    /// <summary>Returns the member's status, or null if it does not respond within three seconds.</summary>
    public async Task<StatusResponse?> StatusAsync() =>
        (await TryCallAsync<StatusResponse>("Maintenance/Status", new StatusRequest())).Value;

    /// <summary>Returns whether the member serves a linearizable read.</summary>
    public async Task<bool> ServesAsync() =>
        (await TryCallAsync<RangeResponse>("KV/Range", new RangeRequest { Key = ByteString.CopyFromUtf8("r/none") }))
        .Status == GrpcStatus.OK;

    /// <summary>Repeats a call, such as <c>KV/Put</c>, as root until it succeeds.</summary>
    public async Task<T> CallAsync<T>(string method, IMessage request)
        where T : class, IMessage<T>, new()
    {
        GrpcReply<T>? reply = null;
        await Deadline.UntilAsync(
            async () => (reply = await TryCallAsync<T>(method, request)).Status == GrpcStatus.OK,
            ProcessCluster.Limit,
            () => $"{method} on {this}, which last returned {reply?.Status}: {reply?.Message}");
        return reply!.Answer;
    }

    /// <summary>Makes one attempt of a call as root. All failures are returned as a status.</summary>
    public async Task<GrpcReply<T>> TryCallAsync<T>(string method, IMessage request)
        where T : class, IMessage<T>, new()
    {
        if (!IsRunning)
            return new GrpcReply<T>(GrpcStatus.Unavailable, $"{this} is not running", null);
        using var client = new GrpcTestClient(Server.ClientUrl, Tls);
        string? token = null;
        // With TLS, the client is root by its certificate.
        if (Tls is null && _cluster.RootPassword is { } password)
        {
            var login = new AuthenticateRequest { Name = "root", Password = password };
            var reply = await GoClient.AttemptAsync<AuthenticateResponse>(
                client, "Auth/Authenticate", login, s_attemptLimit);
            if (reply.Status != GrpcStatus.OK)
                return new GrpcReply<T>(reply.Status, reply.Message, null);
            token = reply.Answer.Token;
        }

        return await GoClient.AttemptAsync<T>(client, method, request, s_attemptLimit, token);
    }

    /// <inheritdoc/>
    public override string ToString() => Place.Name;

    /// <summary>Replaces the stopped <see cref="Server"/> with one that has the current settings.</summary>
    internal void Prepare(params string[] flags) =>
        _servers.Add(ServerProcess.Create(Target, Place, DataDirectory, [.. Flags, .. flags]));

    internal async Task ThawDisksAsync()
    {
        await (Disk?.ThawAsync() ?? Task.CompletedTask);
        await (WalDisk?.ThawAsync() ?? Task.CompletedTask);
    }
}
