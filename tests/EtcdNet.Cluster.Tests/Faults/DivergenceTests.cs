using System.Net;
using EtcdNet.Protocol;
using EtcdNet.Raft;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.WriteAhead;
using EtcdNet.Testing;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Cluster.Tests.Faults;

/// <summary>Checks what clients and operators see of a member whose data differs from that of the others.</summary>
public sealed class DivergenceTests
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(90);

    [Fact]
    public async Task A_member_with_one_wrong_value_stops_serving_and_says_why()
    {
        ServerTarget.RequireEtcdNet();
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(new() { Flags = ["--enable-v2"] });
        ServerProcess victim = cluster.Members[0].Server;
        await EtcdCtl.UntilDoneAsync(victim.Endpoint, "put", "key", "right value");
        await victim.KillAsync();
        ReplaceInWal(victim, "right value"u8, "wrong value"u8);
        await victim.StartAsync();
        using var http = new HttpClient { BaseAddress = victim.ClientUrl };
        await Deadline.UntilAsync(
            async () => (await http.GetStringAsync("/metrics")).Split('\n').Contains("etcdnet_server_diverged 1")
                && victim.LogSinceStart.Contains("checksum of the keys and values", StringComparison.Ordinal),
            s_limit);

        using var client = new EtcdClient(victim.ClientUrl);
        Assert.Equal(GrpcStatus.Unavailable, (await client.RangeAsync("key")).Status);
        Assert.Contains("diverged", (await client.PutAsync("key", "x")).Message, StringComparison.Ordinal);
        using var watch = client.Watch();
        Assert.Null(await watch.ReadAsync(s_limit));
        Assert.Equal(GrpcStatus.Unavailable, watch.End?.Status);
        foreach (string path in (string[])["/health", "/readyz", "/v2/keys/"])
        {
            using HttpResponseMessage response = await http.GetAsync(path);
            Assert.Equal(HttpStatusCode.ServiceUnavailable, response.StatusCode);
            Assert.Contains("diverged", await response.Content.ReadAsStringAsync(), StringComparison.Ordinal);
        }

        Assert.Equal("ok\n", await http.GetStringAsync("/livez"));
        Assert.Contains(
            (await client.StatusAsync()).Answer.Errors,
            static error => error.Contains("diverged", StringComparison.Ordinal));
        using var directory = new TempDirectory();
        await EtcdCtl.UntilDoneAsync(victim.Endpoint, "member", "list");
        await EtcdCtl.UntilDoneAsync(victim.Endpoint, "snapshot", "save", directory.At("diverged.db"));
        Assert.Contains("right value", await GetAsync(cluster.Endpoints), StringComparison.Ordinal);

        // The member has kept its data, and serves it once the check is off.
        await victim.KillAsync();
        await using ServerProcess forced = ServerProcess.Create(
            victim.Target, new ServerPlace(victim.Name, victim.Endpoint, victim.PeerUrl) { InitialCluster = "" },
            victim.DataDirectory, "--etcdnet-state-check-interval=0");
        await forced.StartAsync();
        Assert.Contains("wrong value", await GetAsync(forced.Endpoint), StringComparison.Ordinal);
    }

    private static Task<string> GetAsync(string endpoints) => EtcdCtl.UntilDoneAsync(endpoints, "get", "key");

    /// <summary>Rewrites the WAL with valid checksums. The member has no checkpoint yet, so it replays it.</summary>
    private static void ReplaceInWal(ServerProcess server, ReadOnlySpan<byte> old, ReadOnlySpan<byte> replacement)
    {
        string directory = Path.Combine(server.DataDirectory, "member", "wal");
        WalContents contents = Wal.Read(FileDisk.Create(), directory);
        List<Entry> entries = [];
        foreach (Entry entry in contents.Entries)
        {
            byte[] data = entry.Data.ToArray();
            if (data.AsSpan().IndexOf(old) is var at and >= 0)
                replacement.CopyTo(data.AsSpan(at));
            entries.Add(entry with { Data = data });
        }

        foreach (string file in Directory.GetFiles(directory))
            File.Delete(file);
        using Wal wal = Wal.Create(FileDisk.Create(), directory, contents.Metadata);
        wal.Save(contents.HardState, entries);
    }
}
