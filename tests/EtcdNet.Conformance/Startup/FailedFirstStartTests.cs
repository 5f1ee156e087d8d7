using System.Net;
using System.Net.Sockets;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Startup;

/// <summary>
/// Tests that a failed first startup does not bootstrap a member. Otherwise the member would ignore the corrected
/// configuration, and three members could form two healthy clusters.
/// </summary>
public sealed class FailedFirstStartTests
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);

    // The flags that cause each failure. They are appended to a working command line and override earlier flags.
    private static readonly Dictionary<string, Func<Scene, string[]>> s_failures = new()
    {
        ["the client port is taken"] = static scene => [$"--listen-client-urls=http://{scene.Taken}", $"--advertise-client-urls=http://{scene.Taken}"],
        ["one of two client ports is taken"] = static scene => [$"--listen-client-urls=http://{scene.Free},http://{scene.Taken}"],
        ["the port for HTTP clients is taken"] = static scene => [$"--listen-client-http-urls=http://{scene.Taken}"],
        ["the peer port is taken"] = static scene => [$"--listen-peer-urls=http://{scene.Taken}"],
        ["the metrics port is taken"] = static scene => [$"--listen-metrics-urls=http://{scene.Taken}"],
        ["two listeners want one port"] = static scene => [$"--listen-client-urls=http://{scene.Free}", $"--listen-metrics-urls=http://{scene.Free}"],
        ["clients and members are given one port"] = static scene => [$"--listen-client-urls=http://{scene.Free}", $"--listen-peer-urls=http://{scene.Free}"],
        ["the address is not of this machine"] = static _ => ["--listen-client-urls=http://192.0.2.1:2379"],
        ["the socket's directory does not exist"] = static scene => [$"--listen-client-urls=unix://{scene.Missing}/socket"],
        ["the socket's path is too long"] = static scene => [$"--listen-client-urls=unix://{scene.Missing}/{new string('s', 100)}"],
        ["the token's key cannot be read"] = static scene => [$"--auth-token=jwt,sign-method=RS256,pub-key={scene.Missing},priv-key={scene.Missing}"],
        ["the log cannot be written"] = static scene => [$"--log-outputs={scene.Missing}/log"],
        ["the directory of the log is a file"] = static scene => [$"--wal-dir={ServerTarget.UnderTest.Binary}"],
        ["the member is missing in its cluster"] = static scene => [$"--initial-cluster=other=http://{scene.Free}"],
        ["the cluster to join does not answer"] = static scene => [$"--initial-cluster=m={scene.PeerUrl},other=http://{scene.Free}", "--initial-cluster-state=existing"],
    };

    [Fact]
    public async Task Starts_that_fail_found_nothing_and_the_corrected_one_finds_nothing()
    {
        ServerTarget.RequireEtcdNet(); // A real etcd fails on a different set of errors.
        using var scene = new Scene();
        foreach (var (failure, arguments) in s_failures)
        {
            await using var wrong = ServerProcess.Create(ServerTarget.UnderTest, scene.First, scene.Data, arguments(scene));
            wrong.Launch();
            Assert.True(await ExitCodeOfAsync(wrong) is 1 or 2, $"{failure}: {wrong.Log}");
            Assert.False(wrong.Log.Contains("stacktrace", StringComparison.Ordinal), $"{failure}: {wrong.Log}");
            Assert.False(File.Exists(scene.Marker), $"{failure}: {wrong.Log}");
        }

        await AssertFoundsAsync(scene);
    }

    [Fact]
    public async Task Too_few_descriptors_found_nothing()
    {
        ServerTarget.RequireEtcdNet();
        using var scene = new Scene();
        await using var wrong = ServerProcess.Create(ServerTarget.UnderTest, scene.First with { Launcher = ["prlimit", "--nofile=150"] }, scene.Data);
        wrong.Launch();
        Assert.Equal(1, await ExitCodeOfAsync(wrong));
        Assert.False(File.Exists(scene.Marker), wrong.Log);
    }

    /// <summary>The member waits for a peer with a wrong URL. Each case stops it at a different log line.</summary>
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(4)]
    public async Task A_founder_that_was_killed_before_it_met_anybody_begins_again(int line)
    {
        ServerTarget.RequireEtcdNet(); // a real etcd ignores the corrected flag
        using var scene = new Scene();
        await using var wrong = ServerProcess.Create(ServerTarget.UnderTest, scene.First with { InitialCluster = $"m={scene.PeerUrl},other=http://{scene.Free}" }, scene.Data);
        var lines = 0;
        wrong.LineWritten = _ =>
        {
            if (Interlocked.Increment(ref lines) == line)
                wrong.SendKill();
        };
        wrong.Launch();
        await ExitCodeOfAsync(wrong);
        await AssertFoundsAsync(scene);
    }

    [Fact]
    public async Task A_founder_that_waited_in_vain_joins_the_cluster_that_the_corrected_flags_name()
    {
        ServerTarget.RequireEtcdNet();
        using var scene = new Scene();
        await using var running = await ServerProcess.StartAsync();
        using var client = new EtcdClient(running.ClientUrl);
        var add = new MemberAddRequest { IsLearner = true };
        add.PeerURLs.Add(scene.PeerUrl);
        var added = (await client.Grpc.CallAsync<MemberAddResponse>("/etcdserverpb.Cluster/MemberAdd", add)).Answer;

        await using var wrong = ServerProcess.Create(ServerTarget.UnderTest, scene.First with { InitialCluster = $"m={scene.PeerUrl},other=http://{scene.Free}" }, scene.Data);
        wrong.Launch();
        await Deadline.UntilAsync(() => Task.FromResult(wrong.Log.Contains("no leader", StringComparison.Ordinal)), s_limit);
        // A graceful shutdown writes the bootstrap state to a checkpoint.
        Assert.Equal(0, await wrong.TerminateAsync());

        var place = scene.First with { InitialCluster = $"default={running.PeerUrl},m={scene.PeerUrl}" };
        await using var corrected = ServerProcess.Create(ServerTarget.UnderTest, place, scene.Data, "--initial-cluster-state=existing");
        await corrected.StartAsync();
        using var joined = new EtcdClient(corrected.ClientUrl);
        var status = (await joined.StatusAsync()).Answer;
        Assert.Equal((added.Member.ID, added.Header.ClusterId), (status.Header.MemberId, status.Header.ClusterId));
    }

    /// <summary>Waits for the server to exit. Even a failing startup can be slow on a busy machine.</summary>
    private static async Task<int> ExitCodeOfAsync(ServerProcess server)
    {
        await Deadline.UntilAsync(() => Task.FromResult(!server.IsRunning), s_limit);
        return await server.WaitForExitAsync();
    }

    /// <summary>Asserts that the member bootstraps with the corrected flags, including a new peer URL.</summary>
    private static async Task AssertFoundsAsync(Scene scene)
    {
        var place = ServerPlace.OnLoopback("m");
        await using var member = ServerProcess.Create(ServerTarget.UnderTest, place, scene.Data);
        await member.StartAsync();
        using var client = new EtcdClient(member.ClientUrl);
        var members = (await client.Grpc.CallAsync<MemberListResponse>("/etcdserverpb.Cluster/MemberList", new MemberListRequest())).Answer.Members;
        Assert.Equal(place.PeerUrl, Assert.Single(Assert.Single(members).PeerURLs));
        _ = (await client.PutAsync("startup", "served")).Answer;
    }

    /// <summary>A data directory that does not exist yet, and a port that is already in use.</summary>
    private sealed class Scene : IDisposable
    {
        private readonly TempDirectory _directory = new();
        private readonly TcpListener _owner = new(IPAddress.Loopback, FreePorts.Take(1)[0]);

        public Scene() => _owner.Start();

        public ServerPlace First { get; } = ServerPlace.OnLoopback("m");

        public string PeerUrl => First.PeerUrl;

        public string Data => _directory.At("data");

        /// <summary>The file that marks a bootstrapped member.</summary>
        public string Marker => Path.Combine(Data, "member", "format");

        public string Missing => _directory.At("missing");

        public string Taken => _owner.LocalEndpoint.ToString()!;

        public string Free { get; } = $"127.0.0.1:{FreePorts.Take(1)[0]}";

        public void Dispose()
        {
            _owner.Dispose();
            _directory.Dispose();
        }
    }
}
