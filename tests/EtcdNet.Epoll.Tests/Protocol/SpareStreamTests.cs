using System.Collections.Concurrent;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using Google.Protobuf;
using Grpc.Core;

namespace EtcdNet.Epoll.Tests.Protocol;

/// <summary>Tests what a connection retains from finished calls.</summary>
public sealed class SpareStreamTests
{
    /// <summary>
    /// A connection with a watch is never idle, and each of its pooled streams may once have carried megabytes.
    /// </summary>
    [Fact]
    public async Task Messages_are_gone_after_their_calls_while_another_one_goes_on()
    {
        var answers = new Answers();
        await using EchoHost host = await EchoHost.StartAsync(new GrpcServerOptions { Observer = answers });
        using var client = new GrpcClient(host.Url);
        Task<GrpcResult<RangeResponse>> open = client.UnaryAsync(EchoHost.Wait, new RangeRequest(), RangeResponse.Parser);
        await Eventually.TrueAsync(() => host.OpenWaits == 1, "the call that goes on");
        var large = new KeyValue { Value = ByteString.CopyFrom(new byte[100_000]) };
        await Task.WhenAll(Enumerable.Range(0, 20).Select(_ => client.UnaryAsync(EchoHost.Repeat, large, KeyValue.Parser)));
        await Eventually.TrueAsync(() => answers.Seen.Count == 20, "the ends of all calls");
        await Eventually.TrueAsync(() => answers.AreCollected, "answers that nobody holds");
        Assert.False(open.IsCompleted);
        host.Gate.SetResult();
        Assert.Equal(7, (await open).Message!.Count);
    }

    private sealed class Answers : IGrpcObserver
    {
        public ConcurrentQueue<WeakReference> Seen { get; } = new();

        public bool AreCollected
        {
            get
            {
                GC.Collect();
                return Seen.All(static answer => !answer.IsAlive);
            }
        }

        public void CallHandled(GrpcCall call, StatusCode code, string message, TimeSpan elapsed)
        {
            if (call.Answer is KeyValue answer)
                Seen.Enqueue(new WeakReference(answer));
        }
    }
}
