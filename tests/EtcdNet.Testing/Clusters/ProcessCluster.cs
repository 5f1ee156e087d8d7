using System.Collections;
using System.Diagnostics.CodeAnalysis;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Testing.Clusters;

/// <summary>
/// The harness for tests that need several server processes. As a list, it has the latest process of each member.
/// Disposal stops the members and saves their logs in <see cref="Logs"/>. Different members can be started and stopped
/// concurrently; nothing else is thread-safe.
/// </summary>
[SuppressMessage("Naming", "CA1710", Justification = "Being a list is a convenience, not the purpose of the type.")]
public sealed class ProcessCluster : IReadOnlyList<ServerProcess>, IAsyncDisposable
{
    /// <summary>The flag that makes a learner a replica.</summary>
    public const string ReplicaFlag = "--etcdnet-role=replica";

    /// <summary>
    /// The flag of clusters whose test <see cref="TestPhaseAttribute.SharesCores">shares the cores</see>, so that a
    /// busy machine causes no election. A later flag overrides it.
    /// </summary>
    public const string LongElectionTimeout = "--election-timeout=3000";

    private const int DiskMebibytes = 1024;
    private static readonly Lock s_logsGate = new();
    private readonly List<ClusterMember> _members = [];
    private readonly List<ClusterMember> _dropped = [];
    private readonly string _directory;
    private readonly bool _hasLongElectionTimeout = TestPhaseAttribute.SharesCores;
    private ClusterSecurity? _security;
    private NamespaceNetwork? _network;
    private SlowSyncs? _syncs;
    private string[] _tlsFlags = [];
    private bool _isDisposed;

    private ProcessCluster(ClusterOptions options)
    {
        Options = options;
        // The temporary directory may be a tmpfs, whose files would count against a memory cgroup.
        _directory = options.MemoryMebibytes > 0
            ? Directory.CreateDirectory(Path.Combine(ServerTarget.Artifacts(), $"data-{Guid.NewGuid():N}")).FullName
            : Directory.CreateTempSubdirectory("etcdnet-test-").FullName;
        string logs = Path.Combine(ServerTarget.Artifacts(), "cluster-logs", options.Name);
        lock (s_logsGate)
        {
            Logs = logs;
            for (int number = 2; Directory.Exists(Logs); number++)
                Logs = $"{logs}-{number}";
            Directory.CreateDirectory(Logs);
        }
    }

    /// <summary>How long the harness waits for something that has to happen.</summary>
    public static TimeSpan Limit { get; } = TimeSpan.FromSeconds(90);

    public ClusterOptions Options { get; }

    /// <summary>The directory that receives the logs of all members, including dropped ones.</summary>
    public string Logs { get; }

    /// <summary>The members, in the order in which they joined.</summary>
    public IReadOnlyList<ClusterMember> Members => _members;

    /// <summary>The members that were not created as replicas.</summary>
    public IReadOnlyList<ClusterMember> Voters => _members.FindAll(static member => !member.IsReplica);

    /// <summary>The members that were created as replicas.</summary>
    public IReadOnlyList<ClusterMember> Replicas => _members.FindAll(static member => member.IsReplica);

    /// <summary>The names and addresses of the members.</summary>
    public IReadOnlyList<ServerPlace> Places => [.. _members.Select(static member => member.Place)];

    /// <summary>host:port of every member, separated by commas.</summary>
    public string Endpoints => string.Join(',', Places.Select(static place => place.Endpoint));

    /// <summary>The URLs of the started members. With TLS, their clients are root by their certificate.</summary>
    public Endpoints RootEndpoints => new(this.Select(static server => server.ClientUrl)) { Tls = _security?.Root };

    /// <summary>The flags with which etcdctl and etcdnet connect as root.</summary>
    public IReadOnlyList<string> ToolFlags { get; private set; } = [];

    /// <summary>The password with which the harness logs in, once authentication is enabled.</summary>
    public string? RootPassword { get; set; }

    /// <summary>The flags for automatic joining, if <see cref="ClusterOptions.JoinListSize"/> is set.</summary>
    public string[] JoinFlags { get; private set; } = [];

    /// <summary>The flags for etcd's static bootstrap of the members that <see cref="JoinFlags"/> lists.</summary>
    public string[] StaticFlags => ["--initial-cluster", ListOf(Places.Take(Options.JoinListSize))];

    public ClusterSecurity Security => _security ?? throw Lacks(nameof(ClusterOptions.HasTls));

    public NamespaceNetwork Network => _network ?? throw Lacks(nameof(ClusterOptions.HasNamespaces));

    public SlowSyncs Syncs => _syncs ?? throw Lacks(nameof(ClusterOptions.HasSlowSyncs));

    /// <inheritdoc/>
    public int Count => _members.Count;

    /// <inheritdoc/>
    public ServerProcess this[int index] => _members[index].Server;

    /// <summary>Prepares the members without starting them. Skips the test if the machine lacks something.</summary>
    public static Task<ProcessCluster> CreateAsync(ClusterOptions options) =>
        CreateAsync(options, static _ => Task.CompletedTask);

    /// <summary>Starts a cluster and waits until it is <see cref="ClusterQueries.SettledAsync">settled</see>.</summary>
    public static Task<ProcessCluster> StartAsync(ClusterOptions options) => CreateAsync(options, async cluster =>
    {
        await cluster.StartAllAsync(cluster.JoinFlags);
        await cluster.SettledAsync();
        for (int i = 0; i < options.Replicas; i++)
            await cluster.AddReplicaAsync();
        if (options.HasAuthentication)
            await cluster.EnableAuthenticationAsync();
    });

    /// <summary>Returns a path in the cluster's directory. A member's name is that of its data directory.</summary>
    public string At(string name) => Path.Combine(_directory, name);

    /// <summary>Starts or restarts all members with additional flags, and waits until they serve clients.</summary>
    public async Task StartAllAsync(params string[] flags)
    {
        foreach (ClusterMember member in _members)
            await member.LaunchAsync(flags);
        await Task.WhenAll(this.Select(static server => server.WaitUntilReadyAsync()));
    }

    /// <summary>Creates the user root and enables authentication.</summary>
    public async Task EnableAuthenticationAsync(string password = ClusterSecurity.Password)
    {
        await ClusterSecurity.EnableAuthenticationAsync(this[0].ClientUrl, _security?.Root, password);
        RootPassword = password;
        ToolFlags = [.. _security?.ToolFlags("operator") ?? [], "--user", $"root:{password}"];
    }

    /// <summary>
    /// Creates a member at a loopback place without starting it. <c>initialCluster</c> must match the MemberAdd
    /// response.
    /// </summary>
    public ClusterMember Join(ServerPlace place, string initialCluster, ServerTarget? target = null)
    {
        int number = NextNumber();
        ClusterMember member = Add(number, target, place with { InitialCluster = initialCluster });
        // A dropped member may have had the same name.
        member.DataDirectory = At($"{place.Name}.{number}");
        Options.Configure?.Invoke(member);
        member.Prepare("--initial-cluster-state", "existing");
        return member;
    }

    /// <summary>
    /// Creates a replica of the EtcdNet under test, which is neither started nor known to the other members. In
    /// namespaces, only those that <see cref="ClusterOptions.Replicas"/> counts have a place.
    /// </summary>
    public async Task<ClusterMember> CreateReplicaAsync(params string[] flags)
    {
        int number = NextNumber();
        ClusterMember replica = Add(number, ServerTarget.EtcdNet, PlaceOf(number) with { InitialCluster = "" });
        replica.IsReplica = true;
        replica.Flags.AddRange([ReplicaFlag, .. flags]);
        await AttachDisksAsync(replica);
        Options.Configure?.Invoke(replica);
        replica.Prepare();
        return replica;
    }

    /// <summary>Creates a replica, adds it with MemberAdd, starts it, and waits until it serves clients.</summary>
    public async Task<ClusterMember> AddReplicaAsync(params string[] flags)
    {
        ClusterMember replica = await CreateReplicaAsync(flags);
        await AddLearnerAsync(replica);
        await replica.StartAsync();
        return replica;
    }

    /// <summary>Adds a created member with MemberAdd, and gives it the settings to join. Does not start it.</summary>
    public async Task AddLearnerAsync(ClusterMember learner)
    {
        var request = new MemberAddRequest { IsLearner = true, PeerURLs = { learner.Place.PeerUrl } };
        string last = "";
        await Deadline.UntilAsync(
            async () =>
            {
                ClusterMember leader = await this.LeaderAsync();
                var reply = await leader.TryCallAsync<MemberAddResponse>("Cluster/MemberAdd", request);
                // The error shows that an earlier attempt has succeeded.
                return reply.Status == GrpcStatus.OK || (last = reply.Message).EndsWith("already exists");
            },
            Limit,
            () => $"the addition of {learner}, which last returned: {last}");
        // The learner may ask any voter for the members.
        foreach (ClusterMember voter in Voters.Where(voter => voter != learner && voter.IsRunning))
            await voter.ServesAsync();
        learner.Place = learner.Place with { InitialCluster = ListOf(Places) };
        learner.Flags.Add("--initial-cluster-state=existing");
    }

    /// <summary>Deletes a member's data and prepares it to join again with the same name and addresses.</summary>
    public async Task RejoinAsync(ClusterMember member)
    {
        await member.WipeAsync();
        member.Place = member.Place with { InitialCluster = ListOf(Places) };
        member.Prepare("--initial-cluster-state", "existing");
    }

    /// <summary>Stops a removed member and drops it from the list.</summary>
    public Task DropAsync(ClusterMember member)
    {
        _members.Remove(member);
        _dropped.Add(member);
        return member.StopAsync();
    }

    /// <summary>Resumes all frozen members and disks, and ends all sync delays and network faults.</summary>
    public async Task RepairAsync()
    {
        foreach (ClusterMember member in _members)
        {
            member.Server.Thaw();
            await member.ThawDisksAsync();
            _syncs?.Clear(member.Number);
            await (_network?.PlugAsync(member.Number, isIn: true) ?? Task.CompletedTask);
        }

        await (_network?.HealAsync() ?? Task.CompletedTask);
    }

    /// <inheritdoc/>
    public IEnumerator<ServerProcess> GetEnumerator() =>
        _members.Select(static member => member.Server).GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        if (_isDisposed)
            return;
        _isDisposed = true;
        ClusterMember[] all = [.. _dropped, .. _members];
        try
        {
            foreach (ClusterMember member in all)
                await member.StopAsync();
        }
        finally
        {
            foreach (ClusterMember member in all)
                await File.AppendAllTextAsync(Path.Combine(Logs, $"{member}.log"), member.Log + "\n");
        }

        foreach (ClusterMember member in all)
        {
            member.Cgroup?.Dispose();
            await (member.Disk?.DisposeAsync() ?? ValueTask.CompletedTask);
            await (member.WalDisk?.DisposeAsync() ?? ValueTask.CompletedTask);
        }

        await (_network?.DisposeAsync() ?? ValueTask.CompletedTask);
        _syncs?.Dispose();
        _security?.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    private static async Task<ProcessCluster> CreateAsync(ClusterOptions options, Func<ProcessCluster, Task> start)
    {
        var cluster = new ProcessCluster(options);
        try
        {
            await cluster.PrepareAsync();
            await start(cluster);
            return cluster;
        }
        catch
        {
            await cluster.DisposeAsync();
            throw;
        }
    }

    private static string ListOf(IEnumerable<ServerPlace> places) =>
        string.Join(',', places.Select(static place => $"{place.Name}={place.PeerUrl}"));

    private static InvalidOperationException Lacks(string option) => new($"the cluster was created without {option}");

    private int NextNumber() => _members.Concat(_dropped).Max(static known => known.Number) + 1;

    private async Task PrepareAsync()
    {
        int count = Options.Size + Options.Replicas;
        if (Options.HasNamespaces)
            _network = await NamespaceNetwork.CreateAsync(count);
        if (Options.HasSlowSyncs)
            await (_syncs = new SlowSyncs()).BuildAsync();
        ServerPlace[] places = [.. Enumerable.Range(0, Options.Size).Select(PlaceOf)];
        if (Options.HasTls)
        {
            _security = new ClusterSecurity();
            _tlsFlags = _security.ServerFlags(
                _network is null ? ["127.0.0.1"] : [.. Enumerable.Range(0, count).Select(_network.AddressOf)]);
            // The certificate names no user of the cluster, so the tools depend on the password.
            ToolFlags = [.. _security.ToolFlags("operator"), "--user", $"root:{ClusterSecurity.Password}"];
        }

        string initialCluster = Options.JoinListSize > 0 ? "" : ListOf(places);
        for (int number = 0; number < places.Length; number++)
        {
            ClusterMember member =
                Add(number, Options.Targets?[number], places[number] with { InitialCluster = initialCluster });
            await AttachDisksAsync(member);
            Options.Configure?.Invoke(member);
        }

        if (Options.JoinListSize > 0)
        {
            JoinFlags = ["--etcdnet-join", string.Join(',', places[..Options.JoinListSize].Select(p => p.PeerUrl))];
            await File.WriteAllTextAsync(At("token"), "the token of this test cluster\n");
            if (!Options.HasTls)
                JoinFlags = [.. JoinFlags, "--etcdnet-join-token-file", At("token")];
        }
    }

    private ServerPlace PlaceOf(int number)
    {
        string name = Options.JoinListSize > 0 ? $"etcd-{number}" : $"m{number}";
        ServerPlace place = _network is null
            ? ServerPlace.OnLoopback(name)
            : _network.PlaceOf(number, name) with { Launcher = _network.NetworkOnlyLauncher(number) };
        if (_syncs is not null)
            place = place with { Launcher = [.. place.Launcher, .. _syncs.LauncherOf(number)] };
        return Options.HasTls ? place.WithPeerTls() with { ClientScheme = "https" } : place;
    }

    private ClusterMember Add(int number, ServerTarget? target, ServerPlace place)
    {
        var member = new ClusterMember(this, number, target ?? Options.Target ?? ServerTarget.UnderTest, place);
        _members.Add(member);
        if (Options.Replicas > 0 && member.Target.IsEtcdNet)
            member.Flags.Add($"--max-learners={Options.Replicas + 1}");
        if (_hasLongElectionTimeout)
            member.Flags.Add(LongElectionTimeout);
        member.Flags.AddRange([.. _tlsFlags, .. Options.Flags]);
        if (Options is { HasAuthentication: true, HasTls: false })
            member.Flags.Add("--bcrypt-cost=4");
        LimitMemory(member);
        return member;
    }

    private void LimitMemory(ClusterMember member)
    {
        long heap = (long)Options.HeapMebibytes << 20, container = (long)Options.MemoryMebibytes << 20;
        if (container > 0)
        {
            member.Cgroup = new DriveInfo(_directory).DriveFormat is "tmpfs" or "ramfs"
                ? null
                : MemoryCgroup.TryCreate(container);
            if (member.Cgroup is { } cgroup)
                member.Place = member.Place with { Launcher = [.. cgroup.Launcher, .. member.Place.Launcher] };
            else
                heap = container / 4 * 3;
        }

        if (heap > 0)
        {
            var environment = new Dictionary<string, string>(member.Place.Environment)
            {
                ["DOTNET_GCHeapHardLimit"] = $"{heap:X}",
                ["GOMEMLIMIT"] = $"{heap}",
            };
            member.Place = member.Place with { Environment = environment };
        }
    }

    private async Task AttachDisksAsync(ClusterMember member)
    {
        if (Options.Disks != ClusterDisks.None)
        {
            member.Disk = await LoopDisk.CreateAsync(DiskMebibytes);
            member.DataDirectory = member.Disk.DataDirectory;
        }

        if (Options.Disks == ClusterDisks.DataAndWal)
        {
            member.WalDisk = await LoopDisk.CreateAsync(DiskMebibytes);
            member.Flags.AddRange(["--wal-dir", member.WalDisk.DataDirectory]);
        }
    }
}
