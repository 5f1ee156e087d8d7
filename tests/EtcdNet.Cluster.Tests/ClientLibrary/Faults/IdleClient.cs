using System.Diagnostics;
using EtcdNet.Client;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Cluster.Tests.ClientLibrary.Faults;

/// <summary>A client of one member that keeps a watch open, and otherwise lets its token expire.</summary>
internal sealed class IdleClient(
    Client.EtcdClient client, ProcessCluster cluster, ClusterMember member, Writers writers) : IAsyncDisposable
{
    private readonly CancellationTokenSource _limit = new(5 * ProcessCluster.Limit);
    private readonly string _key = $"idle/{Guid.NewGuid():N}";
    private readonly Stopwatch _idle = new();
    private Task<Change>? _next;
    private string _witness = "";

    /// <summary>Opens the watch. Afterward, gets a token that cannot expire before the client's.</summary>
    public async Task StartAsync()
    {
        var put = new PutRequest { Key = ByteString.CopyFromUtf8(_key) };
        long revision = (await member.CallAsync<PutResponse>("KV/Put", put)).Header.Revision;
        var opened = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _next = WatchAsync();
        await await Task.WhenAny(opened.Task, _next);
        var login = new AuthenticateRequest { Name = "root", Password = ClusterSecurity.Password };
        _witness = (await member.CallAsync<AuthenticateResponse>("Auth/Authenticate", login)).Token;
        _idle.Start();

        async Task<Change> WatchAsync()
        {
            await foreach (Change change in client.WatchKeyAsync(_key, revision, _limit.Token))
            {
                if (!opened.TrySetResult())
                    return change;
            }

            throw new InvalidOperationException("the watch of the idle client ended");
        }
    }

    /// <summary>Checks that the old watch and a new one work. Returns whether the token had expired.</summary>
    public async Task<bool> ResumeAsync(TimeSpan tokenTtl)
    {
        // Members look for expired tokens once per second. A test of the token would extend its life.
        TimeSpan rest = tokenTtl + TimeSpan.FromSeconds(1.5) - _idle.Elapsed;
        await SimulatedDelay.PassAsync(rest > TimeSpan.Zero ? rest : TimeSpan.Zero);
        using var plain = new GrpcTestClient(member.Server.ClientUrl, cluster.Security.Nameless);
        var read = new RangeRequest { Key = ByteString.CopyFromUtf8(_key) };
        var reply = await GoClient.AttemptAsync<RangeResponse>(plain, "KV/Range", read, ProcessCluster.Limit, _witness);

        // The new watch comes first, so that it meets the stream with the expired token.
        await using var changes = client.WatchAsync(Writers.Prefix, 0, _limit.Token).GetAsyncEnumerator(_limit.Token);
        Assert.True(await changes.MoveNextAsync());
        Exception? error = null;
        await Deadline.UntilAsync(
            async () => (error = await writers.WriteAsync(value => client.PutAsync(_key, value, _limit.Token)))
                is null or EtcdClientException { StatusCode: Grpc.Core.StatusCode.Unauthenticated },
            ProcessCluster.Limit,
            () => $"a write of the idle client: {error}");
        Assert.Null(error);
        try
        {
            Assert.Equal(_key, (await _next!).Entry.Key.ToString());
        }
        catch (CompactedException)
        {
            // The watch has moved to a new stream after the compaction of its last revision.
        }

        return reply.Status == GrpcStatus.Unauthenticated;
    }

    public async ValueTask DisposeAsync()
    {
        await _limit.CancelAsync();
        await (_next ?? Task.CompletedTask).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await client.DisposeAsync();
        _limit.Dispose();
    }
}
