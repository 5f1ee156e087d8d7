using System.Globalization;
using System.Runtime.InteropServices;
using System.Text.Encodings.Web;
using System.Text.Json;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks.Rows;

/// <summary>Benchmark results, with the machine and server versions that produced them.</summary>
internal sealed record Report(string Machine, string Etcd, string EtcdNet, IReadOnlyList<Result> Results)
{
    private static readonly JsonSerializerOptions _json = new() { WriteIndented = true, Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    /// <summary>A report without results.</summary>
    public static Report Empty(ServerTarget etcd, ServerTarget etcdNet) => new(Describe(), Describe(etcd), Describe(etcdNet), []);

    /// <summary>
    /// Loads earlier results from a file, so that rows can be measured in several runs. Ignores results from a
    /// different machine or different server versions.
    /// </summary>
    public Report With(string? file)
    {
        if (file is null || !File.Exists(file) || JsonSerializer.Deserialize<Report>(File.ReadAllText(file), _json) is not { } earlier)
            return this;
        return this with { Results = earlier.Machine == Machine && earlier.Etcd == Etcd && earlier.EtcdNet == EtcdNet ? earlier.Results : [] };
    }

    /// <summary>Replaces the results of a row, in the order of <see cref="RowList"/>.</summary>
    public Report With(Row row, IEnumerable<Result> results)
    {
        string[] order = [.. RowList.All.Select(static row => row.Word)];
        return this with
        {
            Results = [.. Results.Where(result => result.Row != row.Word).Concat(results).OrderBy(result => Array.IndexOf(order, result.Row))],
        };
    }

    /// <summary>Saves the report as JSON.</summary>
    public void Save(string file) => File.WriteAllText(file, JsonSerializer.Serialize(this, _json) + "\n");

    private static string Describe()
    {
        string processor = Field("/proc/cpuinfo", "model name");
        double memory = double.Parse(Field("/proc/meminfo", "MemTotal").Split(' ')[0], CultureInfo.InvariantCulture) / (1024 * 1024);
        return string.Create(CultureInfo.InvariantCulture, $"{Environment.ProcessorCount} × {processor}, {memory:0} GiB, {RuntimeInformation.OSDescription}");
    }

    private static string Field(string file, string name) =>
        File.ReadLines(file).First(line => line.StartsWith(name, StringComparison.Ordinal)).Split(':')[1].Trim();

    private static string Describe(ServerTarget target)
    {
        CommandResult version = Command.RunAsync(target.Binary, ["--version"]).GetAwaiter().GetResult();
        return $"{target.Name} ({string.Join(", ", version.Lines.Skip(1).Select(static line => line.Trim()))})";
    }
}
