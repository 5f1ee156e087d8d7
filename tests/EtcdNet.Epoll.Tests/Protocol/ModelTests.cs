using System.Buffers;
using System.Net;
using EtcdNet.Testing;
using Microsoft.AspNetCore.Connections.Features;
using Xunit.Abstractions;

namespace EtcdNet.Epoll.Tests.Protocol;

/// <summary>
/// Checks the responses to random frames against a model. ETCDNET_FRAME_ROUNDS sets the number of rounds.
/// </summary>
public sealed class ModelTests(ITestOutputHelper output)
{
    private const int CallsOfRound = 60;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Every_answer_is_that_of_its_own_request(bool throughPipe)
    {
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        var memory = new CountedMemory();
        await using var host = await EchoHost.StartAsync(null, throughPipe ? ThroughPipe(memory) : new GrpcEndpoint { Address = new IPEndPoint(IPAddress.Loopback, 0) });
        int rounds = TestSeed.Setting("ETCDNET_FRAME_ROUNDS", 12);
        await Parallel.ForAsync(0, rounds, new ParallelOptions { MaxDegreeOfParallelism = 4 }, async (round, _) =>
        {
            using RawHttp2 connection = await RawHttp2.ConnectAsync(host.Port);
            await new ModelClient(connection, new Random(seed + round)).RunAsync(CallsOfRound);
        });
        await Eventually.TrueAsync(() => memory.Rented == 0 && host.OpenWatches == 0, "the memory of all requests comes back");
    }

    /// <summary>Creates an endpoint that reads through a pipe with counted memory, instead of the TLS layer.</summary>
    private static GrpcEndpoint ThroughPipe(CountedMemory memory) => new()
    {
        Address = new IPEndPoint(IPAddress.Loopback, 0),
        Serves = GrpcEndpointServes.Grpc,
        Secure = listen => listen.Use(next => connection =>
        {
            connection.Features.Set<IMemoryPoolFeature>(new Memory(memory));
            return next(connection);
        }),
    };

    private sealed class Memory(MemoryPool<byte> pool) : IMemoryPoolFeature
    {
        public MemoryPool<byte> MemoryPool => pool;
    }
}
