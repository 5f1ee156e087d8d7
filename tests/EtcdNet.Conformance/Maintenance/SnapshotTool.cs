using System.Text.Json;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Maintenance;

/// <summary>Runs the snapshot commands of the oracle's etcdctl, which can also restore up to version 3.5.</summary>
internal static class SnapshotTool
{
    private static readonly Dictionary<string, string> s_environment = new() { ["ETCDCTL_API"] = "3" };

    /// <summary>Saves a snapshot; the tool checks its SHA-256.</summary>
    public static async Task SaveAsync(ServerProcess server, string file)
    {
        await RunAsync("--endpoints", server.Endpoint, "snapshot", "save", file);
        // The file consists of 512-byte sectors followed by the checksum.
        Assert.Equal(32, new FileInfo(file).Length % 512);
    }

    /// <summary>Runs <c>snapshot status</c>, which makes bbolt check every page.</summary>
    public static async Task<SnapshotStatus> StatusAsync(string file)
    {
        JsonElement json = JsonElement.Parse(await RunAsync("snapshot", "status", file, "-w", "json"));
        return new SnapshotStatus(json.GetProperty("hash").GetUInt32(), json.GetProperty("revision").GetInt64(), json.GetProperty("totalKey").GetInt64());
    }

    /// <summary>Restores a snapshot and starts a real etcd on it.</summary>
    public static async Task<ServerProcess> RestoreAsync(string file, string dataDirectory)
    {
        var place = ServerPlace.OnLoopback("restored");
        await RunAsync(
            "snapshot", "restore", file, "--data-dir", dataDirectory, "--name", place.Name,
            "--initial-cluster", place.InitialCluster, "--initial-advertise-peer-urls", place.PeerUrl);
        var server = ServerProcess.Create(ServerTarget.Oracle, place, dataDirectory);
        try
        {
            await server.StartAsync();
        }
        catch
        {
            await server.DisposeAsync();
            throw;
        }

        return server;
    }

    private static async Task<string> RunAsync(params string[] arguments)
    {
        string program = ServerTarget.Oracle.Tool("etcdctl");
        CommandResult result = await Command.RunAsync(program, arguments, null, s_environment, TimeSpan.FromSeconds(120));
        Assert.True(result.ExitCode == 0, $"etcdctl {string.Join(' ', arguments)} exited with {result.ExitCode}: {result.Error}{result.Output}");
        return result.Output;
    }
}

/// <summary>The output of <c>snapshot status</c>.</summary>
internal sealed record SnapshotStatus(uint Hash, long Revision, long TotalKeys);
