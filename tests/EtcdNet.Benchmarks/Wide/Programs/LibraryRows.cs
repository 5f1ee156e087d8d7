using System.Diagnostics;
using System.Runtime;
using System.Threading.Channels;
using EtcdNet.Benchmarks.Libraries;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks.Wide.Programs;

/// <summary>The rows for the .NET client and the embedded member, which both run in this process.</summary>
internal static class LibraryRows
{
    private const int Callers = 8, ListedKeys = 100, WarmUpsMax = 20;
    private const string Quota = "17179869184";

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

    /// <summary>Both libraries call an EtcdNet member, whose CPU time does not count.</summary>
    public static IEnumerable<WideRow> Client => Rows(".NET client", "client", "dotnet-etcd", static async side =>
    {
        string url = (await ServerAsync(side, ServerTarget.EtcdNet)).ClientUrl.OriginalString;
        return (side.Target.IsEtcdNet ? new EtcdNetLibrary(url) : new DotnetEtcdLibrary(url), OwnSeconds);
    });

    /// <summary>EtcdNet.Client calls both members. Its CPU time counts on both sides.</summary>
    public static IEnumerable<WideRow> Embedded =>
    [
        .. from start in ((string Name, int Count)[])[("first", 1), ("again", 5)]
           select new WideRow("Embedded member", $"embedded-start-{start.Name}", side => StartsAsync(side, start.Count))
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

    private static IEnumerable<WideRow> Rows(
        string kind, string prefix, string beside, Func<Side, Task<(IClientLibrary, Func<double>)>> connect) =>
        from operation in s_operations
        from size in s_sizes
        let name = $"{prefix}-{operation.Name}-{size.Name}"
        select new WideRow(kind, name, async side =>
        {
            (IClientLibrary connected, Func<double> cpuSeconds) = await connect(side);
            using IClientLibrary library = connected;
            Func<Task<bool>>[] calls = await Task.WhenAll(Enumerable.Range(0, Callers).Select(number =>
                operation.PrepareAsync(new(library, side.Data, $"{name}-{number}", size.Bytes))));
            await WarmUpAsync(calls);
            var meter = new CostMeter(cpuSeconds);
            long count = await meter.AddAsync(() => RepeatAsync(calls, side.Duration));
            return meter.Cost with { Operations = count };
        })
        {
            Beside = beside,
        };

    private static double OwnSeconds() => ProcessMeter.CpuSeconds(Environment.ProcessId);

    private static Task<ServerProcess> ServerAsync(Side side, ServerTarget target) =>
        side.SharedAsync("server", () => ServerProcess.StartAsync(target, null, $"--quota-backend-bytes={Quota}"));

    private static Task<EtcdMember> EmbedAsync() =>
        EtcdMember.StartAsync(new() { Flags = { ["quota-backend-bytes"] = Quota } });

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

    /// <summary>Repeats the calls until the compiler, whose time would count, has been nearly idle twice.</summary>
    private static async Task WarmUpAsync(Func<Task<bool>>[] calls)
    {
        // The runtime starts to optimize after 100 ms without new methods.
        var turn = TimeSpan.FromMilliseconds(200);
        for (int turns = 0, quiet = 0; turns < WarmUpsMax && quiet < 2; turns++)
        {
            TimeSpan before = JitInfo.GetCompilationTime();
            await RepeatAsync(calls, turn);
            quiet = JitInfo.GetCompilationTime() - before < turn / 20 ? quiet + 1 : 0;
        }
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
