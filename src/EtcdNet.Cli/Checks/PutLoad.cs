using System.Diagnostics;
using EtcdNet.Client;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;

namespace EtcdNet.Cli.Checks;

/// <summary>Writes random keys under a prefix from many clients, each with its own connection.</summary>
/// <param name="cluster">The client whose settings the others copy.</param>
/// <param name="count">The number of clients, which are spread over the endpoints.</param>
/// <param name="describe">Returns the text under which an error is counted.</param>
internal sealed class PutLoad(ClusterClient cluster, int count, Func<RpcException, string> describe) : IDisposable
{
    // A login is expensive for the server, so only a few run at a time.
    private const int ConcurrentLogins = 8;
    private const int RandomKeyBytes = 10;

    private readonly ClusterClient[] _clients = [.. Enumerable.Range(0, count).Select(cluster.ForkFrom)];

    public required ByteString Prefix { get; init; }

    /// <summary>The length of a key after the prefix.</summary>
    public required int KeyBytes { get; init; }

    public required int ValueBytes { get; init; }

    public PutStatistics Statistics { get; } = new();

    /// <summary>Opens all connections, so that the latencies do not include that.</summary>
    public Task ConnectAsync() => Parallel.ForEachAsync(
        _clients, new ParallelOptions { MaxDegreeOfParallelism = ConcurrentLogins },
        static (client, cancellation) => new ValueTask(client.RunAsync(Task.FromResult, cancellation)));

    /// <summary>Writes until the puts run out or a stop is requested, and waits for those in flight.</summary>
    /// <param name="next">Returns how long to wait before another put, or null for none. Must be thread-safe.</param>
    /// <param name="stop">Prevents further puts.</param>
    public Task RunAsync(Func<TimeSpan?> next, CancellationToken stop)
    {
        ByteString value = ByteString.CopyFrom(new byte[ValueBytes]);
        return Task.WhenAll(_clients.Select(async client =>
        {
            while (next() is { } wait)
            {
                await Task.Delay(wait, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                if (stop.IsCancellationRequested)
                    return;
                await PutAsync(client, new PutRequest { Key = NewKey(), Value = value }).ConfigureAwait(false);
            }
        }));
    }

    public void Dispose() => Array.ForEach(_clients, static client => client.Dispose());

    private ByteString NewKey()
    {
        byte[] key = new byte[Prefix.Length + KeyBytes];
        Prefix.Span.CopyTo(key);
        Random.Shared.NextBytes(key.AsSpan(Prefix.Length, RandomKeyBytes));
        return UnsafeByteOperations.UnsafeWrap(key);
    }

    // A put is never canceled, because it could then be applied after the keys have been deleted.
    private async Task PutAsync(ClusterClient client, PutRequest request)
    {
        long started = Stopwatch.GetTimestamp();
        try
        {
            await client.WriteAsync(EtcdMethods.Put, request).ConfigureAwait(false);
            Statistics.AddSuccess(Stopwatch.GetElapsedTime(started));
        }
        catch (RpcException error)
        {
            Statistics.AddFailure(describe(error));
        }
    }
}
