using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Testing.Matrix;

/// <summary>
/// Three members with TLS, authentication and a memory limit. Each has its own network namespace, WAL disk and data
/// disk. Not thread-safe.
/// </summary>
public sealed class MatrixCluster : IAsyncDisposable
{
    /// <summary>The number of members.</summary>
    public const int Size = 3;

    private const int DiskMebibytes = 1024;
    private const int MemoryBytes = 512 << 20;
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(90);
    private readonly List<ServerProcess> _members = [];
    private readonly List<LoopDisk> _disks = [];
    private readonly SlowSyncs _syncs = new();

    private MatrixCluster(NamespaceNetwork network) => Network = network;

    public IReadOnlyList<ServerProcess> Members => _members;

    public ClusterSecurity Security { get; } = new();

    internal NamespaceNetwork Network { get; }

    /// <summary>Starts a cluster and enables authentication.</summary>
    public static async Task<MatrixCluster> StartAsync(ServerTarget target)
    {
        var cluster = new MatrixCluster(await NamespaceNetwork.CreateAsync(Size));
        try
        {
            await cluster.LaunchAsync(target);
            return cluster;
        }
        catch
        {
            await cluster.DisposeAsync();
            throw;
        }
    }

    /// <summary>Waits until all members serve reads and agree on the leader. Returns it and its term.</summary>
    public async Task<(int Leader, ulong Term)> HealthyAsync()
    {
        StatusResponse[] all = [];
        await Deadline.UntilAsync(
            async () =>
            {
                await Task.WhenAll(Enumerable.Range(0, Size).Select(member => CallAsync<RangeResponse>(
                    member, "KV/Range", new RangeRequest { Key = ByteString.CopyFromUtf8("none") })));
                all = await Task.WhenAll(Enumerable.Range(0, Size).Select(
                    member => CallAsync<StatusResponse>(member, "Maintenance/Status", new StatusRequest())));
                return all.All(status => status.Leader != 0 && status.Leader == all[0].Leader);
            },
            s_limit,
            "agreement on the leader");
        return (Array.FindIndex(all, static status => status.Header.MemberId == status.Leader), all[0].RaftTerm);
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        // A process that is blocked on a frozen disk cannot be killed.
        foreach (LoopDisk disk in _disks)
            await disk.ThawAsync();
        foreach (ServerProcess member in _members)
            await member.DisposeAsync();
        await Network.DisposeAsync();
        _syncs.Dispose();
        Security.Dispose();
        foreach (LoopDisk disk in _disks)
            await disk.DisposeAsync();
    }

    internal LoopDisk DataDisk(int member) => _disks[2 * member];

    internal LoopDisk WalDisk(int member) => _disks[(2 * member) + 1];

    /// <summary>Delays each sync of a member on one of its disks, or on both.</summary>
    internal Task SlowAsync(int member, int milliseconds, LoopDisk? disk = null)
    {
        _syncs.Set(member, milliseconds, disk?.DataDirectory ?? "/");
        return Task.CompletedTask;
    }

    /// <summary>Ends all faults.</summary>
    internal async Task RepairAsync()
    {
        _members.ForEach(static member => member.Thaw());
        foreach (LoopDisk disk in _disks)
            await disk.ThawAsync();
        for (int member = 0; member < Size; member++)
        {
            _syncs.Clear(member);
            await Network.PlugAsync(member, isIn: true);
        }

        await Network.HealAsync();
    }

    /// <summary>Repeats a call on one member until it succeeds.</summary>
    internal async Task<T> CallAsync<T>(int member, string method, IMessage request)
        where T : class, IMessage<T>, new()
    {
        using var client = new GrpcTestClient(_members[member].ClientUrl, Security.Root);
        GrpcReply<T>? reply = null;
        try
        {
            await Deadline.UntilAsync(
                async () =>
                {
                    reply = await GoClient.AttemptAsync<T>(client, method, request, TimeSpan.FromSeconds(3));
                    return reply.Status == GrpcStatus.OK;
                },
                s_limit);
        }
        catch (TimeoutException error)
        {
            throw new TimeoutException($"{method} keeps failing on m{member}: {reply?.Message}", error);
        }

        return reply!.Answer;
    }

    private async Task LaunchAsync(ServerTarget target)
    {
        await _syncs.BuildAsync();
        while (_disks.Count < 2 * Size)
            _disks.Add(await LoopDisk.CreateAsync(DiskMebibytes));
        string[] addresses = [.. Enumerable.Range(0, Size).Select(Network.AddressOf)];
        string[] flags = Security.ServerFlags(addresses);
        for (int i = 0; i < Size; i++)
        {
            var place = new ServerPlace($"m{i}", $"{addresses[i]}:2379", $"https://{addresses[i]}:2380")
            {
                ClientScheme = "https",
                InitialCluster = string.Join(',', addresses.Select(static (host, n) => $"m{n}=https://{host}:2380")),
                Launcher = [.. Network.NetworkOnlyLauncher(i), .. _syncs.LauncherOf(i)],
                Environment = new Dictionary<string, string>
                {
                    ["DOTNET_GCHeapHardLimit"] = $"{MemoryBytes:X}",
                    ["GOMEMLIMIT"] = $"{MemoryBytes}",
                },
            };
            _members.Add(ServerProcess.Create(
                target, place, DataDisk(i).DataDirectory, [.. flags, "--wal-dir", WalDisk(i).DataDirectory]));
            _members[i].Launch();
        }

        foreach (ServerProcess member in _members)
            await member.WaitUntilReadyAsync();
        await HealthyAsync();
        await Security.EnableAuthenticationAsync(_members[0].ClientUrl);
    }
}
