using System.Text.Json;
using EtcdNet.Conformance.EtcdCtl;
using EtcdNet.Conformance.Maintenance;
using EtcdNet.Conformance.Tls;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Commands;

/// <summary>Tests <c>etcdnet snapshot save</c> with authentication, certificates and unresponsive servers.</summary>
public sealed class SaveTests : IDisposable
{
    private readonly TempDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task A_save_that_fails_leaves_the_earlier_file()
    {
        ServerTarget.RequireEtcdNet();
        string file = _directory.At("saved.db");
        await File.WriteAllTextAsync(file, "of yesterday");
        int port = FreePorts.Take(1)[0];
        await EtcdNetCommand.AssertRefusedAsync("Connection refused", "snapshot", "save", file, "--endpoints", $"127.0.0.1:{port}");
        await using ServerProcess server = await ServerProcess.StartAsync();
        using var client = new EtcdClient(server.ClientUrl);
        await ServerContents.AddUsersAsync(client);
        await ServerContents.AskAsync<AuthEnableResponse>(client, "AuthEnable", new AuthEnableRequest());
        await EtcdNetCommand.AssertRefusedAsync("user name is empty", "snapshot", "save", file, "--endpoints", server.Endpoint);
        await EtcdNetCommand.AssertRefusedAsync("authentication failed", "snapshot", "save", file, "--endpoints", server.Endpoint, "--user", "root:wrong");
        Assert.Equal("of yesterday", await File.ReadAllTextAsync(file));
        Assert.Equal([file], Directory.GetFiles(_directory.Path));
        var variables = new Dictionary<string, string> { ["ETCDCTL_API"] = "3", ["ETCDCTL_ENDPOINTS"] = server.Endpoint, ["ETCDCTL_USER"] = "root" };
        CommandResult saved = await Command.RunAsync(ServerTarget.EtcdNet.Binary, ["snapshot", "save", file], "secret\n", variables);
        Assert.True(saved.ExitCode == 0, saved.Error);
        Assert.Equal([file], Directory.GetFiles(_directory.Path));
        await EtcdNetCommand.SucceedAsync("snapshot", "verify", file);
        saved = await EtcdNetCommand.RunAsync(
            "--endpoints", server.Endpoint, "--user=root:secret", "-w", "json", "snapshot", "save", file);
        Assert.True(saved.ExitCode == 0, saved.Error);
        using JsonDocument json = JsonDocument.Parse(saved.Output);
        Assert.Equal(file, json.RootElement.GetProperty("path").GetString());
        Assert.Equal(new FileInfo(file).Length, json.RootElement.GetProperty("size").GetInt64());
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_voter_and_a_learner_need_a_quorum_or_the_flag(bool ofEtcd)
    {
        ServerTarget.RequireEtcdNet();
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(
            new() { Size = 2, Target = ofEtcd ? ServerTarget.Oracle : ServerTarget.EtcdNet });
        ClusterMember learner = cluster.Join(ServerPlace.OnLoopback("learner"), "", cluster[0].Target);
        await cluster.AddLearnerAsync(learner);
        await learner.StartAsync();
        using var shell = new ToolShell(usesEtcdNet: true, cluster[0].Endpoint);
        string[] endpoints = [cluster[0].Endpoint, learner.Place.Endpoint];
        foreach (string endpoint in endpoints)
        {
            CommandResult saved = await shell.RunAsync($"""
                etcdctl put k "for {endpoint}" > log
                ETCDCTL_ENDPOINTS={endpoint} etcdnet snapshot save s.db > log && grep -aq "for {endpoint}" s.db
                """);
            Assert.True(saved.ExitCode == 0, saved.Error);
        }

        await cluster[1].KillAsync();
        foreach (string endpoint in endpoints)
        {
            CommandResult result = await shell.RunAsync($"""
                export ETCDCTL_ENDPOINTS={endpoint}; cp s.db copy
                etcdnet snapshot save s.db 2> file & etcdnet snapshot save - 2> pipe; echo $?; wait $!; echo $?
                cmp s.db copy; grep -c -e --consistency=s file pipe
                etcdnet snapshot save s.db --consistency=s; etcdctl snapshot save s.db
                """);
            Assert.Equal("1\n1\nfile:1\npipe:1\nSnapshot saved at s.db\nSnapshot saved at s.db\n", result.Output);
        }
    }

    [Theory]
    [InlineData("")]
    [InlineData("--compress")]
    public async Task A_file_with_a_higher_revision_is_kept(string flag)
    {
        ServerTarget.RequireEtcdNet();
        await using ServerProcess lost = await ServerProcess.StartAsync(), fresh = await ServerProcess.StartAsync();
        using var shell = new ToolShell(usesEtcdNet: true, lost.Endpoint);
        CommandResult result = await shell.RunAsync($$"""
            save() { ETCDCTL_ENDPOINTS=$1 etcdnet snapshot save s.db {{flag}} > log || echo failed; echo s.db*; }
            etcdctl put k 1 > log; save {{lost.Endpoint}}; etcdctl put k 2 > log; save {{lost.Endpoint}}; cp s.db copy
            save {{fresh.Endpoint}}; save {{fresh.Endpoint}}; cmp copy s.db.revision-3
            cp copy s.db; save {{fresh.Endpoint}}
            """);
        Assert.Equal(
            "s.db\ns.db\ns.db s.db.revision-3\ns.db s.db.revision-3\ns.db s.db.revision-3 s.db.revision-3.2\n",
            result.Output);
        Assert.Contains("kept the earlier file", result.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_file_that_cannot_be_checked_is_replaced_only_with_a_quorum()
    {
        ServerTarget.RequireEtcdNet();
        await using ServerProcess server = await ServerProcess.StartAsync();
        using var shell = new ToolShell(usesEtcdNet: true, server.Endpoint);
        CommandResult result = await shell.RunAsync("""
            echo earlier > s.db
            flock s.db etcdnet snapshot save s.db --consistency=s; cat s.db
            flock s.db etcdnet snapshot save s.db
            """);
        Assert.Equal((0, "earlier\nSnapshot saved at s.db\n"), (result.ExitCode, result.Output));
        Assert.Contains("cannot check whether s.db is newer", result.Error, StringComparison.Ordinal);
        Assert.Contains("cannot read the earlier file's revision", result.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Certificates_are_shown_and_asked_for(bool ofEtcd)
    {
        ServerTarget.RequireEtcdNet();
        using var authority = new TestCertificates();
        (string certificate, string key) = authority.Issue("client");
        string file = _directory.At("saved.db");
        await using SecureServer server = await SecureServer.StartAsync(
            ofEtcd ? ServerTarget.Oracle : ServerTarget.EtcdNet, authority, "--trusted-ca-file", authority.Authority, "--client-cert-auth");
        string[] save = ["snapshot", "save", file, "--endpoints", server.Url];
        await EtcdNetCommand.AssertRefusedAsync("certificate", save);
        await EtcdNetCommand.AssertRefusedAsync("set --cert and --key", [.. save, "--cacert", authority.Authority]);
        await EtcdNetCommand.AssertRefusedAsync($"--cacert {_directory.At("none")}: ", [.. save, "--cacert", _directory.At("none")]);
        Assert.Empty(Directory.GetFiles(_directory.Path));
        await EtcdNetCommand.SucceedAsync([.. save, "--cacert", authority.Authority, "--cert", certificate, "--key", key]);
        await EtcdNetCommand.SucceedAsync("snapshot", "verify", file);
    }

    [Fact]
    public async Task The_server_certificate_is_validated_as_by_etcdctl()
    {
        ServerTarget.RequireEtcdNet();
        using var root = new TestCertificates("root");
        using var intermediate = new TestCertificates("intermediate", root);
        await using SecureServer server = await SecureServer.StartAsync(ServerTarget.EtcdNet, intermediate);
        string[] save = ["snapshot", "save", _directory.At("saved.db"), "--cacert", intermediate.Authority];

        await EtcdNetCommand.SucceedAsync([.. save, "--endpoints", server.Url]);
        await EtcdNetCommand.AssertRefusedAsync(
            "wanted to match localhost", [.. save, "--endpoints", server.Url.Replace("127.0.0.1", "localhost")]);
    }
}
