using EtcdNet.Cluster.Tests.Histories;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Cluster.Tests.Faults;

/// <summary>Checks that a restart opens no member to anonymous clients.</summary>
public sealed class AccessRestartTests
{
    private const string Rejected = "etcdserver: user name is empty";

    [Fact]
    public async Task A_member_that_starts_alone_after_a_crash_enforces_authentication()
    {
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(new());
        await EnableAndCrashAsync(cluster);
        ClusterMember member = cluster.Members[2];
        await member.LaunchAsync();
        await member.Server.LogsAsync("serving clients anyway");
        GrpcReply<RangeResponse>? reply = null;
        await Deadline.UntilAsync(
            async () => (reply = await ReadAsync(member)).Status != GrpcStatus.Unavailable, ProcessCluster.Limit);
        Assert.Equal(Rejected, reply!.Message);
    }

    /// <summary>etcd stores its commit index only with entries.</summary>
    [Fact]
    public async Task A_member_with_a_stale_commit_index_waits_for_a_leader()
    {
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(new() { Target = ServerTarget.Oracle });
        await EnableAndCrashAsync(cluster);
        ClusterMember member = cluster.Members[2];
        member.Target = ServerTarget.EtcdNet;
        await member.LaunchAsync();
        // The commit index is current only if etcd happened to write another entry.
        await Deadline.UntilAsync(
            () => Task.FromResult(member.Server.LogSinceStart.Contains("serving clients", StringComparison.Ordinal)),
            ProcessCluster.Limit);
        Assert.NotEqual(GrpcStatus.OK, (await ReadAsync(member)).Status);

        await cluster.Members[0].LaunchAsync();
        await member.Server.WaitUntilReadyAsync();
        Assert.Equal(Rejected, (await ReadAsync(member)).Message);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_root_password_for_an_open_store_is_announced_and_then_enforced(bool looksDisabled)
    {
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(new());
        ClusterMember member = cluster.Members[0];
        await member.CallAsync<PutResponse>("KV/Put", new PutRequest { Key = ByteString.CopyFromUtf8("k") });
        if (looksDisabled)
        {
            await member.CallAsync<AuthUserAddResponse>("Auth/UserAdd", new AuthUserAddRequest { Name = "root" });
            await member.CallAsync<AuthUserGrantRoleResponse>(
                "Auth/UserGrantRole", new AuthUserGrantRoleRequest { User = "root", Role = "root" });
            await member.CallAsync<AuthUserChangePasswordResponse>(
                "Auth/UserChangePassword", new AuthUserChangePasswordRequest { Name = "root", Password = "other" });
            await member.Server.TerminateAsync();
            await member.StartAsync();
        }
        var password = new Dictionary<string, string> { ["ETCD_ROOT_PASSWORD"] = "secret" };
        Assert.Equal(GrpcStatus.OK, (await ReadAsync(member)).Status);
        Assert.True(await CheckWarnsAsync());

        member.Place = member.Place with { Environment = password };
        await member.StartAsync();
        Assert.Equal(Rejected, (await ReadAsync(member)).Message);
        await AllRejectAsync(cluster);
        Assert.False(await CheckWarnsAsync());
        await member.Server.TerminateAsync();
        Assert.False(await CheckWarnsAsync());

        async Task<bool> CheckWarnsAsync() => (await Command.RunAsync(
                ServerTarget.EtcdNet.Binary, ["config", "check", .. member.Server.Arguments], environment: password))
            .Output.Contains("ETCD_ROOT_PASSWORD enables authentication", StringComparison.Ordinal);
    }

    private static async Task EnableAndCrashAsync(ProcessCluster cluster)
    {
        await cluster.EnableAuthenticationAsync();
        await AllRejectAsync(cluster);
        await Task.WhenAll(cluster.Select(static server => server.KillAsync()));
    }

    private static Task AllRejectAsync(ProcessCluster cluster) => Task.WhenAll(cluster.Members.Select(static member =>
        Deadline.UntilAsync(async () => (await ReadAsync(member)).Message == Rejected, ProcessCluster.Limit)));

    private static async Task<GrpcReply<RangeResponse>> ReadAsync(ClusterMember member)
    {
        using var client = new GrpcTestClient(member.Server.ClientUrl, null);
        var request = new RangeRequest { Key = ByteString.CopyFromUtf8("k"), Serializable = true };
        return await GoClient.AttemptAsync<RangeResponse>(client, "KV/Range", request, TimeSpan.FromSeconds(10));
    }
}
