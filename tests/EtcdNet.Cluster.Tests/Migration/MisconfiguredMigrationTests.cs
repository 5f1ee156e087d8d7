using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Cluster.Tests.Migration;

/// <summary>Migrates a member of a real cluster with services that have the wrong settings.</summary>
public sealed class MisconfiguredMigrationTests
{
    private const string Etcd = "etcd";
    private const string Ours = "etcdnet";

    [Fact]
    public async Task A_name_that_the_import_would_refuse_does_not_stop_the_member()
    {
        await using var cluster = new SecureCluster();
        await cluster.StartAsync();
        // A string field cannot hold such a name, so this message has bytes in the same field.
        var user = new PutRequest { Key = ByteString.CopyFrom([.. "m"u8, 0xfc]), Value = ByteString.CopyFromUtf8("p") };
        await cluster.CallAsync<AuthUserAddResponse>(0, "Auth/UserAdd", user);

        AssertFailed(await cluster.Members[0].MigrateAsync(Ours), "(hex 6dfc)", "was not stopped");
    }

    [Fact]
    public async Task A_service_with_a_default_configuration_never_replaces_the_member()
    {
        await using var cluster = new SecureCluster();
        await cluster.StartAsync();
        ScriptedMember member = cluster.Members[0];
        string client = member.ClientUrl.Replace("https", "http", StringComparison.Ordinal);
        string peer = member.PeerUrl.Replace("https", "http", StringComparison.Ordinal);
        string file = member.At("packaged.yml");
        await File.WriteAllTextAsync(file, $"""
            name: packaged
            data-dir: {member.At("empty")}
            listen-client-urls: {client}
            advertise-client-urls: {client}
            listen-peer-urls: {peer}
            initial-advertise-peer-urls: {peer}
            initial-cluster: packaged={peer}
            """);

        AssertFailed(
            await member.MigrateAsync(Ours, "--new-config", file),
            "its data directory is", "lacks --client-cert-auth", "etcdnet migrate config", "was not stopped");

        // Like a service manager, this start does not pass on the environment of the migration.
        await member.InjectAsync("before-start", Launch("env -u ETCDNET_MIGRATE_DATA_DIR", ServerTarget.EtcdNet, file));
        AssertFailed(await member.MigrateAsync(Ours), "It served no client", "Rolled back");
        Assert.False(Directory.Exists(member.At("empty")));

        CommandResult written = await Command.RunAsync(
            ServerTarget.EtcdNet.Binary, ["migrate", "config", "--to", Ours, "--data-dir", member.At("data")]);
        await File.WriteAllTextAsync(member.At("env"), written.Output);
        await member.InjectAsync("before-start", $"set -a; . ./env; '{ServerTarget.EtcdNet.Binary}' & echo $! >pid");
        CommandResult moved = await member.MigrateAsync(Ours, "--new-config", member.At("env"));
        Assert.True(moved.ExitCode == 0, written.Error + moved.Output + moved.Error + member.Log);
        Assert.DoesNotContain("not checked", moved.Output, StringComparison.Ordinal);

        await member.InjectAsync("before-start", Launch("", ServerTarget.Oracle, file));
        AssertFailed(await member.MigrateAsync(Etcd), "Clients may have reached the wrong server", "Rolled back");
        Assert.StartsWith("3.6.", (await cluster.StatusAsync(0)).Version, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_server_that_inherits_an_interrupted_migration_does_not_start_on_other_data()
    {
        using var directory = new TempDirectory();
        int[] ports = FreePorts.Take(2);
        (string client, string peer) = ($"http://127.0.0.1:{ports[0]}", $"http://127.0.0.1:{ports[1]}");
        CommandResult result = await Command.RunAsync(
            ServerTarget.EtcdNet.Binary,
            [
                "--data-dir", directory.At("empty"), "--listen-client-urls", client, "--advertise-client-urls", client,
                "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
            ],
            environment: new Dictionary<string, string> { ["ETCDNET_MIGRATE_DATA_DIR"] = directory.At("data") });
        AssertFailed(result, "is moving the member in", "unset ETCDNET_MIGRATE_DATA_DIR");
        Assert.False(Directory.Exists(directory.At("empty")));
    }

    [Fact]
    public async Task A_supervisor_that_kept_the_variable_can_start_the_member_after_its_directory_was_emptied()
    {
        using var directory = new TempDirectory();
        ServerPlace place = ServerPlace.OnLoopback("m") with
        {
            Environment = new Dictionary<string, string> { ["ETCDNET_MIGRATE_DATA_DIR"] = directory.At("data") },
        };
        await using var server = ServerProcess.Create(ServerTarget.EtcdNet, place, directory.At("data"));
        await server.StartAsync();
        Assert.Equal(0, await server.TerminateAsync());
    }

    private static string Launch(string prefix, ServerTarget server, string file) =>
        $"{prefix} '{server.Binary}' --config-file '{file}' & echo $! >pid";

    private static void AssertFailed(CommandResult result, params string[] parts) => Assert.True(
        result.ExitCode == 1 && parts.All(part => result.Error.Contains(part, StringComparison.Ordinal)),
        result.Output + result.Error);
}
