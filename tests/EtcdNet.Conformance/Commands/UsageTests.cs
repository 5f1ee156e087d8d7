using System.IO.Compression;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Conformance.Commands;

/// <summary>Tests <c>etcdnet usage</c> with EtcdNet, two releases of etcd and snapshot files.</summary>
public sealed class UsageTests : IDisposable
{
    private readonly TempDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task All_sources_report_the_same_usage()
    {
        ServerTarget.RequireEtcdNet();
        await using ServerProcess own = await ServerProcess.StartAsync();
        await using ServerProcess oracle = await ServerProcess.StartAsync(ServerTarget.Oracle);
        await using ServerProcess old = await ServerProcess.StartAsync(ServerTarget.Installed);
        ServerProcess[] servers = [own, oracle, old];
        Assert.Equal(new UsageGroup(), (await CompareAsync(servers, "")).Total);

        await Task.WhenAll(servers.Select(FillAsync));
        UsageResponse full = await CompareAsync(servers, "");
        Assert.Equal("/hot/key", full.MostWritten[0].Key.ToStringUtf8());
        Assert.Equal("/large/1", full.Largest[0].Key.ToStringUtf8());
        string table = await EtcdNetCommand.SucceedAsync("usage", "/", "--endpoints", own.Endpoint);
        Assert.Contains("100.0%", table, StringComparison.Ordinal);
        Assert.Contains("/escape", table, StringComparison.Ordinal);
        Assert.DoesNotContain('\u001b', table);

        // The last change under this prefix is a deletion that is older than the current revision.
        await Task.WhenAll(servers.Select(static server => CompactAsync(server, 4)));
        Assert.True((await CompareAsync(servers, "/many/")).Total.HistoryBytes > 0);
        await Task.WhenAll(servers.Select(server => CompactAsync(server, full.Revision)));
        UsageGroup compacted = (await CompareAsync(servers, "")).Total;
        Assert.Equal((full.Total.LiveBytes, 0L), (compacted.LiveBytes, compacted.HistoryBytes));

        string file = _directory.At("saved.db");
        byte[] bytes = await File.ReadAllBytesAsync(file);
        bytes[^1] ^= 1;
        await File.WriteAllBytesAsync(file, bytes);
        await EtcdNetCommand.AssertRefusedAsync($"{file}: its SHA-256 is", "usage", "/", "--snapshot", file);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Only_a_table_without_a_given_depth_descends(bool isEtcd)
    {
        ServerTarget.RequireEtcdNet();
        await using var server = await ServerProcess.StartAsync(isEtcd ? ServerTarget.Oracle : ServerTarget.EtcdNet);
        using var client = new EtcdClient(server.ClientUrl);
        foreach (string key in (string[])["/registry/pods/default/a", "/registry/events/default/b", "compact_rev_key"])
            _ = (await client.PutAsync(key, "v")).Answer;
        _ = (await client.PutAsync("/registry/health", "v")).Answer;
        string table = await UsageAsync();
        Assert.Contains("\n/registry/events/ ", table, StringComparison.Ordinal);
        Assert.Contains("\n/registry/ (keys at this level) ", table, StringComparison.Ordinal);
        Assert.Contains("\n/registry/pods/default/ ", await UsageAsync("/registry/p"), StringComparison.Ordinal);
        Assert.Contains("\n/ ", await UsageAsync("--depth", "1"), StringComparison.Ordinal);
        Assert.Equal(await UsageAsync("-w", "json", "--depth", "1"), await UsageAsync("-w", "json"));

        Task<string> UsageAsync(params string[] arguments) =>
            EtcdNetCommand.SucceedAsync(["usage", .. arguments, "--endpoints", server.Endpoint]);
    }

    private static async Task FillAsync(ServerProcess server)
    {
        using var client = new EtcdClient(server.ClientUrl);
        for (int round = 0; round < 5; round++)
        {
            var txn = new TxnRequest();
            for (int i = round * 60; i < (round * 60) + 100; i++)
            {
                var put = new PutRequest { Key = Bytes($"/many/{i / 50}/key-{i}"), Value = Bytes(new string('v', i)) };
                txn.Success.Add(new RequestOp { RequestPut = put });
            }
            _ = (await client.TxnAsync(txn)).Answer;
        }
        _ = (await client.DeleteAsync(new() { Key = Bytes("/many/1/"), RangeEnd = Bytes("/many/3") })).Answer;
        // The history of this key needs several watch fragments.
        for (int i = 0; i < 3; i++)
            _ = (await client.PutAsync("/large/1", new string('v', 1_000_000))).Answer;
        for (int i = 0; i < 5; i++)
            _ = (await client.PutAsync("/hot/key", "value")).Answer;
        _ = (await client.LeaseGrantAsync(new LeaseGrantRequest { ID = 77, TTL = 3600 })).Answer;
        _ = (await client.PutAsync(new PutRequest { Key = Bytes("/escape\u001b[2J/key"), Lease = 77 })).Answer;
    }

    private static async Task CompactAsync(ServerProcess server, long revision)
    {
        using var client = new EtcdClient(server.ClientUrl);
        // Otherwise etcd's snapshot could contain any part of the compaction.
        _ = (await client.CompactAsync(new CompactionRequest { Revision = revision, Physical = true })).Answer;
    }

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    /// <summary>Asserts that all servers and a compressed snapshot of the second server agree.</summary>
    private async Task<UsageResponse> CompareAsync(ServerProcess[] servers, string prefix)
    {
        string file = _directory.At("saved.db");
        await EtcdNetCommand.SucceedAsync("snapshot", "save", file, "--endpoints", servers[1].Endpoint);
        await using (var packed = new GZipStream(File.Create(file + ".gz"), CompressionLevel.Fastest))
            await packed.WriteAsync(await File.ReadAllBytesAsync(file));
        string[] usage = prefix.Length > 0 ? ["usage", prefix, "-w", "json"] : ["usage", "--depth", "2", "-w", "json"];
        string[] results = await Task.WhenAll(servers
            .Select(server => EtcdNetCommand.SucceedAsync([.. usage, "--endpoints", server.Endpoint]))
            .Append(EtcdNetCommand.SucceedAsync([.. usage, "--snapshot", file + ".gz"])));
        Assert.All(results, result => Assert.Equal(results[0], result));
        return UsageResponse.Parser.ParseJson(results[0]);
    }
}
