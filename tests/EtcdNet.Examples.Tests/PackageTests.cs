using System.IO.Compression;
using System.Reflection.PortableExecutable;
using System.Text.RegularExpressions;
using System.Xml.Linq;
using EtcdNet.Client;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Examples.Tests;

/// <summary>Checks the NuGet packages, and runs the examples of their pages as they are written.</summary>
public sealed partial class PackageTests(PackageFeed feed) : IClassFixture<PackageFeed>
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromMinutes(1);
    private static readonly string[] s_notEmbedded = ["EtcdNet.Host", "EtcdNet.Cli", "EtcdNet.Client.Extensions"];

    [Theory]
    [InlineData("Tests", 2)]
    [InlineData("FormerTests", 1)]
    public async Task The_readmes_tests_pass(string project, int tests)
    {
        string output = await PackageFeed.DotnetAsync(
            feed.FolderOf(project), "test", $"bin/Debug/net11.0/{project}.dll", "--logger", "console;verbosity=normal");
        Assert.Equal(tests, Passed().Count(output));
        // The members have written nothing to the console.
        Assert.DoesNotContain("ready to serve", output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_readmes_application_counts_every_concurrent_visit()
    {
        using var app = new ExampleProcess(
            feed.FolderOf("App"), null, "--urls", "http://127.0.0.1:0", "--EtcdPassword", "secret");
        using HttpClient http = await app.ConnectAsync();
        int[] counts = new int[200];
        await Parallel.ForAsync(0, counts.Length, new ParallelOptions { MaxDegreeOfParallelism = 10 },
            async (i, cancellation) => counts[i] = int.Parse(await http.GetStringAsync("/visits", cancellation)));
        Assert.Equal(Enumerable.Range(1, counts.Length), counts.Order());
        Assert.Equal("Healthy", await http.GetStringAsync("/healthz"));
        await app.StopAsync();
        Assert.True(Directory.Exists(Path.Combine(feed.FolderOf("App"), "data/etcd/member")));
    }

    [Fact]
    public void Each_use_in_the_manual_has_at_most_15_lines() => Assert.All(PackageFeed.Uses.Values, static heading =>
        Assert.InRange(Assert.Single(PackageFeed.Blocks(PackageFeed.Manual, "csharp", heading)).Count('\n'), 1, 15));

    [Fact]
    public async Task The_manuals_configuration_reloads_and_outlasts_the_member()
    {
        await using var cluster = await EtcdCluster.StartAsync(1, static options => options.RootPassword = "secret");
        EtcdMember member = cluster.Members[0];
        using EtcdClient client = member.CreateClient();
        using var app = new ExampleProcess(feed.FolderOf("Configuration"), member, "--urls", "http://127.0.0.1:0");
        using HttpClient http = await app.ConnectAsync();
        Assert.Equal("hello", await http.GetStringAsync("/"));
        await client.PutAsync("config/Shop/Greeting", "welcome");
        await Deadline.UntilAsync(async () => await http.GetStringAsync("/") == "welcome", s_timeout);
        await cluster.KillAsync(member.Name);
        Assert.Equal("welcome", await http.GetStringAsync("/"));
        await app.StopAsync();
    }

    [Fact]
    public async Task The_manuals_lock_gives_each_process_its_own_number()
    {
        await using EtcdMember member = await StartMemberAsync();
        using EtcdClient client = member.CreateClient();
        await using Session session = await client.OpenSessionAsync(s_timeout);
        Ownership held = await session.LockAsync("locks/invoices");
        using ExampleProcess first = new(feed.FolderOf("Lock"), member), second = new(feed.FolderOf("Lock"), member);
        await Deadline.UntilAsync(async () => await client.ListAsync("locks/").CountAsync() == 3, s_timeout);
        long[] tokens = [.. (await client.ListAsync("locks/").ToListAsync()).Select(static key => key.CreateRevision)
            .Order()];
        await held.PutAsync("invoices/last", "6");
        await held.DisposeAsync();

        string[] output = [.. await first.EndAsync(), .. await second.EndAsync()];
        Assert.Equal([$"invoice 7, fencing token {tokens[1]}", $"invoice 8, fencing token {tokens[2]}"],
            output.Order());
        Assert.Empty(await client.ListAsync("locks/").ToListAsync());
    }

    [Fact]
    public async Task The_manuals_leader_reports_alone_and_hands_over()
    {
        await using EtcdMember member = await StartMemberAsync();
        using EtcdClient client = member.CreateClient();
        using var first = new ExampleProcess(feed.FolderOf("Leader"), member);
        await Deadline.UntilAsync(async () => await client.GetAsync("reports/latest") is not null, s_timeout);
        using var second = new ExampleProcess(feed.FolderOf("Leader"), member);
        await Deadline.UntilAsync(async () => await client.ListAsync("elections/").CountAsync() == 2, s_timeout);

        using var limit = new CancellationTokenSource(s_timeout);
        await foreach (Change report in client.WatchKeyAsync("reports/latest", 0, limit.Token).Take(3))
            Assert.Equal($"from {first.Id}", report.Entry.Value.ToString());
        await first.StopAsync();
        await Deadline.UntilAsync(
            async () => (await client.GetAsync("reports/latest"))!.Value == $"from {second.Id}", s_timeout);
        await second.StopAsync();
    }

    [Fact]
    public async Task The_manuals_service_is_found_by_its_name()
    {
        await using EtcdMember member = await StartMemberAsync();
        using EtcdClient client = member.CreateClient();
        string url = $"http://127.0.0.1:{FreePorts.Take(1)[0]}";
        using var app = new ExampleProcess(feed.FolderOf("Discovery"), member, "--urls", url);
        using HttpClient http = await app.ConnectAsync();
        await Deadline.UntilAsync(
            async () =>
                await client.ListAsync("services/orders/").AnyAsync(entry => entry.Value == url), s_timeout);
        Assert.Equal("3 orders", await http.GetStringAsync("/shop"));
        await app.StopAsync();
        Assert.Empty(await client.ListAsync("services/").ToListAsync());
    }

    [Fact]
    public async Task The_manuals_other_examples_form_a_program()
    {
        await using EtcdMember member = await StartMemberAsync();
        using var program = new ExampleProcess(feed.FolderOf("Reference"), member);
        Assert.Equal(
            ["fruit/count is 1", "fruit/pear is green", "members: 1", "Put fruit/apple", "Put fruit/count", "keys: 0"],
            await program.EndAsync());
    }

    [Theory]
    [InlineData("EtcdNet.Client", "EtcdNet.Client EtcdNet.Protocol", "Google.Protobuf Grpc.Net.Client")]
    [InlineData("EtcdNet.Client.Extensions", "EtcdNet.Client.Extensions", "EtcdNet.Client")]
    public void A_client_package_has_no_server_code(string package, string assemblies, string dependencies)
    {
        using ZipArchive files = feed.Open(package);
        AssertAssemblies(package, assemblies.Split(' '));
        Assert.Equal(dependencies.Split(' '), Dependencies(package).Keys
            .Where(static name => !name.StartsWith("Microsoft.Extensions.", StringComparison.Ordinal)).Order());
        using var readme = new StreamReader(files.GetEntry("README.md")!.Open());
        Assert.Equal(File.ReadAllText(Path.Combine(PackageFeed.Root, PackageFeed.Manual)), readme.ReadToEnd());
    }

    [Fact]
    public void The_embedded_package_has_one_reference_assembly_the_server_and_all_dependencies()
    {
        using ZipArchive files = feed.Open("EtcdNet");
        Assert.Equal(["ref/net11.0/EtcdNet.Embedded.dll", "ref/net11.0/EtcdNet.Embedded.xml"], Names(files, "ref/"));
        string[] projects =
        [
            .. Directory.GetDirectories(Path.Combine(PackageFeed.Root, "src"), "EtcdNet.*")
                .Select(static folder => Path.GetFileName(folder)).Except(s_notEmbedded),
        ];
        AssertAssemblies("EtcdNet", [.. projects.Except(["EtcdNet.Client", "EtcdNet.Protocol"])]);
        Dictionary<string, string> dependencies = Dependencies("EtcdNet");
        Assert.Equal(PackagesOf(projects).Except(dependencies.Keys), []);
        Assert.Matches(@"^\[[\d.]+\]$", dependencies["Microsoft.FASTER.Core"]);
        Assert.Matches(@"^\[[\d.]+\]$", dependencies["EtcdNet.Client"]);
    }

    private static Task<EtcdMember> StartMemberAsync() => EtcdMember.StartAsync(new() { RootPassword = "secret" });

    private static IEnumerable<string> Names(ZipArchive files, string folder) => files.Entries
        .Select(static file => file.FullName).Where(name => name.StartsWith(folder, StringComparison.Ordinal))
        .Order(StringComparer.Ordinal);

    /// <summary>Returns the package references of projects, except build tools and ASP.NET Core's own.</summary>
    private static IEnumerable<string> PackagesOf(string[] projects) => projects
        .Select(static project => XDocument.Load(Path.Combine(PackageFeed.Root, "src", project, $"{project}.csproj")))
        .SelectMany(static project => project.Descendants("PackageReference"))
        .Where(static reference => reference.Attribute("Include") is not null
            && reference.Attribute("PrivateAssets") is null)
        .Select(static reference => reference.Attribute("Include")!.Value)
        .Except(["Grpc.Tools", "Microsoft.Extensions.Http"]).Distinct();

    /// <summary>
    /// Checks that a package has exactly these assemblies, that they are portable, and their symbols.
    /// </summary>
    private void AssertAssemblies(string package, string[] names)
    {
        using ZipArchive files = feed.Open(package), symbols = feed.Open(package, "snupkg");
        Assert.Equal(
            names.Select(static name => $"lib/net11.0/{name}.dll").Order(StringComparer.Ordinal),
            Names(files, "lib/").Where(static name => name.EndsWith(".dll", StringComparison.Ordinal)));
        Assert.All(names, name => Assert.NotNull(symbols.GetEntry($"lib/net11.0/{name}.pdb")));
        foreach (ZipArchiveEntry file in files.Entries.Where(static file => file.FullName.EndsWith(".dll", StringComparison.Ordinal)))
        {
            using var content = new MemoryStream();
            using (Stream stream = file.Open())
                stream.CopyTo(content);
            content.Position = 0;
            using var assembly = new PEReader(content);
            Assert.True(assembly.PEHeaders.CorHeader!.Flags.HasFlag(CorFlags.ILOnly), $"{file.FullName} holds machine code");
            // AnyCPU assemblies are marked as I386. Any other value would not load on ARM64.
            Assert.True(assembly.PEHeaders.CoffHeader.Machine == Machine.I386, $"{file.FullName} is not AnyCPU");
        }
    }

    /// <summary>Checks a package's license, and returns the versions of its dependencies.</summary>
    private Dictionary<string, string> Dependencies(string package)
    {
        using ZipArchive files = feed.Open(package);
        using Stream description = files.GetEntry($"{package}.nuspec")!.Open();
        var elements = XDocument.Load(description).Descendants().ToLookup(static element => element.Name.LocalName);
        Assert.Equal("Apache-2.0", Assert.Single(elements["license"]).Value);
        return elements["dependency"].ToDictionary(
            static element => element.Attribute("id")!.Value, static element => element.Attribute("version")!.Value);
    }

    [GeneratedRegex(@"^\s*Passed \S+\.\S+ \[", RegexOptions.Multiline)]
    private static partial Regex Passed();
}
