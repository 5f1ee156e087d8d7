using System.Globalization;
using System.IO.Compression;
using EtcdNet.Benchmarks.Rows;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks.Profiles;

/// <summary>
/// Generates the list of methods that the native compiler places first in the executable. It traces the published
/// executable with Valgrind and lists the methods in the order of their first call: those of an idle server, then
/// those of common requests.
/// </summary>
internal static class MethodOrderRun
{
    /// <summary>The file name that Native.props expects in the archive.</summary>
    private const string EntryName = "method-order.txt";

    /// <summary>Only the first call of a method matters, so each row sends a fraction of its requests.</summary>
    private const int RequestsDivisor = 20;

    private static readonly TimeSpan _idle = TimeSpan.FromSeconds(10);

    private static readonly string[] _rows =
    [
        "put-one", "txn-10x10", "range-10x10", "lease-one-stream", "events-one-key", "cluster-put-all",
        "cluster-range-all", "kubernetes", "range-tls", "json-put",
    ];

    /// <summary>Traces the servers and writes the list as a zip archive.</summary>
    public static async Task RunAsync(string output)
    {
        string published = Path.Combine(ServerTarget.Artifacts(), "publish", "EtcdNet.Host", "native", "etcdnet");
        if (!File.Exists(published))
            throw new FileNotFoundException("run dotnet publish src/EtcdNet.Host first", published);
        MethodAddresses methods = await MethodAddresses.ReadAsync($"{published}.dbg");

        // Valgrind starts faster from a copy, because it does not find the symbol file.
        using var directory = new TempDirectory();
        ServerTarget target = ServerTarget.Managed with { Binary = directory.At("etcdnet") };
        File.Copy(published, target.Binary);

        Console.WriteLine("idle");
        long loadAddress = await TraceIdleAsync(target, Tracer(directory.At("idle")));
        foreach (string name in _rows)
        {
            Console.WriteLine(name);
            Row row = RowList.All.Single(row => row.Word == name);
            await using Fleet fleet = await Fleet.StartAsync(target, row, launcher: Tracer(directory.At(name)));
            await row.Prepare(fleet);
            await row.RunAsync(fleet, 0, row.Requests / RequestsDivisor);
        }

        string[] order =
        [
            .. _rows.Prepend("idle")
                .SelectMany(name => Directory.GetFiles(directory.Path, $"{name}.*").OrderBy(File.GetLastWriteTimeUtc))
                .SelectMany(ReadAddresses)
                .Select(address => methods.Find(address - loadAddress))
                .OfType<string>()
                .Distinct(),
        ];
        Save(output, order);
        Console.WriteLine($"{order.Length} methods");
    }

    /// <summary>
    /// Returns a command prefix that logs each block of code when it first runs. Valgrind cannot reserve the default
    /// address range of the GC, so the heap is limited to 1 GiB.
    /// </summary>
    private static string[] Tracer(string log) =>
    [
        "env", "DOTNET_GCHeapHardLimit=40000000",
        "valgrind", "--tool=none", "--fair-sched=yes", $"--log-file={log}.%p",
        // Without chasing, every call starts a new block. The trace options select one summary line per block.
        "--vex-guest-chase=no", "--trace-flags=10000000", "--trace-notbelow=999999999",
    ];

    /// <summary>Starts, monitors and restarts a server. Returns the address at which Valgrind loads it.</summary>
    private static async Task<long> TraceIdleAsync(ServerTarget target, string[] tracer)
    {
        ServerPlace place = ServerPlace.OnLoopback("default") with { Launcher = tracer };
        await using var server = ServerProcess.Create(target, place);
        await server.StartAsync();
        using var http = new HttpClient();
        foreach (string path in (string[])["metrics", "health", "livez", "readyz", "version"])
            await http.GetStringAsync(new Uri(server.ClientUrl, path));
        using (var timer = new PeriodicTimer(_idle))
            await timer.WaitForNextTickAsync();
        await server.TerminateAsync();
        await server.StartAsync();
        string mapping = File.ReadLines($"/proc/{server.Id}/maps")
            .First(line => line.EndsWith(target.Binary, StringComparison.Ordinal));
        return ParseHex(mapping.Split('-')[0]);
    }

    /// <summary>Parses lines of the form <c>==== SB 7 (evchecks 9) [tid 1] 0x57186b FUNCTION OBJECT</c>.</summary>
    private static IEnumerable<long> ReadAddresses(string log) => File.ReadLines(log)
        .Where(static line => line.StartsWith("==== SB ", StringComparison.Ordinal))
        .Select(static line => ParseHex(line.Split(' ')[7][2..]));

    private static long ParseHex(string text) => long.Parse(text, NumberStyles.HexNumber, CultureInfo.InvariantCulture);

    private static void Save(string path, string[] order)
    {
        if (order.Length == 0)
            throw new InvalidOperationException("the Valgrind logs contain no managed methods");
        using var archive = new ZipArchive(File.Create(path), ZipArchiveMode.Create);
        using var text = new StreamWriter(archive.CreateEntry(EntryName, CompressionLevel.SmallestSize).Open());
        foreach (string name in order)
            text.WriteLine(name);
    }
}
