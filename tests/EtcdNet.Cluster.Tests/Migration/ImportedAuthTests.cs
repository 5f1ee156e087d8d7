using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;
using Google.Protobuf;
using Access = EtcdNet.Protocol.Authpb.Permission.Types.Type;

namespace EtcdNet.Cluster.Tests.Migration;

/// <summary>Tests passwords, names and permissions that only etcd, or only etcd 3.4, could store.</summary>
public sealed class ImportedAuthTests
{
    private const string Denied = "permission denied";

    [Fact]
    public async Task A_sole_member_allows_what_etcd_allowed()
    {
        await using ProcessCluster cluster = await StartEtcdAsync(1);
        ClusterMember member = cluster.Members[0];
        await AssertAccessAsync(member);
        // The last entry is a write that etcd has denied, and which the import applies again.
        await FailsAsync(member, "etcdctl --user app:pw put secret changed", Denied);
        await SwitchAsync(cluster, ServerTarget.EtcdNet);
        Assert.DoesNotContain("error:", (await CheckAsync(member)).Output, StringComparison.Ordinal);

        await member.StartAsync();

        await AssertAccessAsync(member);
        Assert.Equal("kept", await ValueAsync(member));
        await SucceedsAsync(member, @"printf 'caf\xe9\n' | etcdnet get own --user latin");
        await FailsAsync(member, @"printf 'caf\xe8\n' | etcdnet get own --user latin", "invalid user ID or password");
        await FailsAsync(member, @"etcdnet get own --user $'latin:caf\xe9'", "not UTF-8");
        await FailsAsync(member, @"ETCDCTL_PASSWORD=$'caf\xe9' etcdnet get own --user latin", "not UTF-8");
        string root = $"--user root:{cluster.RootPassword}";
        await SucceedsAsync(member, $@"printf '\xfc\n' | etcdnet user passwd latin {root}");
        await SucceedsAsync(member, @"etcdctl get own --user $'latin:\xfc'");
        await FailsAsync(member, $@"etcdctl user add $'m\xfcller:pw' {root}", "must be UTF-8");
        await FailsAsync(member, @"etcdctl get own --user $'m\xfcller:pw'", "invalid user ID or password");
    }

    [Theory]
    [InlineData(2, "true", "has a permission with an empty key")]
    [InlineData(1, @"etcdctl user add $'m\xfcller:pw' --user root:pw", "(hex 6dfc6c6c6572) in bucket authUsers")]
    public async Task An_import_that_could_open_access_is_refused(int size, string step, string expected)
    {
        await using ProcessCluster cluster = await StartEtcdAsync(size);
        ClusterMember member = cluster.Members[0];
        await SucceedsAsync(member, step);
        // etcd writes its database some time after it has answered.
        await Deadline.UntilAsync(
            async () => await CheckAsync(member) is { ExitCode: 1 } check && check.Output.Contains(expected),
            ProcessCluster.Limit);
        await SwitchAsync(cluster, ServerTarget.EtcdNet);

        await member.LaunchAsync();

        await Deadline.UntilAsync(() => Task.FromResult(!member.IsRunning), ProcessCluster.Limit);
        await Deadline.UntilAsync(() => Task.FromResult(member.Log.Contains(expected)), ProcessCluster.Limit);
        foreach (ClusterMember each in cluster.Members)
            each.Target = ServerTarget.Installed;
        await cluster.StartAllAsync();
        Assert.Equal("kept", await ValueAsync(member));
    }

    [Fact]
    public async Task A_backup_and_a_data_directory_of_the_release_open_complete()
    {
        await using ProcessCluster cluster = await StartEtcdAsync(1);
        ClusterMember member = cluster.Members[0];
        const string Describe = "etcdctl user list; etcdctl role list; etcdctl role get app";
        string root = $"export ETCDCTL_USER=root:{cluster.RootPassword}", backup = cluster.At("backup.db");
        // Release 0.4.0 stored this name for one that was not UTF-8.
        await SucceedsAsync(member, $"""
            {root}; name=$'m\xef\xbf\xbdller'
            etcdctl role add "$name"; etcdctl user add "$name:pw"; etcdctl user grant-role "$name" "$name"
            """);
        await SwitchAsync(cluster, ServerTarget.PreviousRelease);
        await member.StartAsync();
        await SucceedsAsync(member, $"{root}; etcdctl snapshot save '{backup}'");
        string stored = (await RunAsync(member, $"{root}; {Describe}")).Output;
        Assert.Contains("m\uFFFDller", stored, StringComparison.Ordinal);
        await SwitchAsync(cluster, ServerTarget.EtcdNet);
        await AssertOpensAsync();

        await member.Server.TerminateAsync();
        string restored = cluster.At("restored");
        await SucceedsAsync(member, $"etcdnet snapshot restore '{backup}' --data-dir '{restored}' "
            + $"--name {member.Place.Name} --initial-advertise-peer-urls {member.Place.PeerUrl} "
            + $"--initial-cluster {member.Place.Name}={member.Place.PeerUrl}");
        member.DataDirectory = restored;
        await AssertOpensAsync();

        async Task AssertOpensAsync()
        {
            await member.StartAsync();
            Assert.Equal(stored, (await RunAsync(member, $"{root}; {Describe}")).Output);
            Assert.Equal("kept", await ValueAsync(member));
            await SucceedsAsync(member, "etcdctl --user app:pw put own v");
            await FailsAsync(member, "etcdctl --user app:pw get secret", Denied);
        }
    }

    private static Task<CommandResult> CheckAsync(ClusterMember member) =>
        RunAsync(member, $"etcdnet config check --data-dir '{member.DataDirectory}'");

    private static async Task<ProcessCluster> StartEtcdAsync(int size)
    {
        Assert.SkipWhen(ServerTarget.Installed.AtLeast(3, 5), "needs etcd 3.4");
        ProcessCluster cluster = await ProcessCluster.StartAsync(
            new() { Size = size, Target = ServerTarget.Installed, Flags = ["--bcrypt-cost", "4"] });
        try
        {
            ClusterMember member = cluster.Members[0];
            await SucceedsAsync(member, """
                etcdctl put secret kept; etcdctl role add app
                for user in app:pw $'latin:caf\xe9'; do
                  etcdctl user add "$user"; etcdctl user grant-role "${user%%:*}" app
                done
                """);
            (string, string)[] ranges =
                [("", "\0"), ("", "t"), ("", ""), ("t", "a"), ("secret", "secret"), ("own", "")];
            foreach ((string key, string end) in ranges)
            {
                var grant = new AuthRoleGrantPermissionRequest { Name = "app", Perm = new() };
                (grant.Perm.Key, grant.Perm.RangeEnd) = (ByteString.CopyFromUtf8(key), ByteString.CopyFromUtf8(end));
                grant.Perm.PermType = Access.Readwrite;
                await member.CallAsync<AuthRoleGrantPermissionResponse>("Auth/RoleGrantPermission", grant);
            }
            await cluster.EnableAuthenticationAsync("pw");
            return cluster;
        }
        catch
        {
            await cluster.DisposeAsync();
            throw;
        }
    }

    private static async Task SwitchAsync(ProcessCluster cluster, ServerTarget target)
    {
        foreach (ClusterMember member in cluster.Members)
            await ValueAsync(member);
        foreach (ClusterMember member in cluster.Members)
        {
            await member.Server.TerminateAsync();
            member.Target = target;
        }
    }

    private static async Task AssertAccessAsync(ClusterMember member)
    {
        await SucceedsAsync(member, @"etcdctl --user $'latin:caf\xe9' put own v");
        await FailsAsync(member, @"etcdctl --user $'latin:caf\xe8' get own", "invalid user ID or password");
        foreach (string command in (string[])["get secret", "get t", "get b c", "put secret x", "del a --from-key"])
            await FailsAsync(member, $"etcdctl --user app:pw {command}", Denied);
    }

    private static async Task<string> ValueAsync(ClusterMember member)
    {
        var request = new RangeRequest { Key = ByteString.CopyFromUtf8("secret") };
        return (await member.CallAsync<RangeResponse>("KV/Range", request)).Kvs[0].Value.ToStringUtf8();
    }

    private static async Task SucceedsAsync(ClusterMember member, string script)
    {
        CommandResult result = await RunAsync(member, script);
        Assert.True(result.ExitCode == 0, $"{script}: {result}");
    }

    private static async Task FailsAsync(ClusterMember member, string script, string error)
    {
        CommandResult result = await RunAsync(member, script);
        Assert.True(result.ExitCode != 0 && result.Error.Contains(error), $"{script}: {result}");
    }

    /// <summary>Uses a shell, because .NET cannot pass arguments that are not UTF-8.</summary>
    private static Task<CommandResult> RunAsync(ClusterMember member, string script) => Command.RunAsync(
        "/bin/bash",
        ["-ec", $$"""etcdctl() { /usr/bin/etcdctl "$@"; }; etcdnet() { "$0" "$@"; }; {{script}}""",
            ServerTarget.EtcdNet.Binary],
        null,
        new Dictionary<string, string>
        {
            ["ETCDCTL_ENDPOINTS"] = member.Place.Endpoint,
            ["ETCDCTL_DIAL_TIMEOUT"] = "30s",
            ["ETCDCTL_COMMAND_TIMEOUT"] = "30s",
        },
        ProcessCluster.Limit);
}
