using System.Diagnostics;
using System.Runtime.InteropServices;
using EtcdNet.Cli.Checks;
using EtcdNet.Cli.Client;
using EtcdNet.Configuration.Flags;
using EtcdNet.Platform;
using Grpc.Core;

namespace EtcdNet.Cli.Commands.Admin;

/// <summary><c>etcdnet check perf</c> and <c>etcdnet check datascale</c>, with the workloads of etcdctl 3.5.</summary>
internal static class CheckCommands
{
    private const int PerfSeconds = 60;
    private const int PairBytes = 1024;
    private const int InterruptedCode = 130;
    private const int TerminatedCode = 143;

    public static IReadOnlyList<Command> All { get; } =
    [
        AdminCall.Define("check perf", "", """
            Checks whether the cluster sustains a rate of writes for a minute.
            The loads are 150, 1,000, 8,000 and 15,000 writes per second. It fails at 90% of that rate or less, after
            an error or a write slower than 0.5 s, or if the standard deviation exceeds 0.1 s. The keys are deleted
            afterwards. With a password, all clients log in first, which can take many seconds. Once the writes have
            begun, Ctrl+C ends the check early and prints the result; SIGTERM exits with 143.
            """, PerfAsync, Flags("perf")),
        AdminCall.Define("check datascale", "", """
            Measures the memory that the first endpoint needs for a number of keys.
            The loads are 10,000, 100,000, 1,000,000 and 3,000,000 keys of 1 KiB with their values. The keys are
            deleted afterwards. Ctrl+C exits with 130 and SIGTERM with 143.
            """, DatascaleAsync, Flags("datascale")),
    ];

    private static Flag[] Flags(string name) =>
    [
        Command.Flag("load", FlagKind.Text, "s", "Size of the load: s (small), m (medium), l (large) or xl (xLarge)."),
        Command.Flag("prefix", FlagKind.Text, $"/etcdctl-check-{name}/", "Prefix for the keys, which must be unused."),
        Command.Switch("auto-compact", "Afterwards, discard the history of all keys, not only of the check's."),
        Command.Switch("auto-defrag", "Afterwards, defragment each endpoint."),
    ];

    private static (int Clients, int Rate, int Keys) LoadOf(AdminCall call) => call.Flags.Text("load") switch
    {
        "s" or "small" => (50, 150, 10_000),
        "m" or "medium" => (200, 1_000, 100_000),
        "l" or "large" => (500, 8_000, 1_000_000),
        "xl" or "xLarge" => (1_000, 15_000, 3_000_000),
        var other => throw call.Call.Wrong(
            $"--load must be s, m, l or xl, not \"{other}\"", $"unknown load option {other}", ExitException.BadFeature),
    };

    private static async Task PerfAsync(AdminCall call)
    {
        (int clients, int rate, _) = LoadOf(call);
        using var check = new CheckCall(call);
        using PutLoad load = await check.PrepareAsync(clients, keyBytes: 256, PairBytes).ConfigureAwait(false);
        using var signals = new ShutdownSignals();
        var schedule = new PutSchedule(rate, backlog: clients, TimeSpan.FromSeconds(PerfSeconds));
        var clock = Stopwatch.StartNew();
        Task running = load.RunAsync(() => schedule.Take(clock.Elapsed), signals.Token);
        await check.ShowProgressAsync(running, PerfSeconds, () => (long)Math.Round(clock.Elapsed.TotalSeconds))
            .ConfigureAwait(false);
        CheckReport report = CheckReport.OfPerformance(load.Statistics, clock.Elapsed, rate);
        long? revision = null;
        try
        {
            revision = await check.DeleteKeysAsync().ConfigureAwait(false);
        }
        catch (RpcException error)
        {
            call.PrintLine($"FAIL: Cleanup failed during key deletion: ERROR({check.Describe(error)})");
        }
        if (signals.First == PosixSignal.SIGTERM)
            throw new ExitException(TerminatedCode, "");
        await check.ReclaimAsync(revision).ConfigureAwait(false);
        Print(call, report);
    }

    private static async Task DatascaleAsync(AdminCall call)
    {
        (int clients, _, int keys) = LoadOf(call);
        using var check = new CheckCall(call);
        using PutLoad load = await check.PrepareAsync(clients, PairBytes / 2, PairBytes / 2).ConfigureAwait(false);
        if (await ReadMemoryAsync(call).ConfigureAwait(false) is not { } before)
        {
            Print(call, CheckReport.OfUnknownMemory("before"));
            return;
        }
        using var signals = new ShutdownSignals();
        call.PrintLine($"Start data scale check for work load [{keys} key-value pairs, {PairBytes} bytes per "
            + $"key-value, {clients} concurrent clients].");
        int left = keys;
        Task running = load.RunAsync(() => Interlocked.Decrement(ref left) >= 0 ? TimeSpan.Zero : null, signals.Token);
        await check.ShowProgressAsync(running, keys, () => load.Statistics.Finished).ConfigureAwait(false);
        double? after = signals.First is null ? await ReadMemoryAsync(call).ConfigureAwait(false) : null;
        long revision = await check.DeleteKeysAsync().ConfigureAwait(false);
        if (signals.First is { } signal)
            throw new ExitException(signal == PosixSignal.SIGINT ? InterruptedCode : TerminatedCode, "");
        await check.ReclaimAsync(revision).ConfigureAwait(false);
        Print(call, after is null
            ? CheckReport.OfUnknownMemory("after")
            : CheckReport.OfMemory(load.Statistics, after.Value - before));
    }

    /// <summary>Returns the resident memory of the first endpoint; null if it is unavailable.</summary>
    private static async Task<double?> ReadMemoryAsync(AdminCall call)
    {
        using var limit = new CancellationTokenSource(CheckCall.Patience);
        try
        {
            double? bytes = await HttpProbe.ReadMetricAsync(
                "process_resident_memory_bytes", call.Options.Endpoints[0], call.Client.LoadTls(), limit.Token)
                .ConfigureAwait(false);
            return bytes > 0 ? bytes : null;
        }
        catch (Exception error) when (error is HttpRequestException or IOException or OperationCanceledException)
        {
            call.PrintLine($"fetch error: {error.GetBaseException().Message}");
            return null;
        }
    }

    private static void Print(AdminCall call, CheckReport report)
    {
        foreach (string line in report.Lines)
            call.PrintLine(line);
        if (!report.HasPassed)
            throw new ExitException(1, "");
    }
}
