using System.IO.Compression;
using System.Runtime.InteropServices;
using EtcdNet.Benchmarks.Rows;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks.Profiles;

/// <summary>
/// Lists the methods that the native executable calls after its start, so that the compiler can put them side by side. The system maps a file in pieces
/// of 64 KiB and more: scattered, a tenth of the methods keeps nearly all code resident. Needs gcc, binutils and etcdctl.
/// </summary>
internal static class MethodOrder
{
    /// <summary>What clients send besides the rows, with deadlines and headers of their own.</summary>
    private static readonly string[] _commands =
    [
        "put a b", "get a --prefix", "del a", "lease grant 1", "lock b true", "endpoint health", "endpoint status", "member list", "compact 2 --physical",
    ];

    /// <summary>Plays the rows, and writes an archive with the names: first those that most rows need.</summary>
    public static async Task RunAsync(string output)
    {
        using var files = new TempDirectory();
        ServerTarget target = ServerTarget.EtcdNet;
        ILookup<ulong, string> methods = await ReadMethodsAsync(target.Binary + ".dbg");
        File.WriteAllBytes(files.At("methods"), MemoryMarshal.AsBytes(methods.Select(static method => method.Key).Order().ToArray().AsSpan()));
        await SucceedAsync("gcc", "-shared", "-fPIC", "-o", files.At("first-calls.so"), Path.Combine(AppContext.BaseDirectory, "Profiles", "first-calls.c"));
        Environment.SetEnvironmentVariable("ETCDNET_METHODS", files.At("methods"));
        var called = new List<ulong>();
        foreach (Row row in RowList.Possible(static row => row.Scale is not { Size: > 100_000 }, Console.Error))
        {
            Console.WriteLine(row.Title);
            Environment.SetEnvironmentVariable("ETCDNET_CALLED", files.At(row.Word));
            await PlayAsync(target, row, files.At("first-calls.so"));
            called.AddRange(MemoryMarshal.Cast<byte, ulong>(File.ReadAllBytes(files.At(row.Word))).ToArray().Distinct());
        }

        string[] names = [.. called.CountBy(static address => address).OrderByDescending(static method => method.Value).SelectMany(method => methods[method.Key])];
        using var archive = new ZipArchive(File.Create(output), ZipArchiveMode.Create);
        using var list = new StreamWriter(archive.CreateEntry("etcdnet.order", CompressionLevel.SmallestSize).Open());
        Array.ForEach(names, list.WriteLine);
        Console.WriteLine($"{names.Length} of {methods.Count} methods");
    }

    private static async Task PlayAsync(ServerTarget target, Row row, string library)
    {
        Environment.SetEnvironmentVariable("LD_PRELOAD", library);
        await using Fleet fleet = await Fleet.StartAsync(target, row.Members, row.IsSecured);
        Environment.SetEnvironmentVariable("LD_PRELOAD", null);
        await SucceedAsync("kill", ["-USR2", .. fleet.Members.Select(static member => $"{member.Id}")]);
        if (row.Members > 1)
        {
            foreach (string command in _commands)
                await SucceedAsync("etcdctl", ["--endpoints", fleet.Plain.Authority, .. command.Split(' ')]);
            using var http = new HttpClient();
            await http.GetStringAsync(new Uri(fleet.Plain, "health"));
        }

        await row.Prepare(fleet);
        for (int round = 0; round < 2; round++)
            await row.RunAsync(fleet, round, row.Requests);
    }

    /// <summary>The names at each address.</summary>
    private static async Task<ILookup<ulong, string>> ReadMethodsAsync(string symbols) => (await SucceedAsync("objdump", "-t", symbols)).Lines
        .Select(static line => line.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries))
        .Where(static fields => fields is [_, _, "F", "__managedcode", ..])
        .ToLookup(static fields => Convert.ToUInt64(fields[0], 16), static fields => fields[^1]);

    private static async Task<CommandResult> SucceedAsync(string program, params string[] arguments)
    {
        CommandResult result = await Command.RunAsync(program, arguments);
        return result.ExitCode == 0 ? result : throw new InvalidOperationException($"{program} {string.Join(' ', arguments)} failed: {result.Error}");
    }
}
