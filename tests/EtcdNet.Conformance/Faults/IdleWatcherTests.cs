using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.V3lockpb;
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
    [InlineData(256, 800, 1)]
    [InlineData(128, 1, 20_000)]
    public async Task Every_watcher_that_fits_in_memory_gets_its_event(int mebibytes, int connections, int watchers)
    {
        ServerTarget.RequireNative();
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(new()
        {
            HasTls = true, HasAuthentication = true, MemoryMebibytes = mebibytes,
        });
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

    [Fact]
    public async Task Renewals_and_lock_waiters_keep_their_connections_when_new_ones_do_not_fit()
    {
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(new()
        {
            Target = ServerTarget.EtcdNet, HasTls = true, HasAuthentication = true,
            Flags = [$"--etcdnet-memory-budget-bytes={8 << 20}"],
        });
        ClusterMember member = cluster.Members[0];
        List<IDisposable> open = [];
        try
        {
            foreach (long id in (long[])[1, 2])
            {
                await member.CallAsync<LeaseGrantResponse>(
                    "Lease/LeaseGrant", new LeaseGrantRequest { ID = id, TTL = 600 });
            }
            using GrpcStream<LeaseKeepAliveRequest, LeaseKeepAliveResponse> renewals = Connect().KeepAlive();
            renewals.Send(new LeaseKeepAliveRequest { ID = 2 });
            await renewals.NextAsync(ProcessCluster.Limit);
            await Lock(lease: 1).NextAsync(ProcessCluster.Limit);
            GrpcStream<LockRequest, LockResponse> waiter = Lock(lease: 2);
            EtcdClient watching = Connect();
            Assert.True(await TryWatchAsync(watching));
            var queued = new RangeRequest { Key = ByteString.CopyFromUtf8("idle/2") };
            await Deadline.UntilAsync(
                async () => (await member.CallAsync<RangeResponse>("KV/Range", queued)).Count > 0,
                ProcessCluster.Limit);
            while (await TryWatchAsync(Connect()))
                Assert.InRange(open.Count, 0, 2000);

            // Some of these are closed for the others, perhaps before their response.
            Task[] newcomers = [.. Enumerable.Range(0, 30).Select(_ => Connect().StatusAsync())];
            await Task.WhenAll(newcomers).ConfigureAwait(
                ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);

            Assert.Contains(newcomers, static call => call.IsCompletedSuccessfully);
            renewals.Send(new LeaseKeepAliveRequest { ID = 2 });
            Assert.Equal(600, (await renewals.NextAsync(ProcessCluster.Limit)).TTL);
            await watching.LeaseRevokeAsync(new LeaseRevokeRequest { ID = 1 });
            Assert.Equal("idle/2", (await waiter.NextAsync(ProcessCluster.Limit)).Key.ToStringUtf8());
        }
        finally
        {
            open.Reverse();
            open.ForEach(static one => one.Dispose());
        }

        T Keep<T>(T one)
            where T : IDisposable
        {
            open.Add(one);
            return one;
        }

        EtcdClient Connect() => Keep(new EtcdClient(member.Server.ClientUrl, cluster.Security.Root));

        GrpcStream<LockRequest, LockResponse> Lock(long lease)
        {
            var call = Keep(Connect().Grpc.Open<LockRequest, LockResponse>("/v3lockpb.Lock/Lock"));
            call.Send(new LockRequest { Name = s_key, Lease = lease });
            call.CompleteRequests();
            return call;
        }

        async Task<bool> TryWatchAsync(EtcdClient client)
        {
            WatchStream stream = Keep(client.Watch());
            stream.Send(new WatchRequest { CreateRequest = new WatchCreateRequest { Key = s_key } });
            return await stream.ReadAsync(ProcessCluster.Limit) is { Canceled: false };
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
