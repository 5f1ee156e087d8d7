using System.Diagnostics;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;
using Google.Protobuf;
using Xunit.Abstractions;

namespace EtcdNet.Conformance.Maintenance;

/// <summary>Tests that Maintenance/Hash, which reads the entire store, does not block other clients.</summary>
public sealed class HashTests(ITestOutputHelper output)
{
    private const int Transactions = 10;
    private const int KeysPerTransaction = 10_000;
    private const int Attempts = 10;
    private const double ShareMax = 0.5;

    [Fact]
    public async Task Writes_do_not_wait_until_the_store_is_hashed()
    {
        await using var server = await ServerProcess.StartAsync(null, null, "--max-txn-ops", $"{KeysPerTransaction}");
        using var client = new EtcdClient(server.ClientUrl);
        for (int i = 0; i < Transactions; i++)
            Assert.Equal(GrpcStatus.OK, (await client.TxnAsync(Puts(i))).Status);

        // A busy machine may also delay a write, but not in every attempt.
        double least = double.MaxValue;
        for (int i = 0; i < Attempts && least > ShareMax; i++)
            least = Math.Min(least, await LongestWriteAsync(client));
        Assert.True(least <= ShareMax, $"during each of {Attempts} hashes a write took {least:p0} of its time or more");
    }

    /// <summary>Returns the longest write latency during a hash, as a fraction of the hash's duration.</summary>
    private async Task<double> LongestWriteAsync(EtcdClient client)
    {
        var watch = Stopwatch.StartNew();
        Task<GrpcReply<HashResponse>> hash = client.Grpc.CallAsync<HashResponse>("/etcdserverpb.Maintenance/Hash", new HashRequest());
        TimeSpan longest = TimeSpan.Zero;
        int writes = 0;
        for (; !hash.IsCompleted; writes++)
        {
            TimeSpan start = watch.Elapsed;
            Assert.Equal(GrpcStatus.OK, (await client.PutAsync("a", "1")).Status);
            longest = TimeSpan.FromTicks(Math.Max(longest.Ticks, (watch.Elapsed - start).Ticks));
        }

        Assert.Equal(GrpcStatus.OK, (await hash).Status);
        output.WriteLine($"{writes} writes during a hash of {watch.Elapsed.TotalMilliseconds:f0} ms, the longest took {longest.TotalMilliseconds:f0} ms");
        return longest / watch.Elapsed;
    }

    private static TxnRequest Puts(int transaction)
    {
        var txn = new TxnRequest();
        for (int i = 0; i < KeysPerTransaction; i++)
            txn.Success.Add(new RequestOp { RequestPut = new PutRequest { Key = ByteString.CopyFromUtf8($"{transaction}/{i}") } });
        return txn;
    }
}
