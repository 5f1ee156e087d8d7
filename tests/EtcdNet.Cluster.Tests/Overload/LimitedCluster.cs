using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Cluster.Tests.Overload;

/// <summary>Three members on 127.0.0.1 with TLS, authentication and a memory cgroup each.</summary>
internal sealed class LimitedCluster(int mebibytes, string transport) : IAsyncDisposable
{
    private readonly List<MemoryCgroup> _cgroups = [];

    // The temporary directory may be a tmpfs, whose files would count against the memory limit.
    private readonly string _data = Path.Combine(ServerTarget.Artifacts(), $"overload-data-{Guid.NewGuid():N}");

    /// <summary>How long anything that has to succeed may take.</summary>
    public static TimeSpan Patience { get; } = TimeSpan.FromSeconds(120);

    public List<LimitedMember> Members { get; } = [];

    public ClusterSecurity Security { get; } = new();

    /// <summary>The endpoints for clients that are root by their certificate.</summary>
    public Endpoints Endpoints =>
        new(Members.Select(static member => member.Server.ClientUrl)) { Tls = Security.Root };

    /// <summary>The directory that receives the members' logs on disposal.</summary>
    public string Logs { get; } =
        Path.Combine(ServerTarget.Artifacts(), "cluster-logs", $"overload-{mebibytes}-{transport}");

    public async Task StartAsync()
    {
        Directory.CreateDirectory(Logs);
        Directory.CreateDirectory(_data);
        Skip.If(new DriveInfo(_data).DriveFormat is "tmpfs" or "ramfs", "needs the artifacts directory on a disk");
        ServerPlace[] places =
        [
            .. Enumerable.Range(0, 3).Select(static number => ServerPlace.OnLoopback($"m{number}")).Select(
                static place => place with { ClientScheme = "https", PeerUrl = place.PeerUrl.Replace("p:", "ps:") }),
        ];
        string all = string.Join(',', places.Select(static place => $"{place.Name}={place.PeerUrl}"));
        string[] flags =
        [
            .. Security.ServerFlags("127.0.0.1"), "--enable-v2", "--election-timeout=5000",
            $"--quota-backend-bytes={8L << 30}",
        ];
        var environment = new Dictionary<string, string> { ["ETCD_ETCDNET_TRANSPORT"] = transport };
        foreach (ServerPlace place in places)
        {
            _cgroups.Add(new MemoryCgroup((long)mebibytes << 20));
            var server = ServerProcess.Create(
                ServerTarget.UnderTest,
                place with { InitialCluster = all, Launcher = _cgroups[^1].Launcher, Environment = environment },
                Path.Combine(_data, place.Name),
                flags);
            Members.Add(new LimitedMember(server, _cgroups[^1]));
            server.Launch();
        }

        foreach (LimitedMember member in Members)
            await member.Server.WaitUntilReadyAsync();
        await Security.EnableAuthenticationAsync(Members[0].Server.ClientUrl);
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        foreach (LimitedMember member in Members)
            await member.Server.DisposeAsync();
        _cgroups.ForEach(static cgroup => cgroup.Dispose());
        Security.Dispose();
        Directory.Delete(_data, recursive: true);
        foreach (LimitedMember member in Members)
            await File.WriteAllTextAsync(Path.Combine(Logs, $"{member.Server.Name}.log"), member.Server.Log);
    }
}
