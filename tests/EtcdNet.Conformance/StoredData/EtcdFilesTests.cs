using System.Text.Json;
using EtcdNet.Conformance.EtcdCtl;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.StoredData;

/// <summary>
/// Tests snapshots and data directories that etcd 3.6 and 3.7 wrote. Both versions received the same requests, and
/// authentication is enabled.
/// </summary>
public sealed class EtcdFilesTests
{
    private static readonly string[] s_asRoot = ["--command-timeout=25s", "--user", "root:rootpw"];

    [Theory]
    [InlineData("3.6.14")]
    [InlineData("3.7.1")]
    public async Task A_restored_snapshot_starts_a_cluster_of_the_default_version(string release)
    {
        using var directory = new TempDirectory();
        ServerPlace place = ServerPlace.OnLoopback("default");
        CommandResult restored = await Command.RunAsync(
            ServerTarget.EtcdNet.Binary,
            [
                "snapshot", "restore", Fixture($"etcd-{release}-snapshot.db.gz"), "--data-dir", directory.At("data"),
                "--initial-cluster", $"default={place.PeerUrl}", "--initial-advertise-peer-urls", place.PeerUrl,
                "--bump-revision=0",
            ]);
        Assert.True(restored.ExitCode == 0, restored.Error);
        await using var member = ServerProcess.Create(ServerTarget.EtcdNet, place, directory.At("data"));
        await member.StartAsync();
        await AssertServesAsync(member, "etcd-snapshot.txt", "3.6.14");
    }

    [Theory]
    [InlineData("3.6.14", 4080018150)]
    [InlineData("3.7.1", 412369822)]
    public async Task An_imported_data_directory_keeps_its_data_and_version(string release, uint hash)
    {
        using var directory = new TempDirectory();
        // The archive has sparse files, which .NET cannot extract.
        CommandResult extracted =
            await Command.RunAsync("tar", ["xzf", Fixture($"etcd-{release}-data.tgz"), "-C", directory.Path]);
        Assert.True(extracted.ExitCode == 0, extracted.Error);
        await using var member =
            ServerProcess.Create(ServerTarget.EtcdNet, ServerPlace.OnLoopback("default"), directory.At("data"));
        await member.StartAsync();
        await member.KillAsync();
        await member.StartAsync();
        await AssertServesAsync(member, "etcd-data.txt", release);
        JsonElement hashes =
            await new EtcdCtlTool(member, EtcdCtlPrograms.Newer).RunJsonAsync([.. s_asRoot, "endpoint", "hashkv"]);
        Assert.Equal(hash, hashes[0].GetProperty("HashKV").GetProperty("hash").GetUInt32());
    }

    private static async Task AssertServesAsync(ServerProcess member, string expectedKeys, string version)
    {
        var etcdctl = new EtcdCtlTool(member, EtcdCtlPrograms.Newer);
        Assert.Equal(
            await File.ReadAllTextAsync(Fixture(expectedKeys)),
            await etcdctl.RunAsync([.. s_asRoot, "get", "app/", "--prefix"]));
        JsonElement statuses = await etcdctl.RunJsonAsync([.. s_asRoot, "endpoint", "status"]);
        Assert.Equal(version, statuses[0].GetProperty("Status").GetProperty("version").GetString());
        using var http = new HttpClient { BaseAddress = member.ClientUrl };
        Assert.StartsWith(
            $$"""{"etcdserver":"{{version}}",""",
            await http.GetStringAsync(new Uri("/version", UriKind.Relative)),
            StringComparison.Ordinal);
        await AssertAuthStatusAsync(member, isPublic: version == "3.7.1");
    }

    private static async Task AssertAuthStatusAsync(ServerProcess member, bool isPublic)
    {
        const string Path = "/etcdserverpb.Auth/AuthStatus";
        using var client = new GrpcTestClient(member.ClientUrl);
        var anonymous = await client.CallAsync<AuthStatusResponse>(Path, new AuthStatusRequest());
        Assert.Equal(isPublic ? GrpcStatus.OK : GrpcStatus.InvalidArgument, anonymous.Status);
        Assert.Equal(isPublic, anonymous.Value is { Enabled: true, AuthRevision: > 1, Header.Revision: > 1 });
        var invalid = await client.CallRawAsync<AuthStatusResponse>(
            Path, GrpcFrames.Encode(new AuthStatusRequest()), new Dictionary<string, string> { ["token"] = "unknown" });
        Assert.Equal(GrpcStatus.Unauthenticated, invalid.Status);
    }

    private static string Fixture(string name) => Path.Combine(AppContext.BaseDirectory, "StoredData", name);
}
