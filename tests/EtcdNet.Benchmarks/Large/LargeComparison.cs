using System.Globalization;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks.Large;

/// <summary>
/// Measures memory, restart, catch-up, backup and restore of large stores, and prints a Markdown table for each shape.
/// With <c>etcd</c> the oracle runs first, and with <c>etcd=PATH</c> that etcd does.
/// </summary>
internal static class LargeComparison
{
    /// <summary>The command's arguments.</summary>
    public const string Usage = "large (GB|small)... [etcd[=PATH]]";

    /// <summary>Runs the shapes that fit on the disk, and returns the exit code.</summary>
    public static async Task<int> RunAsync(string[] args)
    {
        ServerTarget? etcd = null;
        var shapes = new List<StoreShape?>();
        foreach (string word in args)
        {
            if (word == "etcd")
                etcd = ServerTarget.Oracle;
            else if (word.StartsWith("etcd=", StringComparison.Ordinal))
                etcd = ServerTarget.EtcdAt(word["etcd=".Length..]);
            else
                shapes.Add(StoreShape.Parse(word));
        }

        if (shapes.Count == 0 || shapes.Contains(null))
        {
            await Console.Error.WriteLineAsync($"usage: {Usage}");
            return 2;
        }

        foreach (StoreShape shape in shapes.OfType<StoreShape>())
            await CompareAsync(shape, etcd);
        return 0;
    }

    private static async Task CompareAsync(StoreShape shape, ServerTarget? etcd)
    {
        // etcd keeps the WAL of the entire load until it takes a snapshot, and its file has free pages.
        long needed = etcd is null ? shape.DiskBytes : shape.DiskBytes * 2;
        long free = new DriveInfo(Path.GetTempPath()).AvailableFreeSpace;
        if (etcd is not null && free < needed)
        {
            Console.WriteLine($"\n{shape.Title}: skipped {etcd.Name}, {Shortage(needed, free)}");
            await CompareAsync(shape, etcd: null);
            return;
        }

        if (free < needed)
        {
            Console.WriteLine($"\n{shape.Title}: skipped, {Shortage(needed, free)}");
            return;
        }

        string tools = Path.GetDirectoryName((etcd ?? ServerTarget.Oracle).Binary)!;
        LargeFigures? baseline =
            etcd is null ? null : await LargeRun.MeasureAsync(etcd, shape, tools, isComparison: true);
        LargeFigures own =
            await LargeRun.MeasureAsync(ServerTarget.EtcdNet, shape, tools, isComparison: etcd is not null);
        Console.WriteLine($"\n| {shape.Title} | {(etcd is null ? "EtcdNet" : $"{etcd.Name} | EtcdNet | Ratio")} |");
        Console.WriteLine(etcd is null ? "|---|---:|" : "|---|---:|---:|---:|");
        foreach ((string name, double value) in own.Rows)
        {
            double? other = baseline?.Rows.Single(row => row.Name == name).Value;
            Console.WriteLine(other is { } theirs
                ? $"| {name} | {Text(theirs)} | {Text(value)} | {(theirs > 0 ? Text(value / theirs) : "")} |"
                : $"| {name} | {Text(value)} |");
        }
    }

    private static string Shortage(long needed, long free) =>
        $"which needs {Text(needed / 1e9)} GB of disk space; {Text(free / 1e9)} GB are free";

    private static string Text(double value) =>
        value.ToString(value < 10 ? "0.00" : value < 100 ? "0.0" : "#,0", CultureInfo.InvariantCulture);
}

/// <summary>The figures of one run. Each is also written to standard error at once, because a run is long.</summary>
internal sealed class LargeFigures(string server)
{
    private readonly List<(string Name, double Value)> _rows = [];

    /// <summary>The figures in the order in which they were measured.</summary>
    public IReadOnlyList<(string Name, double Value)> Rows => _rows;

    /// <summary>Records a figure.</summary>
    public void Add(string name, double value)
    {
        _rows.Add((name, value));
        Console.Error.WriteLine(string.Create(CultureInfo.InvariantCulture, $"{server}: {name}: {value:0.00}"));
    }
}
