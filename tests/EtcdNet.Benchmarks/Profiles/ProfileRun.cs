using EtcdNet.Benchmarks.Kubernetes;
using EtcdNet.Benchmarks.Rows;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks.Profiles;

/// <summary>
/// Generates the PGO profile for the native compiler by running most benchmark rows against an instrumented managed
/// build. Argument: the output file.
/// </summary>
internal static class ProfileRun
{
    /// <summary>The names of the rows to run.</summary>
    private static readonly string[] _rows =
    [
        "put-10x10", "put-100x1", "txn-10x10", "range-10x10", "range-100x1", "range-1000-pairs", "range-tls", "cluster-put-all", "cluster-range-all",
        "lease-one-stream", "lease-new-streams", "watch-create", "events-one-key", "events-many-keys", "json-put", "json-range", "put-one", "large-put", "kubernetes",
        "put-1000x1", "store-100000", "v2-set", "v2-get",
    ];

    /// <summary>Runs the rows and writes the profile.</summary>
    public static async Task RunAsync(string output)
    {
        string references = Path.Combine(ServerTarget.Artifacts(), "obj", "EtcdNet.Host", "native", "native", "etcdnet.ilc.rsp");
        if (!File.Exists(references))
            throw new FileNotFoundException("dotnet publish src/EtcdNet.Host comes first: it lists the assemblies that the native compiler reads", references);
        using var counted = new TempDirectory();
        using var audit = new TempDirectory();
        Environment.SetEnvironmentVariable("DOTNET_WritePGOData", "1");
        // Precompiled code is not instrumented.
        Environment.SetEnvironmentVariable("DOTNET_ReadyToRun", "0");
        Environment.SetEnvironmentVariable("DOTNET_TieredPGO_InstrumentOnlyHotCode", "0");
        foreach (Row row in RowList.Possible(static row => _rows.Contains(row.Word), Console.Error))
        {
            Console.WriteLine(row.Title);
            string file = counted.At(row.Word);
            Environment.SetEnvironmentVariable("DOTNET_PGODataPath", file);
            // The clusters that init sets up have an audit log.
            string[] flags = row.Word is "txn-10x10" or "put-100x1" ? ["--etcdnet-audit-log", audit.At(row.Word)] : [];
            await using Fleet fleet = await Fleet.StartAsync(ServerTarget.EtcdNet, row, flags);
            await row.Prepare(fleet);
            await row.RunAsync(fleet, 0, row.Requests);
            await fleet.StopAsync();
            if (!File.Exists(file))
                throw new InvalidOperationException("the server wrote no profile; unset ETCDNET_BINARY");
        }
        await RunKubernetesAsync(counted.At("go-1"), members: 1);
        await RunKubernetesAsync(counted.At("go-3"), members: 3);

        using var program = new ProgramMetadata(Assemblies(references));
        var writer = new ProfileWriter(program);
        IEnumerable<MethodProfile> methods = Directory.GetFiles(counted.Path).SelectMany(Read);
        foreach (MethodProfile method in methods.OrderByDescending(static method => method.Weight))
            writer.Add(method);
        writer.Save(output);
        Console.WriteLine($"{writer.Count} methods");
    }

    /// <summary>Runs the Kubernetes load through etcd's Go client, with mutual TLS.</summary>
    private static async Task RunKubernetesAsync(string file, int members)
    {
        if (Generator.Program.Obstacle is { } obstacle)
            throw new InvalidOperationException(obstacle);
        Console.WriteLine($"Kubernetes, members: {members}");
        Environment.SetEnvironmentVariable("DOTNET_PGODataPath", file);
        using var security = new ClusterSecurity();
        await using Fleet fleet = await Fleet.StartAsync(ServerTarget.EtcdNet, members, security);
        KubernetesOptions options = KubernetesOptions.Parse(["3000", "--seconds", "20", "--compact-every", "8"])!;
        await using (var load = new Generator(options, fleet.Urls, security))
        {
            await load.FillAsync();
            await load.RunAsync(static _ => Task.CompletedTask);
        }
        await fleet.StopAsync();
    }

    private static List<MethodProfile> Read(string path)
    {
        using var text = new StreamReader(path);
        return [.. MethodProfile.Read(text)];
    }

    /// <summary>
    /// Returns the assemblies in the compiler's response file: the program itself and each <c>-r:PATH</c> reference.
    /// </summary>
    private static IEnumerable<string> Assemblies(string arguments) => File.ReadLines(arguments)
        .Where(static line => line.StartsWith("-r:", StringComparison.Ordinal) || line.EndsWith(".dll", StringComparison.Ordinal))
        .Select(static line => line.StartsWith("-r:", StringComparison.Ordinal) ? line[3..] : line)
        .Distinct();
}
