using System.Diagnostics;
using System.Globalization;
using EtcdNet.Benchmarks.Rows;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks.Kubernetes;

/// <summary>Runs the <see cref="Generator"/> on fresh servers, and prints its course and a Markdown table.</summary>
internal static class KubernetesComparison
{
    private const double MegabytesPerMebibyte = 1.048576;

    /// <returns>The exit code: 1 if a run failed, and 2 if it could not start.</returns>
    public static async Task<int> RunAsync(string[] args)
    {
        if (KubernetesOptions.Parse(args) is not { } options)
        {
            Console.Error.WriteLine($"usage: {KubernetesOptions.Usage}\nNODES is at least 200.");
            return 2;
        }
        if (Generator.Program.Obstacle is { } obstacle)
        {
            Console.Error.WriteLine(obstacle);
            return 2;
        }
        using ClusterSecurity? security = options.UsesTls ? new ClusterSecurity() : null;
        ServerTarget[] targets =
            options.Compares ? [ServerTarget.Baseline, ServerTarget.EtcdNet] : [ServerTarget.EtcdNet];
        var rows = new List<string>();
        var curves = new List<(string, Latencies)>();
        int passed = 0;
        foreach (ServerTarget target in targets)
        {
            await using Fleet fleet = await Fleet.StartAsync(target, options.Members, security);
            await using var load = new Generator(options, fleet.Urls, security);
            curves.Add((target == ServerTarget.EtcdNet ? "EtcdNet" : target.Name, load.Writes));
            try
            {
                rows.Add($"| {target.Name} | {await MeasureAsync(fleet, load, options)} |");
                if (!options.Restarts || await RestartCheck.RunAsync(fleet.Members))
                    passed++;
            }
            catch (Exception error)
            {
                Console.WriteLine($"{target.Name} failed: {error.Message}");
                Console.Error.WriteLine(string.Join('\n', fleet.Members[0].Log.Split('\n').TakeLast(5)));
            }
        }
        Console.WriteLine("| Server | Updates/s | Dropped writes | Cores | Generator's cores | Peak RSS, MB "
            + "| Anonymous at the end, MB | Write p50 / p99 / max, ms "
            + "| p99 of events / reads / pages, ms | Device bytes per byte |\n"
            + "|---|---:|---:|---:|---:|---:|---:|---:|---:|---:|");
        rows.ForEach(Console.WriteLine);
        if (options.Svg is { } file)
            await File.WriteAllTextAsync(file, LatencyChart.Of(options, curves));
        return passed == targets.Length ? 0 : 1;
    }

    private static async Task<string> MeasureAsync(Fleet fleet, Generator load, KubernetesOptions options)
    {
        var clock = Stopwatch.StartNew();
        await load.FillAsync();
        await Command.RunAsync("sync", []);
        Console.WriteLine($"{fleet.Target.Name}: filled in {clock.Elapsed.TotalSeconds:0} s");
        foreach (ServerProcess member in fleet.Members)
            ProcessMeter.ResetPeak(member.Id);
        double device = await DeviceBytesAsync(fleet.Members[0].DataDirectory);
        var threads = fleet.Members.Select(static member => ProcessMeter.ThreadSeconds(member.Id)).ToArray();
        (double cpu, double own) = (fleet.CpuSeconds(), load.CpuSeconds);
        clock.Restart();
        Task run = load.RunAsync(CourseReporter(fleet, load, options.Period, device));
        Task<string>[] pauses =
            options.SamplesPauses ? [.. fleet.Members.Select(member => GcPauseMeter.DescribeAsync(member, run))] : [];
        await run;
        double seconds = clock.Elapsed.TotalSeconds;
        (cpu, own) = (fleet.CpuSeconds() - cpu, load.CpuSeconds - own);
        foreach (Task<string> pause in pauses)
            Console.WriteLine($"longest GC pause: {await pause}");
        foreach ((ServerProcess member, var before) in fleet.Members.Zip(threads))
        {
            Console.WriteLine("cores by remaining thread: " + string.Join(", ", ProcessMeter.ThreadSeconds(member.Id)
                .GroupBy(static thread => thread.Key.Name, (name, group) =>
                    (Name: name, Cores: group.Sum(one => one.Value - before.GetValueOrDefault(one.Key)) / seconds))
                .Where(static one => one.Cores >= 0.001).OrderByDescending(static one => one.Cores)
                .Select(static one => $"{one.Name} {one.Cores:0.000}")));
        }
        await Command.RunAsync("sync", []);
        device = await DeviceBytesAsync(fleet.Members[0].DataDirectory) - device;
        double peak = fleet.Members.Sum(static member => ProcessMeter.PeakMebibytes(member.Id)) * MegabytesPerMebibyte;
        return $"{load.Updates / options.Seconds:N0} of {options.Nodes * 0.105:N0} | {load.Dropped:N0} | "
            + $"{cpu / seconds:0.00} | {own / seconds:0.00} | {peak:N0} | {AnonymousMegabytes(fleet):N0} | "
            + $"{Quantiles(load.Writes, ..)} | "
            + $"{load.Events.Quantile(0.99, ..):N0} / {load.Reads.Quantile(0.99, ..):N0} / "
            + $"{load.Pages.Quantile(0.99, ..):N0} | {device / load.Bytes / options.Members:0.0}";
    }

    // The latencies of a period omit the writes that are still waiting, so only its rate shows a long backlog.
    private static Func<int, Task> CourseReporter(Fleet fleet, Generator load, int period, double device)
    {
        double steal = StealSeconds();
        long updates = 0;
        return async end =>
        {
            (long updatesBefore, updates) = (updates, load.Updates);
            double resident = fleet.Members.Sum(static member => ProcessMeter.ResidentMebibytes(member.Id));
            CommandResult disk = await Command.RunAsync("du", ["-s", "-B1MB", fleet.Members[0].DataDirectory]);
            (double before, device) = (device, await DeviceBytesAsync(fleet.Members[0].DataDirectory));
            (double stealBefore, steal) = (steal, StealSeconds());
            Console.WriteLine($"{end,5} s: {(updates - updatesBefore) / period:N0} updates/s, "
                + $"writes {Quantiles(load.Writes, (end - period)..end)} ms, RSS "
                + $"{resident * MegabytesPerMebibyte:0} MB (anonymous {AnonymousMegabytes(fleet):0}), "
                + $"disk of one member {disk.Output.Split('\t')[0]} MB, "
                + $"device {(device - before) / period / 1e6:0} MB/s, "
                + $"steal {(steal - stealBefore) / period:0.00} cores");
        };
    }

    private static double AnonymousMegabytes(Fleet fleet) =>
        fleet.Members.Sum(static member => ProcessMeter.PrivateMebibytes(member.Id)) * MegabytesPerMebibyte;

    private static string Quantiles(Latencies all, Range range) =>
        $"{all.Quantile(0.5, range):N1} / {all.Quantile(0.99, range):N1} / {all.Quantile(1, range):N0}";

    // The counters of a process overstate its writes. Those of the device include other processes.
    private static async Task<double> DeviceBytesAsync(string path)
    {
        string device = (await Command.RunAsync("findmnt", ["-no", "MAJ:MIN", "-T", path])).Output.Trim();
        string file = $"/sys/dev/block/{device}/stat";
        if (!File.Exists(file))
            return double.NaN;
        string[] fields = (await File.ReadAllTextAsync(file)).Split(' ', StringSplitOptions.RemoveEmptyEntries);
        return 512.0 * long.Parse(fields[6], CultureInfo.InvariantCulture);
    }

    // The time for which the processors of a virtual machine have waited for its host. The field's unit is 10 ms.
    private static double StealSeconds()
    {
        string[] fields = File.ReadLines("/proc/stat").First().Split(' ', StringSplitOptions.RemoveEmptyEntries);
        return long.Parse(fields[8], CultureInfo.InvariantCulture) / 100.0;
    }
}
