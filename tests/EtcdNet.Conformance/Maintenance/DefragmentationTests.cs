using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Conformance.Maintenance;

/// <summary>Tests defragmentation of a small store.</summary>
public sealed class DefragmentationTests
{
    private const int ValueBytes = 300_000;

    [Fact]
    public async Task A_small_store_gives_back_all_that_is_dead()
    {
        await using var server = await ServerProcess.StartAsync();
        using var client = new EtcdClient(server.ClientUrl);
        var put = new PutRequest { Key = ByteString.CopyFromUtf8("a"), Value = ByteString.CopyFrom(new byte[ValueBytes]) };
        long revision = 0;
        for (int i = 0; i < 13; i++)
            revision = (await client.PutAsync(put)).Answer.Header.Revision;
        Assert.Equal(GrpcStatus.OK, (await client.CompactAsync(new CompactionRequest { Revision = revision, Physical = true })).Status);
        await DefragmentAsync(client);
        Assert.InRange((await client.StatusAsync()).Answer.DbSize, ValueBytes, 2 * ValueBytes);
    }

    private static async Task DefragmentAsync(EtcdClient client) =>
        Assert.Equal(GrpcStatus.OK, (await client.Grpc.CallAsync<DefragmentResponse>("/etcdserverpb.Maintenance/Defragment", new DefragmentRequest())).Status);
}
