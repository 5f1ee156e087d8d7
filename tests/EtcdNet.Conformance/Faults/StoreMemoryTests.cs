using System.Globalization;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Conformance.Faults;

/// <summary>A member's memory follows the keys that it has now, both while it runs and when it starts.</summary>
public sealed class StoreMemoryTests
{
    [Fact]
    public async Task An_idle_member_returns_most_of_the_memory_of_deleted_keys()
    {
        await using ServerProcess server = await ServerProcess.StartAsync(ServerTarget.EtcdNet);
        using var client = new EtcdClient(server.ClientUrl);
        long empty = AnonymousKilobytes(server);
        var random = new Random(1);
        for (int i = 0; i < 2000; i++)
        {
            var txn = new TxnRequest();
            for (int put = 0; put < 128; put++)
            {
                ByteString key = ByteString.CopyFromUtf8($"{i % 10}{random.GetHexString(140)}");
                txn.Success.Add(new RequestOp { RequestPut = new PutRequest { Key = key } });
            }
            Assert.Equal(GrpcStatus.OK, (await client.TxnAsync(txn)).Status);
        }
        for (byte digit = (byte)'0'; digit <= '9'; digit++)
        {
            (ByteString key, ByteString end) = (ByteString.CopyFrom(digit), ByteString.CopyFrom((byte)(digit + 1)));
            var delete = new DeleteRangeRequest { Key = key, RangeEnd = end };
            Assert.Equal(200 * 128, (await client.DeleteAsync(delete)).Answer.Deleted);
        }
        long gained = AnonymousKilobytes(server) - empty;

        long revision = (await client.PutAsync("k", "v")).Answer.Header.Revision;
        Assert.Equal(GrpcStatus.OK, (await client.CompactAsync(new CompactionRequest { Revision = revision })).Status);

        await Deadline.UntilAsync(
            () => Task.FromResult(AnonymousKilobytes(server) - empty < gained / 2), TimeSpan.FromMinutes(2));
    }

    [Fact]
    public async Task A_member_starts_with_more_wal_after_its_checkpoint_than_fits_in_its_heap()
    {
        const int Values = 120;
        var place = ServerPlace.OnLoopback("default");
        // Without a limit, the first checkpoint is due after 64 MiB. With one, a slow checkpoint has the same effect.
        await using var writer = ServerProcess.Create(ServerTarget.EtcdNet, place);
        await writer.StartAsync();
        string value = new('v', 500_000);
        using (var client = new EtcdClient(writer.ClientUrl))
        {
            for (int i = 0; i < Values; i++)
                Assert.Equal(GrpcStatus.OK, (await client.PutAsync("k", value)).Status);
        }
        await writer.KillAsync();

        var limit = new Dictionary<string, string> { ["DOTNET_GCHeapHardLimit"] = $"{56 << 20:X}" };
        await using var limited =
            ServerProcess.Create(ServerTarget.EtcdNet, place with { Environment = limit }, writer.DataDirectory);
        await limited.StartAsync();

        using var reader = new EtcdClient(limited.ClientUrl);
        Assert.Equal(Values, Assert.Single((await reader.RangeAsync("k")).Answer.Kvs).Version);
    }

    private static long AnonymousKilobytes(ServerProcess server) => long.Parse(
        File.ReadLines($"/proc/{server.Id}/status")
            .Single(static line => line.StartsWith("RssAnon:", StringComparison.Ordinal))["RssAnon:".Length..^2],
        CultureInfo.InvariantCulture);
}
