using System.Collections.Concurrent;
using System.Net.Security;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;

namespace EtcdNet.Benchmarks.Wide.Servers;

/// <summary>Running servers as a row sees them: where it calls, with which credentials, and their CPU clock.</summary>
internal sealed record Bench(Side Side, IReadOnlyList<Uri> Urls, Func<double> CpuSeconds)
{
    /// <summary>The size of ordinary values.</summary>
    public const int ValueBytes = 256;

    private const int PutsPerTxn = Filler.PutsPerTxn;
    private const int LargeValues = 16;
    private const int LooksMax = 150;
    private static readonly TimeSpan _look = TimeSpan.FromMilliseconds(30);
    private readonly ConcurrentDictionary<(int Number, int Bytes), ByteString> _largeValues = new();

    /// <summary>The member that the row calls. The default is the leader.</summary>
    public Uri Url { get; init; } = Urls[0];

    /// <summary>The client's TLS settings, if the servers use TLS.</summary>
    public SslClientAuthenticationOptions? Tls { get; init; }

    /// <summary>The token of every call, if any.</summary>
    public string? Token { get; init; }

    /// <summary>The store's revision before the last preparation step.</summary>
    public long Mark { get; init; }

    /// <inheritdoc cref="Dataset.Key"/>
    public ByteString Key(string resource, int number) => Side.Data.Key(resource, number);

    /// <summary>Returns a random key of a set for the call with this number.</summary>
    public ByteString AnyKey(KeySet keys, int number) => Key(keys.Resource, Side.Data.Pick(number, keys.Count));

    /// <summary>Returns a value. Large ones repeat, because generating them would slow the client down.</summary>
    public ByteString Value(int number, int bytes = ValueBytes) => bytes <= 4 * ValueBytes
        ? Side.Data.Value(number, bytes)
        : _largeValues.GetOrAdd((number % LargeValues, bytes), value => Side.Data.Value(value.Number, value.Bytes));

    /// <summary>Writes all keys of a set.</summary>
    public Task FillAsync(KeySet keys, long lease = 0) => FillAsync(keys.Count, number =>
        new PutRequest { Key = Key(keys.Resource, number), Value = Value(number, keys.ValueBytes), Lease = lease });

    /// <summary>Applies puts in order, in transactions of 100 or, if the values are large, of one.</summary>
    public async Task FillAsync(int count, Func<int, PutRequest> put)
    {
        using var caller = new Caller(this);
        int perTxn = put(0).Value.Length > 4 * ValueBytes ? 1 : PutsPerTxn;
        foreach (int[] numbers in Enumerable.Range(0, count).Chunk(perTxn))
        {
            await caller.CallAsync(
                "KV/Txn", new TxnRequest { Success = { numbers.Select(n => new RequestOp { RequestPut = put(n) }) } });
        }
    }

    /// <summary>Sends unmeasured calls, numbered from 0.</summary>
    public async Task SendAsync(string method, int count, Func<int, IMessage> request)
    {
        using var caller = new Caller(this);
        await Parallel.ForAsync(
            0, count, new ParallelOptions { MaxDegreeOfParallelism = 50 },
            async (number, _) => await caller.CallAsync(method, request(number)));
    }

    /// <summary>
    /// Runs a load twice, to warm up and to measure. The cost includes the servers' work until they are quiet.
    /// Periodic work, such as etcd's commit, may miss the end of the second run, but then includes that of the first.
    /// </summary>
    /// <param name="load">Runs the operations of a budget and waits for them.</param>
    /// <param name="count">Operations are numbered from 1 to below this. A row may use 0 for a check.</param>
    /// <param name="length">A multiple of the usual duration.</param>
    public async Task<Cost> MeasureAsync(Func<Budget, Task> load, int count = int.MaxValue, int length = 1)
    {
        var warmUp = new Budget(CpuSeconds, Side.Duration / 5, 1, count / 8);
        await load(warmUp);
        await UntilQuietAsync();
        var budget = new Budget(CpuSeconds, Side.Duration * length, 1 + warmUp.Used, count);
        await load(budget);
        double seconds = budget.Elapsed.TotalSeconds;
        await UntilQuietAsync();
        return new Cost(budget.CpuSeconds, seconds, budget.Used);
    }

    /// <summary>Waits until the servers are nearly idle.</summary>
    public async Task UntilQuietAsync()
    {
        using var timer = new PeriodicTimer(_look);
        for (int look = 0; look < LooksMax; look++)
        {
            double before = CpuSeconds();
            await timer.WaitForNextTickAsync();
            if (CpuSeconds() - before < _look.TotalSeconds / 5)
                return;
        }
    }
}
