using System.Net;
using System.Net.Sockets;
using System.Runtime.Versioning;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Startup;

/// <summary>
/// Tests that a server that cannot start reports the reason and exits without damaging existing data.
/// </summary>
[SupportedOSPlatform("linux")]
public sealed class StartupTests
{
    [Fact]
    public async Task An_unknown_flag_is_named()
    {
        var result = await RunAsync("--no-such-flag", "1");
        Assert.Equal(2, result.ExitCode);
        Assert.Contains("no-such-flag", result.Output + result.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_url_of_another_scheme_is_named()
    {
        var result = await RunAsync("--listen-client-urls", "ftp://127.0.0.1:1", "--advertise-client-urls", "http://127.0.0.1:1");
        Assert.NotEqual(0, result.ExitCode);
        Assert.Contains("ftp://127.0.0.1:1", result.Output + result.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_host_name_to_listen_on_is_refused()
    {
        var result = await RunAsync("--listen-client-urls", "http://example.com:1", "--advertise-client-urls", "http://127.0.0.1:1");
        Assert.Equal(1, result.ExitCode);
        Assert.Contains("expected IP in URL for binding (http://example.com:1)", result.Output + result.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("Asia/Tokyo")]
    [InlineData("America/New_York")]
    public async Task A_new_member_starts_in_every_time_zone(string zone)
    {
        var place = ServerPlace.OnLoopback("default") with { Environment = new Dictionary<string, string> { ["TZ"] = zone } };
        using var directory = new TempDirectory();
        await using var server = ServerProcess.Create(ServerTarget.EtcdNet, place, directory.At("data"));
        await server.StartAsync();
        await AssertServesAsync(server);
    }

    [Fact]
    public async Task A_port_in_use_is_named_and_its_owner_goes_on()
    {
        await using var owner = await ServerProcess.StartAsync();
        using var directory = new TempDirectory();
        var port = FreePorts.Take(1)[0];
        var result = await RunAsync(
            "--data-dir", directory.At("data"), "--listen-client-urls", $"http://{owner.Endpoint}", "--advertise-client-urls", $"http://{owner.Endpoint}",
            "--listen-peer-urls", $"http://127.0.0.1:{port}", "--initial-advertise-peer-urls", $"http://127.0.0.1:{port}",
            "--initial-cluster", $"default=http://127.0.0.1:{port}");
        Assert.Equal(1, result.ExitCode);
        Assert.Contains("address already in use", result.Output + result.Error, StringComparison.OrdinalIgnoreCase);
        Assert.Contains(owner.Endpoint, result.Output + result.Error, StringComparison.Ordinal);
        await AssertServesAsync(owner);
    }

    [Fact]
    public async Task A_file_in_place_of_the_data_directory_is_refused_and_kept()
    {
        using var directory = new TempDirectory();
        var file = directory.At("data");
        await File.WriteAllTextAsync(file, "precious");
        var result = await RunAsync(Arguments(file));
        Assert.NotEqual(0, result.ExitCode);
        Assert.Contains(file, result.Output + result.Error, StringComparison.Ordinal);
        Assert.Equal("precious", await File.ReadAllTextAsync(file));
    }

    [Fact]
    public async Task The_data_directory_of_a_running_server_is_not_touched_by_a_second_one()
    {
        await using var owner = await ServerProcess.StartAsync();
        await AssertServesAsync(owner);
        await using (var second = Command.Start(owner.Target.Binary, Arguments(owner.DataDirectory)))
        {
            // EtcdNet exits, whereas a real etcd waits for the lock indefinitely.
            if (owner.Target.IsEtcdNet)
            {
                var result = await second.FinishAsync(TimeSpan.FromSeconds(15));
                Assert.Equal(1, result.ExitCode);
                Assert.Contains(owner.DataDirectory, result.Output + result.Error, StringComparison.Ordinal);
            }
        }

        await AssertServesAsync(owner);
        await owner.KillAsync();
        await owner.StartAsync();
        await AssertServesAsync(owner);
    }

    [Fact]
    public async Task Directories_that_others_may_use_are_warned_of()
    {
        using var directory = new TempDirectory();
        // A real etcd replaces its WAL directory with a new one.
        string[] wide = ServerTarget.UnderTest.IsEtcdNet ? [directory.At("data"), directory.At("wal")] : [directory.At("data")];
        foreach (var path in wide)
            Directory.CreateDirectory(path, (UnixFileMode)0x1ED);
        await using var member = await ServerProcess.StartAsync(null, directory.At("data"), "--wal-dir", directory.At("wal"));
        foreach (var path in wide)
            Assert.Contains($"\"msg\":\"check file permission\",\"error\":\"directory \\\"{path}\\\" exist, but the permission is \\\"drwxr-xr-x\\\". The recommended permission is \\\"-rwx------\\\"", member.Log, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Who_may_not_write_the_data_directory_is_told_so_before_the_start_too()
    {
        ServerTarget.RequireEtcdNet(); // a real etcd has no such command
        using var directory = new TempDirectory();
        var data = directory.At("closed/data");
        Directory.CreateDirectory(directory.At("closed"), UnixFileMode.UserRead | UnixFileMode.UserExecute);
        // Root can write anywhere unless it drops these capabilities.
        string[] launcher = System.Environment.IsPrivilegedProcess ? ["setpriv", "--bounding-set=-dac_override,-dac_read_search"] : ["env"];
        foreach (string[] words in new[] { [], new[] { "config", "check" } })
        {
            var refused = await Command.RunAsync(launcher[0], [.. launcher[1..], ServerTarget.UnderTest.Binary, .. words, .. Arguments(data)], limit: TimeSpan.FromSeconds(60));
            Assert.Equal(1, refused.ExitCode);
            Assert.Contains($"data directory {data} cannot be used: ", refused.Output + refused.Error, StringComparison.Ordinal);
            Assert.Contains("permission denied", refused.Output + refused.Error, StringComparison.OrdinalIgnoreCase);
        }
    }

    [Fact]
    public async Task A_member_that_has_data_needs_no_v2_discovery_any_more()
    {
        var place = ServerPlace.OnLoopback("m") with { InitialCluster = "" };
        using var directory = new TempDirectory();
        await using (var founder = ServerProcess.Create(ServerTarget.UnderTest, place, directory.At("data")))
        {
            await founder.StartAsync();
            await founder.TerminateAsync();
        }
        await using var member = ServerProcess.Create(ServerTarget.UnderTest, place, directory.At("data"), "--discovery=http://127.0.0.1:1/token");
        await member.StartAsync();
        await AssertServesAsync(member);
        Assert.Contains("discovery token is ignored since cluster already initialized", member.Log, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_flag_that_does_nothing_yet_is_refused_and_not_ignored()
    {
        ServerTarget.RequireEtcdNet(); // A real etcd supports this flag.
        using var directory = new TempDirectory();
        var result = await RunAsync("--discovery", "http://127.0.0.1:1/token", "--data-dir", directory.At("data"));
        Assert.NotEqual(0, result.ExitCode);
        Assert.Contains("--discovery", result.Output + result.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Memory_is_locked_when_that_is_wanted_and_allowed()
    {
        ServerTarget.RequireEtcdNet(); // a real etcd locks its database file only

        const int ipcLock = 14;
        var status = await File.ReadAllLinesAsync("/proc/self/status");
        var allowed = (Convert.ToUInt64(status.First(line => line.StartsWith("CapEff:", StringComparison.Ordinal)).Split('\t')[1], 16) >> ipcLock & 1) == 1;
        await using (var member = await ServerProcess.StartAsync())
            Assert.Equal(0, await LockedAsync(member));

        // Without the capability, the user's small memory lock limit applies.
        string[] drop = allowed ? ["setpriv", "--bounding-set=-ipc_lock"] : [];
        var place = ServerPlace.OnLoopback("limited") with { Launcher = ["prlimit", "--memlock=65536", .. drop] };
        await using (var limited = ServerProcess.Create(ServerTarget.UnderTest, place, null, "--memory-mlock"))
        {
            await limited.StartAsync();
            Assert.Contains("memory cannot be locked: Cannot allocate memory", limited.Log, StringComparison.Ordinal);
            await AssertServesAsync(limited);
        }

        Assert.SkipUnless(allowed, "needs permission to lock memory");
        foreach (var flag in (string[])["--memory-mlock", "--experimental-memory-mlock"])
        {
            await using var member = await ServerProcess.StartAsync(null, null, flag);
            Assert.True(await LockedAsync(member) > 1000);
            await AssertServesAsync(member);
        }

        static async Task<int> LockedAsync(ServerProcess member)
        {
            var lines = await File.ReadAllLinesAsync($"/proc/{member.Id}/status");
            return int.Parse(lines.First(line => line.StartsWith("VmLck:", StringComparison.Ordinal)).Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries)[1], System.Globalization.CultureInfo.InvariantCulture);
        }
    }

    [Fact]
    public async Task A_store_with_much_dead_space_is_defragmented_at_the_start()
    {
        ServerTarget.RequireEtcdNet(); // A real etcd has different file sizes.
        // Automatic space reclamation does not start below 64 MiB of dead data.
        await using var member = await ServerProcess.StartAsync(null, null, "--experimental-bootstrap-defrag-threshold-megabytes=4");
        Assert.Contains("skipping defragmentation", member.Log, StringComparison.Ordinal);
        using var client = new EtcdClient(member.ClientUrl);
        var value = new string('v', 1 << 20);
        for (var i = 0; i < 10; i++)
            _ = (await client.PutAsync("big", value)).Answer;
        _ = (await client.PutAsync("startup", "served")).Answer;
        _ = (await client.Grpc.CallAsync<CompactionResponse>("/etcdserverpb.KV/Compact", new CompactionRequest { Revision = 11, Physical = true })).Answer;
        await member.TerminateAsync();
        await member.StartAsync();
        await Deadline.UntilAsync(() => Task.FromResult(member.LogSinceStart.Contains("defragmented; size", StringComparison.Ordinal)), TimeSpan.FromSeconds(60));
        Assert.Contains("defragmenting at startup", member.LogSinceStart, StringComparison.Ordinal);
        var size = (await client.Grpc.CallAsync<StatusResponse>("/etcdserverpb.Maintenance/Status", new StatusRequest())).Answer.DbSize;
        Assert.InRange(size, 1, 6 << 20);
        await AssertServesAsync(member);
    }

    [Fact]
    public async Task Without_a_journal_its_output_is_refused()
    {
        Assert.SkipWhen(File.Exists("/run/systemd/journal/socket"), "needs a machine without a systemd journal");
        using var directory = new TempDirectory();
        var refused = await RunAsync(["--log-outputs", "systemd/journal", .. Arguments(directory.At("data"))]);
        Assert.Equal(1, refused.ExitCode);
        Assert.Contains("can't find journal", refused.Output + refused.Error, StringComparison.Ordinal);
        Assert.False(Directory.Exists(directory.At("data")));
    }

    [Fact]
    public async Task A_member_that_sets_its_local_address_connects_from_no_other()
    {
        ServerTarget.RequireEtcdNet(); // The feature gate is new in 3.6.

        // The member advertises an unassigned TEST-NET-1 address, so using it as the source address fails.
        foreach (var on in new[] { false, true })
        {
            var other = FreePorts.Take(1)[0];
            using var directory = new TempDirectory();
            using var listener = new TcpListener(IPAddress.Loopback, other);
            listener.Start();
            var place = ServerPlace.OnLoopback("m");
            await using var member = Command.Start(ServerTarget.UnderTest.Binary,
            [
                "--name", "m", "--data-dir", directory.At("data"), "--listen-client-urls", $"http://{place.Endpoint}", "--advertise-client-urls", $"http://{place.Endpoint}",
                "--listen-peer-urls", place.PeerUrl, "--initial-advertise-peer-urls", "http://192.0.2.1:2380",
                "--initial-cluster", $"m=http://192.0.2.1:2380,other=http://127.0.0.1:{other}", $"--feature-gates=SetMemberLocalAddr={on}", "--log-outputs=stdout",
            ]);
            if (on)
            {
                await ReadUntilAsync(member, "setting member local address");
                await ReadUntilAsync(member, "cannot connect from the member's local address 192.0.2.1");
                Assert.False(listener.Pending());
            }
            else
            {
                using var connection = await listener.AcceptTcpClientAsync().WaitAsync(TimeSpan.FromSeconds(60));
            }
        }
    }

    [Fact]
    public async Task A_log_directory_of_its_own_holds_what_was_acknowledged()
    {
        using var directory = new TempDirectory();
        var (data, log) = (directory.At("data"), directory.At("log"));
        await using (var member = await ServerProcess.StartAsync(dataDirectory: data, extraArguments: ["--wal-dir", log]))
        {
            await AssertServesAsync(member);
            await member.KillAsync();
            await member.StartAsync();
            using var client = new EtcdClient(member.ClientUrl);
            Assert.Equal("served", (await client.RangeAsync("startup")).Answer.Kvs.Single().Value.ToStringUtf8());
        }

        Assert.NotEmpty(Directory.GetFiles(log, "*", SearchOption.AllDirectories));
        Assert.False(Directory.Exists(Path.Combine(data, "member", "wal")));
        ServerTarget.RequireEtcdNet(); // A real etcd would bootstrap a new cluster over the data.
        var refused = await RunAsync(Arguments(data));
        Assert.Equal(1, refused.ExitCode);
        Assert.Contains($"--wal-dir {log}", refused.Output + refused.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(true, "fast-forwarding election ticks")]
    [InlineData(false, "skipping initial election tick advance")]
    public async Task The_first_election_of_a_cluster_is_shortened_unless_told_not_to(bool advance, string says)
    {
        // The timeout must be long enough that some of it remains after the members connect.
        await using var group = await ProcessCluster.StartAsync(new()
        {
            Flags = [$"--initial-election-tick-advance={advance}", $"--election-timeout={(advance ? 6000 : 1000)}"],
        });
        Assert.Contains(group, member => member.Log.Contains(says, StringComparison.Ordinal));
        Assert.DoesNotContain(group, member => member.Log.Contains(advance ? "skipping initial" : "fast-forwarding", StringComparison.Ordinal));
        await AssertServesAsync(group[0]);
    }

    private static async Task ReadUntilAsync(Command program, string text)
    {
        while (!(await program.ReadLineAsync()).Contains(text, StringComparison.Ordinal))
        {
        }
    }

    private static Task<CommandResult> RunAsync(params string[] arguments) =>
        Command.RunAsync(ServerTarget.UnderTest.Binary, arguments, limit: TimeSpan.FromSeconds(20));

    private static string[] Arguments(string data)
    {
        var ports = FreePorts.Take(2);
        var (client, peer) = ($"http://127.0.0.1:{ports[0]}", $"http://127.0.0.1:{ports[1]}");
        return
        [
            "--data-dir", data, "--listen-client-urls", client, "--advertise-client-urls", client,
            "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", $"default={peer}",
        ];
    }

    private static async Task AssertServesAsync(ServerProcess server)
    {
        using var client = new EtcdClient(server.ClientUrl);
        _ = (await client.PutAsync("startup", "served")).Answer;
        Assert.Equal("served", (await client.RangeAsync("startup")).Answer.Kvs.Single().Value.ToStringUtf8());
    }
}
