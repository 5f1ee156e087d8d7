using System.Diagnostics;
using System.Runtime;
using System.Text.Json;
using System.Threading.Channels;
using EtcdNet.Benchmarks.Libraries;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks.Wide.Programs;

/// <summary>The rows for the .NET client and the embedded member, which both run in this process.</summary>
internal static class LibraryRows
{
    /// <summary>The argument of the <c>wide</c> command that runs <see cref="PrintFirstStartAsync"/>.</summary>
    public const string FirstStartFlag = "--first-start";

    private const int Callers = 8, ListedKeys = 100;
    private const string ClientKind = ".NET client", Quota = "17179869184";

    private static readonly TimeSpan s_warmUpLimit = TimeSpan.FromMinutes(3);
    private static readonly (string Name, int Bytes)[] s_sizes = [("small", 256), ("large", 20_000)];

    // Each prepares one caller, and returns its operation. The watches come first, because they read the history.
    private static readonly (string Name, Func<Caller, Task<Func<Task<bool>>>> PrepareAsync)[] s_operations =
    [
        ("watch", static c => Task.FromResult(Watch(c))),
        ("get", static c => AfterPutsAsync(c, 1, async () => await c.Library.GetAsync(c.Key(0)) == c.Value)),
        ("list", static c =>
            AfterPutsAsync(c, ListedKeys, async () => await c.Library.ListAsync(c.Prefix) == ListedKeys)),
        ("put", static c => AfterPutsAsync(c, 0, () => c.PutAsync(0))),
        ("update", static c => AfterPutsAsync(c, 1, () => c.Library.UpdateAsync(c.Key(0), c.Value))),
        ("put-delete", static c =>
            AfterPutsAsync(c, 0, async () => await c.PutAsync(0) && await c.Library.DeleteAsync(c.Key(0)))),
    ];

    public static IEnumerable<WideRow> Client =>
    [
        .. Rows(ClientKind, "client", "dotnet-etcd", ConnectClientAsync),
        LockRow("free", static caller => $"locks/{caller}"),
        LockRow($"{Callers}-waiters", static _ => "locks/shared"),
    ];

    /// <summary>EtcdNet.Client calls both members. Its CPU time counts on both sides.</summary>
    public static IEnumerable<WideRow> Embedded =>
    [
        new("Embedded member", "embedded-start-first", FirstStartAsync) { Beside = "an etcd process" },
        new("Embedded member", "embedded-start-again", static async side =>
        {
            await StartsAsync(side, 1);
            return await StartsAsync(side, 5);
        })
        {
            Beside = "an etcd process",
        },
        .. Rows("Embedded member", "embedded", "an etcd process", static async side =>
        {
            if (side.Target.IsEtcdNet)
                return (new EtcdNetLibrary((await side.SharedAsync("member", EmbedAsync)).ClientUrl), OwnSeconds);
            ServerProcess etcd = await ServerAsync(side, side.Target);
            return (new EtcdNetLibrary(etcd.ClientUrl.OriginalString),
                () => OwnSeconds() + ProcessMeter.CpuSeconds(etcd.Id));
        }),
    ];

    /// <summary>Prints the cost of one start, as JSON.</summary>
    public static async Task PrintFirstStartAsync(bool isEmbedded)
    {
        var side = new Side(isEmbedded ? ServerTarget.EtcdNet : ServerTarget.Oracle, new(1), isQuick: false);
        Cost cost = await StartsAsync(side, 1);
        Console.WriteLine(JsonSerializer.Serialize(cost));
    }

    private static IEnumerable<WideRow> Rows(
        string kind, string prefix, string beside, Func<Side, Task<(IClientLibrary, Func<double>)>> connect) =>
        from operation in s_operations
        from size in s_sizes
        let name = $"{prefix}-{operation.Name}-{size.Name}"
        select new WideRow(kind, name, side => MeasureAsync(side, connect, (library, caller) =>
            operation.PrepareAsync(new(library, side.Data, $"{name}-{caller}", size.Bytes))))
        {
            Beside = beside,
        };

    private static WideRow LockRow(string name, Func<int, string> lockOf) => new(
        ClientKind, $"client-lock-{name}", side => MeasureAsync(side, ConnectClientAsync,
            (library, caller) => library.PrepareLockAsync(lockOf(caller), TimeSpan.FromHours(1))))
    {
        Beside = "dotnet-etcd with the member's Lock service",
    };

    private static async Task<Cost> MeasureAsync(
        Side side, Func<Side, Task<(IClientLibrary, Func<double>)>> connect,
        Func<IClientLibrary, int, Task<Func<Task<bool>>>> prepare)
    {
        (IClientLibrary connected, Func<double> cpuSeconds) = await connect(side);
        using IClientLibrary library = connected;
        Func<Task<bool>>[] calls =
            await Task.WhenAll(Enumerable.Range(0, Callers).Select(caller => prepare(library, caller)));
        // The first row of a stage reaches most of the code, which the runtime optimizes in steps with pauses.
        await side.SharedAsync("warm", () => MeasureWarmAsync(calls, cpuSeconds, side.Duration, quietTurns: 10));
        return await MeasureWarmAsync(calls, cpuSeconds, side.Duration, quietTurns: 2);
    }

    /// <summary>Both libraries call an EtcdNet member, whose CPU time does not count.</summary>
    private static async Task<(IClientLibrary, Func<double>)> ConnectClientAsync(Side side)
    {
        string url = (await ServerAsync(side, ServerTarget.EtcdNet)).ClientUrl.OriginalString;
        return (side.Target.IsEtcdNet ? new EtcdNetLibrary(url) : new DotnetEtcdLibrary(url), OwnSeconds);
    }

    private static double OwnSeconds() => ProcessMeter.CpuSeconds(Environment.ProcessId);

    private static Task<ServerProcess> ServerAsync(Side side, ServerTarget target) =>
        side.SharedAsync("server", () => ServerProcess.StartAsync(target, null, $"--quota-backend-bytes={Quota}"));

    private static Task<EtcdMember> EmbedAsync() =>
        EtcdMember.StartAsync(new() { Flags = { ["quota-backend-bytes"] = Quota } });

    /// <summary>Uses a new process, because earlier rows have compiled much of the code in this one.</summary>
    private static async Task<Cost> FirstStartAsync(Side side) => JsonSerializer.Deserialize<Cost>(await Store.RunAsync(
        Path.ChangeExtension(typeof(LibraryRows).Assembly.Location, null),
        ["wide", FirstStartFlag, side.Target.IsEtcdNet ? "embedded" : "etcd"]))!;

    /// <summary>Measures what a test does: it starts a member, writes a key and disposes of the member.</summary>
    private static async Task<Cost> StartsAsync(Side side, int count)
    {
        var meter = new CostMeter(static () => OwnSeconds() + CostMeter.EndedChildrenSeconds());
        for (int left = side.Scaled(count); left > 0; left--)
        {
            await meter.AddAsync(async () =>
            {
                await using EtcdMember? member = side.Target.IsEtcdNet ? await EmbedAsync() : null;
                await using ServerProcess? etcd = member is null ? await ServerProcess.StartAsync(side.Target) : null;
                using var library = new EtcdNetLibrary(member?.ClientUrl ?? etcd!.ClientUrl.OriginalString);
                return await new Caller(library, side.Data, Store.Pods, s_sizes[0].Bytes).PutAsync(0);
            });
        }

        return meter.Cost;
    }

    /// <summary>Repeats the calls until the compiler is nearly idle both before and during a measurement.</summary>
    private static async Task<Cost> MeasureWarmAsync(
        Func<Task<bool>>[] calls, Func<double> cpuSeconds, TimeSpan duration, int quietTurns)
    {
        long started = Stopwatch.GetTimestamp();
        for (int quiet = 0; Stopwatch.GetElapsedTime(started) < s_warmUpLimit;)
        {
            // The runtime starts to optimize after 100 ms without new methods.
            TimeSpan turn = quiet < quietTurns ? TimeSpan.FromMilliseconds(200) : duration;
            (TimeSpan before, var meter) = (JitInfo.GetCompilationTime(), new CostMeter(cpuSeconds));
            long count = await meter.AddAsync(() => RepeatAsync(calls, turn));
            quiet = JitInfo.GetCompilationTime() - before < turn / 20 ? quiet + 1 : 0;
            if (quiet > quietTurns)
                return meter.Cost with { Operations = count };
        }

        throw new TimeoutException("the JIT compiler did not become idle");
    }

    private static async Task<long> RepeatAsync(Func<Task<bool>>[] calls, TimeSpan duration)
    {
        long started = Stopwatch.GetTimestamp();
        long[] counts = await Task.WhenAll(calls.Select(async call =>
        {
            long count = 0;
            for (; Stopwatch.GetElapsedTime(started) < duration; count++)
            {
                if (!await call())
                    throw new InvalidOperationException("a call had a wrong result");
            }

            return count;
        })).WaitAsync(TimeSpan.FromMinutes(1));
        return counts.Sum();
    }

    private static async Task<Func<Task<bool>>> AfterPutsAsync(Caller caller, int keys, Func<Task<bool>> operation)
    {
        for (int number = 0; number < keys; number++)
            await caller.PutAsync(number);
        return operation;
    }

    /// <summary>Returns an operation that writes a key and waits for its event.</summary>
    private static Func<Task<bool>> Watch(Caller caller)
    {
        var sizes = Channel.CreateUnbounded<int>();
        caller.Library.Watch(caller.Prefix, size => sizes.Writer.TryWrite(size));
        return async () => await caller.PutAsync(0) && await sizes.Reader.ReadAsync() == caller.Value.Length;
    }

    /// <summary>One of the concurrent users of a library, with its own keys.</summary>
    private sealed class Caller(IClientLibrary library, Dataset data, string resource, int valueBytes)
    {
        private readonly string[] _keys =
            [.. Enumerable.Range(0, ListedKeys).Select(number => data.Key(resource, number).ToStringUtf8())];

        public IClientLibrary Library => library;

        public string Prefix { get; } = Store.Prefix(resource);

        public string Value { get; } = data.Value(0, valueBytes).ToStringUtf8();

        public string Key(int number) => _keys[number];

        public async Task<bool> PutAsync(int number)
        {
            await library.PutAsync(Key(number), Value);
            return true;
        }
    }
}
