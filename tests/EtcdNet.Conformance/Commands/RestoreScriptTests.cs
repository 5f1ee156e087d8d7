using EtcdNet.Conformance.Maintenance;
using EtcdNet.Conformance.Takeover;
using EtcdNet.Testing;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Commands;

/// <summary>
/// Saves, inspects and restores a snapshot from a shell script that needs no etcd tools, then starts the cluster.
/// </summary>
public sealed class RestoreScriptTests : IDisposable
{
    private const string Bump = "--bump-revision 1000000000 --mark-compacted";

    private readonly TempDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData(1, false)]
    [InlineData(3, false)]
    [InlineData(3, true)]
    public async Task One_script_brings_a_backup_back(int count, bool withEtcd)
    {
        ServerTarget.RequireEtcdNet();
        await using ServerProcess server = await ServerProcess.StartAsync();
        using var client = new EtcdClient(server.ClientUrl);
        await ServerContents.AddUsersAsync(client);
        (_, long last) = await ServerContents.FillAsync(client, new Random(TestSeed.Next()), keys: 1000, txns: 30);
        string expected = await BumpedCluster.KeysAsync(client);
        ServerPlace[] places = count == 1 ? [ServerPlace.OnLoopback("m1")] : EtcdDirectory.ThreePlaces();
        string script = $"""
            set -e
            cd {_directory.Path}
            etcdnet snapshot save backup.db --endpoints {server.Endpoint}
            etcdnet snapshot verify backup.db
            etcdnet snapshot status backup.db
            {string.Join('\n', places.Select((place, i) => RestoreOf(place, withEtcd && i == 0)))}
            """;
        var environment = new Dictionary<string, string> { ["PATH"] = $"{Path.GetDirectoryName(ServerTarget.EtcdNet.Binary)}:{Environment.GetEnvironmentVariable("PATH")}" };
        CommandResult result = await Command.RunAsync("/bin/sh", ["-c", script], environment: environment, limit: TimeSpan.FromSeconds(120));
        Assert.True(result.ExitCode == 0, result.Error + result.Output);
        Assert.Equal("Snapshot saved at backup.db", result.Lines[0]);
        Assert.StartsWith($"backup.db is valid: revision {last}, ", result.Lines[1], StringComparison.Ordinal);
        Assert.Contains($", {last}, ", result.Lines[2], StringComparison.Ordinal);
        Assert.Contains($"increased to {last + 1_000_000_000},", result.Lines[3], StringComparison.Ordinal);
        Assert.Equal(count > 1, result.Lines[^1].EndsWith(Bump, StringComparison.Ordinal));
        await server.TerminateAsync();
        await AssertServedAsync(places, withEtcd, expected, last);
    }

    [Theory]
    [InlineData(1, "this member has diverged and stops serving clients")]
    [InlineData(2, "alarm CORRUPT raised")]
    public async Task Members_that_etcdutl_restored_without_the_bump_are_detected(int ours, string result)
    {
        ServerTarget.RequireEtcdNet();
        string file = _directory.At("backup.db");
        await using (ServerProcess server = await ServerProcess.StartAsync())
            await EtcdNetCommand.SucceedAsync("snapshot", "save", file, "--endpoints", server.Endpoint);
        List<ServerProcess> members = [];
        try
        {
            foreach (ServerPlace place in EtcdDirectory.ThreePlaces())
            {
                bool isOurs = members.Count < ours;
                string data = _directory.At(place.Name);
                CommandResult restored = await Command.RunAsync(
                    isOurs ? ServerTarget.EtcdNet.Binary : EtcdNetCommand.EtcdUtl,
                    ["snapshot", "restore", file, "--data-dir", data, .. EtcdNetCommand.FlagsOf(place)]);
                Assert.True(restored.ExitCode == 0, restored.Error);
                members.Add(ServerProcess.Create(isOurs ? ServerTarget.EtcdNet : ServerTarget.Oracle, place, data));
                members[^1].Launch();
            }
            await Deadline.UntilAsync(
                () => Task.FromResult(members.Take(ours).Any(member =>
                    member.Log.Contains("with the same --bump-revision", StringComparison.Ordinal)
                    && member.Log.Contains(result, StringComparison.Ordinal))),
                TimeSpan.FromMinutes(2));
        }
        finally
        {
            foreach (ServerProcess member in members)
                await member.DisposeAsync();
        }
    }

    private static string RestoreOf(ServerPlace place, bool isEtcd) =>
        (isEtcd ? $"{EtcdNetCommand.EtcdUtl} snapshot restore {Bump}" : "etcdnet snapshot restore")
        + $" backup.db --data-dir {place.Name} {string.Join(' ', EtcdNetCommand.FlagsOf(place))}";

    private async Task AssertServedAsync(ServerPlace[] places, bool withEtcd, string expected, long last)
    {
        ServerProcess[] members = [.. places.Select((place, i) => ServerProcess.Create(withEtcd && i == 0 ? ServerTarget.Oracle : ServerTarget.EtcdNet, place, _directory.At(place.Name)))];
        try
        {
            foreach (ServerProcess member in members)
                member.Launch();
            await Task.WhenAll(members.Select(static member => member.WaitUntilReadyAsync()));
            await BumpedCluster.AssertContinuesAsync(members, expected, last, last + 1_000_000_000);
        }
        finally
        {
            foreach (ServerProcess member in members)
                await member.DisposeAsync();
        }
    }
}
