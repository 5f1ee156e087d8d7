using EtcdNet.Benchmarks.Http2;
using EtcdNet.Benchmarks.Rows;
using Google.Protobuf;

namespace EtcdNet.Benchmarks.Wide.Servers;

/// <summary>Calls of one gRPC method. <c>Request</c> returns the request of the call with a number.</summary>
internal sealed record Rpc(string Method, Func<Bench, int, IMessage> Request)
{
    // Ten such requests fit the window of a new connection.
    private const int SmallRequestBytes = 2048;

    /// <summary>Repeats one request.</summary>
    public Rpc(string method, IMessage request)
        : this(method, (_, _) => request)
    {
    }

    /// <summary>One call at a time.</summary>
    public static Clients One { get; } = new(1, 1);

    /// <summary>The clients of calls with much work.</summary>
    public static Clients Few { get; } = new(4, 1);

    /// <summary>The clients of small calls.</summary>
    public static Clients Many { get; } = new(10, 5);

    /// <summary>So many clients that connecting would distort a short run.</summary>
    public static Clients Thousand { get; } = new(1000, 1);

    /// <summary>The concurrency.</summary>
    public Clients Clients { get; init; } = Many;

    /// <summary>The number of requests that are possible, if each uses up prepared data.</summary>
    public int Count { get; init; } = int.MaxValue;

    /// <summary>A multiple of the usual duration.</summary>
    public int Length { get; init; } = 1;

    /// <summary>Whether the work is so small that the empty service is a meaningful floor.</summary>
    public bool IsSmall { get; init; } = true;

    private Func<byte[], bool> IsExpected { get; init; } = static _ => true;

    /// <summary>Returns these calls as calls with much work, which have no floor and by default few clients.</summary>
    public Rpc Large(Clients? clients = null) => this with { Clients = clients ?? Few, IsSmall = false };

    /// <summary>Applies <see cref="Large"/> if the calls handle more than the small input.</summary>
    public Rpc Over(KeySet keys) => keys == KeySet.Services ? this : Large();

    /// <summary>Adds a condition that the response to call 0 must meet.</summary>
    public Rpc Expect<T>(Func<T, bool> condition)
        where T : IMessage<T>, new() =>
        this with { IsExpected = bytes => condition(new MessageParser<T>(static () => new T()).ParseFrom(bytes)) };

    /// <summary>Checks call 0 in full, and measures the others, which must succeed with similar sizes.</summary>
    public async Task<Cost> MeasureAsync(Bench bench)
    {
        IMessage first = Request(bench, 0);
        using var caller = new Caller(bench);
        List<byte[]> responses = await caller.ReadAllAsync(Method, first);
        if (!IsExpected(responses[0]))
            throw new InvalidOperationException($"{bench.Side.Target.Name} gave an unexpected response to {Method}");
        if (bench is not { Tls: null, Token: null } || first.CalculateSize() > SmallRequestBytes)
        {
            return await Script.MeasureAsync(
                bench, Clients, turn => turn.Caller.CallAsync(Method, Request(bench, turn.Number)), Count, Length);
        }

        if (Clients == Thousand)
            return await MeasureSteadyStateAsync(bench);
        long bytes = responses.Sum(static response => (long)response.Length);
        return await bench.MeasureAsync(
            async budget =>
            {
                if (await SendAsync(bench, budget.Next) < bytes * budget.Used / 2)
                    throw new InvalidOperationException($"the responses to {Method} were smaller than the first");
            },
            Count, Length);
    }

    /// <summary>Sends the numbered calls with the minimal plaintext client, and returns the responses' size.</summary>
    public async Task<long> SendAsync(Bench bench, Func<int?> next)
    {
        var load = new UnaryLoad(bench.Url, Caller.PathOf(Method), Clients.Connections, Clients.Streams);
        await load.RunAsync(int.MaxValue, _ => next() is { } number ? Request(bench, number) : null);
        return load.Bytes;
    }

    /// <summary>Measures from the end of the warm-up to the last request, on the same connections.</summary>
    private async Task<Cost> MeasureSteadyStateAsync(Bench bench)
    {
        var warmUp = new Budget(bench.CpuSeconds, bench.Side.Duration, 1, Count);
        var budget = new Budget(bench.CpuSeconds, bench.Side.Duration * Length, 1, Count);
        Cost? cost = null;
        await SendAsync(bench, () =>
        {
            int? number = warmUp.Next() ?? budget.Next();
            if (number is null)
                cost ??= new Cost(budget.CpuSeconds, budget.Elapsed.TotalSeconds, budget.Used);
            return number;
        });
        return cost!;
    }
}
