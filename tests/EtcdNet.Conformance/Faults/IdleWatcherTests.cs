using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;
using Google.Protobuf;
using WatchStream = EtcdNet.Testing.Clients.GrpcStream<
    EtcdNet.Protocol.Etcdserverpb.WatchRequest, EtcdNet.Protocol.Etcdserverpb.WatchResponse>;

namespace EtcdNet.Conformance.Faults;

/// <summary>Tests many idle watchers on one member of a cluster with TLS, authentication and a memory limit.</summary>
public sealed class IdleWatcherTests
{
    private static readonly ByteString s_key = ByteString.CopyFromUtf8("idle");

    [Theory]
    [InlineData(256, 600, 1)]
    [InlineData(128, 1, 20_000)]
    public async Task Every_watcher_that_fits_in_memory_gets_its_event(int mebibytes, int connections, int watchers)
    {
        ServerTarget.RequireNative();
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(
            new() { HasTls = true, HasAuthentication = true, MemoryMebibytes = mebibytes });
        ClusterMember member = cluster.Members[0];
        List<(EtcdClient Client, WatchStream Stream)> open = [];
        try
        {
            while (open.Count < connections)
            {
                var client = new EtcdClient(member.Server.ClientUrl, cluster.Security.Root);
                open.Add((client, client.Watch()));
                await CreateAsync(open[^1].Stream, watchers);
            }

            await member.CallAsync<PutResponse>("KV/Put", new PutRequest { Key = s_key });

            foreach ((_, WatchStream stream) in open)
            {
                for (int i = 0; i < watchers; i++)
                    Assert.NotEmpty((await stream.NextAsync(ProcessCluster.Limit)).Events);
            }
        }
        finally
        {
            foreach ((EtcdClient client, WatchStream stream) in open)
            {
                stream.Dispose();
                client.Dispose();
            }
        }
    }

    private static async Task CreateAsync(WatchStream stream, int watchers)
    {
        foreach (int[] batch in Enumerable.Range(0, watchers).Chunk(100))
        {
            foreach (int _ in batch)
                stream.Send(new WatchRequest { CreateRequest = new WatchCreateRequest { Key = s_key } });
            foreach (int _ in batch)
                Assert.Equal("", (await stream.NextAsync(ProcessCluster.Limit)).CancelReason);
        }
    }
}
