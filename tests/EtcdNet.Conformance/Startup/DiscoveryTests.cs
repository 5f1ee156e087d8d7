using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Startup;

/// <summary>Tests bootstrapping a cluster with v3 discovery, which etcd added in 3.6.</summary>
public sealed class DiscoveryTests
{
    public DiscoveryTests() =>
        Assert.SkipUnless(ServerTarget.UnderTest.AtLeast(3, 6), "does not apply to etcd before 3.6");

    [Fact]
    public async Task Members_come_to_the_cluster_that_a_real_etcd_founds_from_the_same_keys()
    {
        const string token = "3f6c8e1a";
        await using var service = await DiscoveryService.StartAsync();
        await service.SetSizeAsync(token, "3");
        await using var first = service.Member("first", token);
        first.Launch();
        await service.UntilRegisteredAsync(token, 1);
        // etcd 3.5 lacks v3 discovery, so the test registers it as 3.6 would and passes it the resulting member list.
        var place = ServerPlace.OnLoopback("etcd");
        await service.RegisterAsync(token, place.Name, place.PeerUrl);
        await using var last = service.Member("last", token, null, "--discovery-endpoints", $"127.0.0.1:{FreePorts.Take(1)[0]},http://{service.Server.Endpoint}");
        await last.StartAsync();
        var cluster = string.Join(',', (await service.RegisteredAsync(token)).Select(static pair => pair.Value.ToStringUtf8()));
        Assert.Equal($"first={first.PeerUrl},etcd={place.PeerUrl},last={last.PeerUrl}", cluster);

        var seen = new HashSet<(ulong Cluster, ulong Etcd)>();
        foreach (var member in new[] { first, last })
        {
            await member.WaitUntilReadyAsync();
            using var client = new EtcdClient(member.ClientUrl);
            _ = (await client.PutAsync("from", member.Name)).Answer;
            var answer = (await client.Grpc.CallAsync<MemberListResponse>("/etcdserverpb.Cluster/MemberList", new MemberListRequest())).Answer;
            Assert.Equal(3, answer.Members.Count);
            seen.Add((answer.Header.ClusterId, answer.Members.Single(m => m.PeerURLs.Contains(place.PeerUrl)).ID));
        }

        var (clusterId, etcdId) = Assert.Single(seen);
        await Task.WhenAll(first.KillAsync(), last.KillAsync());
        await using var etcd = ServerProcess.Create(ServerTarget.Oracle, place with { InitialCluster = cluster }, null, "--initial-cluster-token", token);
        etcd.Launch();
        await Deadline.UntilAsync(
            () => Task.FromResult(etcd.Log.Contains($"\"local-member-id\":\"{etcdId:x}\",\"cluster-id\":\"{clusterId:x}\"", StringComparison.Ordinal)), DiscoveryService.Limit);
    }

    [Fact]
    public async Task A_member_that_was_killed_finds_its_place_again_and_the_service_may_restart_meanwhile()
    {
        const string token = "again";
        // EtcdNet can also be the discovery service.
        await using var service = await DiscoveryService.StartAsync(ServerTarget.UnderTest);
        await service.SetSizeAsync(token, "2");
        await using var early = service.Member("early", token);
        early.Launch();
        await WaitingAsync(early);
        var before = Assert.Single(await service.RegisteredAsync(token));
        await early.KillAsync();
        early.Launch();
        await WaitingAsync(early);
        var after = Assert.Single(await service.RegisteredAsync(token));
        Assert.Equal((before.Key, before.Value, before.CreateRevision), (after.Key, after.Value, after.CreateRevision));

        await service.Server.KillAsync();
        await Deadline.UntilAsync(() => Task.FromResult(early.LogSinceStart.Contains("retry connecting to discovery service", StringComparison.Ordinal)), DiscoveryService.Limit);
        await service.Server.StartAsync();
        await using var late = service.Member("late", token);
        await Task.WhenAll(late.StartAsync(), early.WaitUntilReadyAsync());

        // A member with existing data does not contact the discovery service.
        await early.TerminateAsync();
        await service.Server.TerminateAsync();
        await early.StartAsync();
        Assert.Contains("discovery token is ignored since cluster already initialized", early.LogSinceStart, StringComparison.Ordinal);
        using var client = new EtcdClient(early.ClientUrl);
        _ = (await client.PutAsync("key", "value")).Answer;
    }

    [Fact]
    public async Task Who_cannot_take_part_is_told_why_and_leaves_nothing_behind()
    {
        await using var service = await DiscoveryService.StartAsync();
        const string other = "http://127.0.0.1:9";
        await service.SetSizeAsync("bad", "three");
        await service.SetSizeAsync("full", "1");
        await service.RegisterAsync("full", "other", other);
        await service.SetSizeAsync("name", "3");
        await service.RegisterAsync("name", "m", other);
        await service.SetSizeAsync("url", "2");
        await service.RegisterAsync("url", "other", "ftp://127.0.0.1:9");
        await service.SetSizeAsync("join", "3");
        await Task.WhenAll(
            RefusedAsync(service, "none", "discovery: size key not found: store the number of members at the "
                + "discovery service first (etcdctl put /_etcd/registry/TOKEN/_config/size 3)"),
            RefusedAsync(service, "bad", "discovery: size key is bad"),
            RefusedAsync(service, "full", "discovery: cluster is full: size 1, members "),
            RefusedAsync(service, "name", "discovery: found duplicate name"),
            RefusedAsync(service, "url", "discovery: invalid peer URL"),
            RefusedAsync(service, "join", "discovery URL should not be set when joining existing initial cluster", "--initial-cluster-state=existing"));
        foreach (var (token, registered) in new[] { ("full", 1), ("name", 1), ("join", 0) })
            Assert.Equal(registered, (await service.RegisteredAsync(token)).Count);
    }

    [Fact]
    public async Task Two_members_with_the_same_peer_url_are_found_out()
    {
        await using var service = await DiscoveryService.StartAsync();
        await service.SetSizeAsync("twin", "2");
        var place = ServerPlace.OnLoopback("one");
        await using var one = service.Member("one", "twin", place);
        one.Launch();
        await WaitingAsync(one);
        // The second member listens on other ports, as if it were on another machine.
        var elsewhere = ServerPlace.OnLoopback("two");
        await using var two = service.Member("two", "twin", place with { Endpoint = elsewhere.Endpoint }, "--listen-peer-urls", elsewhere.PeerUrl);
        two.Launch();
        await Deadline.UntilAsync(() => Task.FromResult(!one.IsRunning), DiscoveryService.Limit);
        Assert.Equal(1, await one.WaitForExitAsync());
        Assert.Contains("discovery: found duplicate id", one.Log, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Endpoints_that_cannot_be_reached_are_named_and_a_signal_ends_the_wait()
    {
        var endpoints = FreePorts.Take(2).Select(static port => $"http://127.0.0.1:{port}").ToArray();
        await using var member = ServerProcess.Create(
            ServerTarget.UnderTest, ServerPlace.OnLoopback("m") with { InitialCluster = "" }, null, "--discovery-token=t", $"--discovery-endpoints={string.Join(',', endpoints)}");
        member.Launch();
        await Deadline.UntilAsync(() => Task.FromResult(member.Log.Contains("retry connecting to discovery service", StringComparison.Ordinal)), DiscoveryService.Limit);
        Assert.All(endpoints, endpoint => Assert.Contains($"{endpoint}: Connection refused", member.Log, StringComparison.Ordinal));
        Assert.Equal(0, await member.TerminateAsync());
    }

    [Fact]
    public async Task The_service_may_ask_for_a_user()
    {
        await using var service = await DiscoveryService.StartAsync(extraArguments: ["--bcrypt-cost", "4"]);
        await service.SetSizeAsync("user", "1");
        await service.CallAsync<AuthUserAddResponse>("/etcdserverpb.Auth/UserAdd", new AuthUserAddRequest { Name = "root", Password = "secret" });
        await service.CallAsync<AuthRoleAddResponse>("/etcdserverpb.Auth/RoleAdd", new AuthRoleAddRequest { Name = "root" });
        await service.CallAsync<AuthUserGrantRoleResponse>("/etcdserverpb.Auth/UserGrantRole", new AuthUserGrantRoleRequest { User = "root", Role = "root" });
        await using (var before = service.Member("before", "user", null, "--discovery-user=root:secret"))
        {
            // Credentials are harmless while authentication is disabled.
            await before.StartAsync();
        }

        await service.SetSizeAsync("user2", "1");
        await service.CallAsync<AuthEnableResponse>("/etcdserverpb.Auth/AuthEnable", new AuthEnableRequest());
        await Task.WhenAll(
            RefusedAsync(service, "user2", "authentication failed, invalid user ID or password", "--discovery-user=root", "--discovery-password=wrong"),
            RefusedAsync(service, "user2", "etcdserver: user name is empty"));
        await using var member = service.Member("m", "user2", null, "--discovery-user=root", "--discovery-password=secret");
        await member.StartAsync();
        Assert.DoesNotContain("secret", member.Log, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_service_may_be_behind_tls()
    {
        using var certificates = new TestCertificates();
        using var strangers = new TestCertificates();
        var server = certificates.Issue("server");
        var (certificate, key) = certificates.Issue("client");
        var place = ServerPlace.OnLoopback("discovery");
        var secure = $"https://127.0.0.1:{FreePorts.Take(1)[0]}";
        // The test itself uses the plaintext port.
        await using var service = await DiscoveryService.StartAsync(null, place,
            "--listen-client-urls", $"http://{place.Endpoint},{secure}", "--cert-file", server.Certificate, "--key-file", server.Key,
            "--client-cert-auth", "--trusted-ca-file", certificates.Authority);
        await service.SetSizeAsync("tls", "1");
        string[] identity = ["--discovery-cert", certificate, "--discovery-key", key];
        await TriesInVainAsync(
            "certificate signed by unknown authority", [.. identity, "--discovery-cacert", strangers.Authority]);
        await TriesInVainAsync("set --discovery-cert and --discovery-key", ["--discovery-cacert", certificates.Authority]);
        await RefusedAsync(
            service, "tls", $"--discovery-cacert {key}: the file contains a private key",
            [.. identity, "--discovery-cacert", key]);
        await using (var careless = Member("tls", [.. identity, "--discovery-insecure-skip-tls-verify"]))
            await careless.StartAsync();
        await service.SetSizeAsync("tls2", "1");
        await using var member = Member("tls2", [.. identity, "--discovery-cacert", certificates.Authority]);
        await member.StartAsync();

        ServerProcess Member(string token, string[] arguments) => service.Member("m", token, null, ["--discovery-endpoints", secure, .. arguments]);

        async Task TriesInVainAsync(string reason, string[] arguments)
        {
            await using var member = Member("tls", arguments);
            member.Launch();
            await Deadline.UntilAsync(() => Task.FromResult(member.Log.Contains("retry connecting to discovery service", StringComparison.Ordinal)), DiscoveryService.Limit);
            Assert.Contains(reason, member.Log, StringComparison.Ordinal);
            Assert.Empty(await service.RegisteredAsync("tls"));
        }
    }

    private static Task WaitingAsync(ServerProcess member) => Deadline.UntilAsync(
        () => Task.FromResult(member.LogSinceStart.Contains("waiting for peers from discovery service", StringComparison.Ordinal)), DiscoveryService.Limit);

    private static async Task RefusedAsync(DiscoveryService service, string token, string message, params string[] arguments)
    {
        await using var member = service.Member("m", token, null, arguments);
        var result = await Command.RunAsync(member.Target.Binary, member.Arguments, limit: DiscoveryService.Limit);
        Assert.Equal(1, result.ExitCode);
        Assert.Contains(message, result.Output + result.Error, StringComparison.Ordinal);
        Assert.False(Directory.Exists(member.DataDirectory));
    }
}
