using System.Diagnostics;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks.Libraries;

/// <summary>
/// Compares the CPU time of EtcdNet.Client with that of dotnet-etcd. Both run in this process, and take short turns on
/// one server, so that changes in the machine's speed affect both. Arguments: [beginnings of row names].
/// </summary>
internal static class ClientComparison
{
    private const int Pairs = 32;
    private const int WarmUpPairs = 8;
    private const int Many = 32;

    private static readonly TimeSpan s_turn = TimeSpan.FromMilliseconds(100);

    public static async Task<int> RunAsync(string[] args)
    {
        if (args is [ExternalWriter.Flag, var url])
        {
            await ExternalWriter.ServeAsync(new(url));
            return 0;
        }

        Row[] all =
        [
            .. from operation in (string[])["put", "get", "event"]
               from bytes in (int[])[100, 100_000]
               from concurrency in (int[])[1, Many]
               select new Row(operation, bytes, concurrency),
        ];
        Row[] rows = Array.FindAll(all, row => args is [] || Array.Exists(args, row.Name.StartsWith));
        if (rows is [])
        {
            Console.Error.WriteLine($"the rows are: {string.Join(' ', all.Select(static row => row.Name))}");
            return 2;
        }

        Console.WriteLine($"{"per operation",-18} {"CPU, µs: dotnet-etcd",20} {"EtcdNet",8} {"ratio",6} {"±",5} "
            + $"{"allocated, B: dotnet-etcd",26} {"EtcdNet",8}");
        foreach (Row row in rows)
            await MeasureAsync(row);
        return 0;
    }

    private static async Task MeasureAsync(Row row)
    {
        await using ServerProcess server =
            await ServerProcess.StartAsync(ServerTarget.EtcdNet, null, $"--quota-backend-bytes={8L << 30}");
        await using ExternalWriter? writer = row.Operation == "event" ? new(server.ClientUrl) : null;
        using IClientLibrary theirs = new DotnetEtcdLibrary(server.ClientUrl.OriginalString);
        using IClientLibrary ours = new EtcdNetLibrary(server.ClientUrl.OriginalString);
        Func<Task<int>>[] batches =
            [await PrepareAsync(row, theirs, "a/", writer), await PrepareAsync(row, ours, "b/", writer)];
        List<Cost>[] costs = [[], []];
        for (int pair = -WarmUpPairs; pair < Pairs; pair++)
        {
            foreach (int side in (int[])[pair & 1, ~pair & 1])
            {
                Cost cost = await TakeTurnAsync(batches[side]);
                if (pair >= 0)
                    costs[side].Add(cost);
            }
        }

        // Sums include the garbage collections, which a median of short turns would omit.
        (Cost before, Cost after) = (Cost.Sum(costs[0]), Cost.Sum(costs[1]));
        double[] ratios = [.. costs[1].Zip(costs[0], static (own, other) => own.Microseconds / other.Microseconds)];
        double mean = ratios.Average();
        double error = 2 * Math.Sqrt(ratios.Sum(ratio => Math.Pow(ratio - mean, 2)) / (Pairs - 1) / Pairs);
        Console.WriteLine($"{row.Name,-18} {before.Microseconds,20:0.0} {after.Microseconds,8:0.0} "
            + $"{after.Microseconds / before.Microseconds,6:0.00} {error,5:0.00} "
            + $"{before.Bytes,26:0} {after.Bytes,8:0}");
    }

    /// <summary>Returns a function that runs a batch of operations and returns their number.</summary>
    private static async Task<Func<Task<int>>> PrepareAsync(
        Row row, IClientLibrary library, string prefix, ExternalWriter? writer)
    {
        (string key, string value) = ($"{prefix}benchmark/key", new('v', row.ValueBytes));
        int each = (row.ValueBytes < 1000 ? 640 : 64) / row.Concurrency;
        if (writer is not null)
            return WatchBatch(row, library, prefix, writer, each);
        await library.PutAsync(key, value);
        return async () =>
        {
            await Task.WhenAll(Enumerable.Range(0, row.Concurrency).Select(async _ =>
            {
                for (int i = 0; i < each; i++)
                {
                    if (row.Operation == "put")
                        await library.PutAsync(key, value);
                    else if ((await library.GetAsync(key)).Length != value.Length)
                        throw new InvalidOperationException("a read returned another value");
                }
            }));
            return each * row.Concurrency;
        };
    }

    private static Func<Task<int>> WatchBatch(
        Row row, IClientLibrary library, string prefix, ExternalWriter writer, int puts)
    {
        int missing = 0;
        TaskCompletionSource complete = new();
        for (int i = 0; i < row.Concurrency; i++)
        {
            library.Watch(prefix, size =>
            {
                if (size == row.ValueBytes && Interlocked.Decrement(ref missing) == 0)
                    complete.SetResult();
            });
        }

        return async () =>
        {
            complete = new(TaskCreationOptions.RunContinuationsAsynchronously);
            Volatile.Write(ref missing, puts * row.Concurrency);
            writer.Put($"{prefix}benchmark/key", row.ValueBytes, puts);
            await complete.Task.WaitAsync(TimeSpan.FromMinutes(1));
            return puts * row.Concurrency;
        };
    }

    private static async Task<Cost> TakeTurnAsync(Func<Task<int>> batch)
    {
        long started = Stopwatch.GetTimestamp(), allocated = GC.GetTotalAllocatedBytes(), count = 0;
        double seconds = ProcessMeter.CpuSeconds(Environment.ProcessId);
        while (Stopwatch.GetElapsedTime(started) < s_turn)
            count += await batch();
        return new(
            count, ProcessMeter.CpuSeconds(Environment.ProcessId) - seconds, GC.GetTotalAllocatedBytes() - allocated);
    }

    /// <param name="Operation">put, get or event.</param>
    /// <param name="ValueBytes">The size of the value.</param>
    /// <param name="Concurrency">The number of concurrent calls, or of watches.</param>
    private sealed record Row(string Operation, int ValueBytes, int Concurrency)
    {
        public string Name => $"{Operation}-{(ValueBytes < 1000 ? "small" : "large")}-{Concurrency}";
    }

    private sealed record Cost(long Count, double Seconds, long Allocated)
    {
        public double Microseconds => Seconds * 1e6 / Count;

        public double Bytes => (double)Allocated / Count;

        public static Cost Sum(List<Cost> all) => new(
            all.Sum(static one => one.Count), all.Sum(static one => one.Seconds), all.Sum(static one => one.Allocated));
    }
}
