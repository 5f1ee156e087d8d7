using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Cluster.Tests.Faults;

/// <summary>
/// Checks that a member with an unrecoverable store fetches a peer's snapshot at startup and keeps its identity.
/// </summary>
[DependsOnTime]
public sealed class LostStoreTests
{
    private const int LargeValue = 1_400_000;

    [Theory]
    [InlineData(0)]
    [InlineData(30)]
    public async Task It_is_fetched_from_the_others(int missed)
    {
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(
            new() { Flags = ["--snapshot-count", "20", "--snapshot-catchup-entries", "5", "--enable-v2"] });
        ClusterMember leader = await cluster.LeaderAsync();
        ClusterMember member = cluster.Members.First(other => other != leader);
        using var client = new EtcdClient(leader.Server.ClientUrl);
        using var http = new HttpClient();
        using HttpResponseMessage created =
            await http.PutAsync(new Uri(leader.Server.ClientUrl, "/v2/keys/k?value=kept"), null);
        created.EnsureSuccessStatusCode();
        // Write enough that the first WAL segment is deleted.
        await PutAsync(client, 110, LargeValue);
        await Deadline.UntilAsync(() => Task.FromResult(!WalFiles(member).Any(static name => name.Contains("0000000000000000-", StringComparison.Ordinal))), TimeSpan.FromSeconds(60));
        ulong id = (await member.StatusAsync())!.Header.MemberId;
        await member.Server.KillAsync();
        Damage(member);
        await PutAsync(client, missed, 100);

        await member.Server.StartAsync();
        Assert.Contains("replaced the corrupted store with a peer's snapshot", member.Server.LogSinceStart, StringComparison.Ordinal);
        await PutAsync(client, 1, 100);
        long revision = (await client.StatusAsync()).Answer.Header.Revision;
        using var healed = new EtcdClient(member.Server.ClientUrl);
        await Deadline.UntilAsync(async () => (await healed.StatusAsync()).Answer.Header.Revision == revision, TimeSpan.FromSeconds(30));
        Assert.Equal(id, (await healed.StatusAsync()).Answer.Header.MemberId);
        Assert.Equal((await client.HashKvAsync(revision)).Answer.Hash, (await healed.HashKvAsync(revision)).Answer.Hash);
        string v2Key = await http.GetStringAsync(new Uri(member.Server.ClientUrl, "/v2/keys/k"));
        Assert.Contains("\"value\":\"kept\"", v2Key, StringComparison.Ordinal);
        await member.Server.KillAsync();
        await member.Server.StartAsync();
        Assert.DoesNotContain("damaged", member.Server.LogSinceStart, StringComparison.Ordinal);
    }

    [Fact]
    public async Task It_waits_for_the_others_until_it_is_told_to_end()
    {
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(
            new() { Flags = ["--snapshot-count", "20", "--snapshot-catchup-entries", "5"] });
        ClusterMember leader = await cluster.LeaderAsync();
        ClusterMember member = cluster.Members.First(other => other != leader);
        using (var client = new EtcdClient(leader.Server.ClientUrl))
            await PutAsync(client, 110, LargeValue);
        await Deadline.UntilAsync(() => Task.FromResult(!WalFiles(member).Any(static name => name.Contains("0000000000000000-", StringComparison.Ordinal))), TimeSpan.FromSeconds(60));
        foreach (ClusterMember each in cluster.Members)
            await each.Server.KillAsync();
        Damage(member);

        member.Server.Launch();
        await WaitsAsync(member);
        Assert.Equal(0, await member.Server.TerminateAsync());
        member.Server.Launch();
        await WaitsAsync(member);
        await Task.WhenAll(cluster.Members.Where(other => other != member).Select(static other => other.Server.StartAsync()));
        await member.Server.WaitUntilReadyAsync();
        Assert.Contains("replaced the corrupted store with a peer's snapshot", member.Server.LogSinceStart, StringComparison.Ordinal);
        await cluster.HealthyAsync();
    }

    private static Task WaitsAsync(ClusterMember member) => Deadline.UntilAsync(
        () => Task.FromResult(member.Server.LogSinceStart.Contains("waiting for a peer to provide one", StringComparison.Ordinal)), TimeSpan.FromSeconds(30));

    private static async Task PutAsync(EtcdClient client, int count, int bytes)
    {
        for (int i = 0; i < count; i++)
            Assert.Equal(GrpcStatus.OK, (await client.PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8($"k{i}"), Value = ByteString.CopyFrom(new byte[bytes]) })).Status);
    }

    private static IEnumerable<string> WalFiles(ClusterMember member) =>
        Directory.EnumerateFiles(Path.Combine(member.Server.DataDirectory, "member", "wal"), "*.log")
            .Select(static path => Path.GetFileName(path));

    /// <summary>Corrupts the store files by overwriting a few bytes in every MiB.</summary>
    private static void Damage(ClusterMember member)
    {
        foreach (string path in Directory.EnumerateFiles(Path.Combine(member.Server.DataDirectory, "member", "store"), "log.*", SearchOption.AllDirectories))
        {
            using FileStream file = File.OpenWrite(path);
            for (long at = 4096; at < file.Length; at += 1 << 20)
            {
                file.Position = at;
                file.Write(Enumerable.Repeat((byte)1, 600).ToArray());
            }
        }
    }
}
