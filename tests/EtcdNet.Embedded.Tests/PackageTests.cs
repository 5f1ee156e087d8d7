using System.Diagnostics;
using System.IO.Compression;
using System.Reflection.PortableExecutable;
using System.Text.RegularExpressions;
using System.Xml.Linq;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Embedded.Tests;

/// <summary>Builds the README examples against the NuGet package, in projects outside the repository.</summary>
public sealed partial class PackageTests : IDisposable
{
    private const string Project = "src/EtcdNet.Embedded";
#if DEBUG
    private const string Configuration = "Debug";
#else
    private const string Configuration = "Release";
#endif

    private readonly TempDirectory _folder = new();

    /// <summary>The checkout that these tests were built from.</summary>
    public static string Root { get; } = FindRoot();

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task The_readmes_examples_run_with_the_package()
    {
        string package = await PackAsync();
        AssertContents(package);
        File.WriteAllText(_folder.At("nuget.config"), $"""
            <configuration>
              <config><add key="globalPackagesFolder" value="packages" /></config>
              <packageSources><add key="local" value="{Path.GetDirectoryName(package)}" /></packageSources>
              <fallbackPackageFolders><add key="restored" value="{RestoredPackages()}" /></fallbackPackageFolders>
            </configuration>
            """);
        await RunTestsAsync();
        await RunApplicationAsync();
    }

    private async Task RunTestsAsync()
    {
        string folder = Directory.CreateDirectory(_folder.At("Tests")).FullName;
        File.WriteAllText(Path.Combine(folder, "Tests.csproj"), Assert.Single(Blocks("xml")));
        string[] tests = [.. Blocks("csharp").Where(static code => code.Contains("[Fact]", StringComparison.Ordinal))];
        for (int i = 0; i < tests.Length; i++)
            File.WriteAllText(Path.Combine(folder, $"Tests{i}.cs"), tests[i]);
        string output = await DotnetAsync(folder, "test", "--logger", "console;verbosity=normal");
        Assert.Equal(tests.Length, Passed().Count(output));
        // The members have written nothing to the console.
        Assert.DoesNotContain("ready to serve", output, StringComparison.Ordinal);
    }

    /// <summary>Builds and runs the web application example, and stops it with a signal.</summary>
    private async Task RunApplicationAsync()
    {
        string folder = Directory.CreateDirectory(_folder.At("App")).FullName;
        XDocument project = XDocument.Parse(Assert.Single(Blocks("xml")));
        project.Root!.SetAttributeValue("Sdk", "Microsoft.NET.Sdk.Web");
        project.Descendants("PackageReference").Where(static reference => reference.Attribute("Include")!.Value is not ("EtcdNet" or "dotnet-etcd")).Remove();
        project.Save(Path.Combine(folder, "App.csproj"));
        File.WriteAllText(Path.Combine(folder, "Program.cs"), Assert.Single(Blocks("csharp"), static code => code.Contains("WebApplication", StringComparison.Ordinal)));
        await DotnetAsync(folder, "build");

        var start = new ProcessStartInfo("dotnet", [Path.Combine(folder, "bin/Debug/net11.0/App.dll"), "--urls", "http://127.0.0.1:0"])
        {
            WorkingDirectory = folder, RedirectStandardOutput = true,
        };
        using Process app = Process.Start(start)!;
        try
        {
            string? line;
            do
                line = await app.StandardOutput.ReadLineAsync().WaitAsync(TimeSpan.FromMinutes(1));
            while (line?.Contains("Now listening on: ", StringComparison.Ordinal) == false);
            using var http = new HttpClient { BaseAddress = new Uri(line!.Split(": ")[^1]) };
            Assert.Equal("1", await http.GetStringAsync("/visits"));
            Assert.Equal("2", await http.GetStringAsync("/visits"));
            Assert.Equal("Healthy", await http.GetStringAsync("/healthz"));
            using Process signal = Process.Start("sh", ["-c", $"kill {app.Id}"]);
            await app.WaitForExitAsync().WaitAsync(TimeSpan.FromMinutes(1));
            Assert.Equal(0, app.ExitCode);
            Assert.True(Directory.Exists(Path.Combine(folder, "data/etcd/member")));
        }
        finally
        {
            if (!app.HasExited)
                app.Kill();
        }
    }

    private async Task<string> PackAsync()
    {
        string feed = _folder.At("feed");
        await DotnetAsync(Root, "pack", Project, "--no-build", "-c", Configuration, "-o", feed);
        return Assert.Single(Directory.GetFiles(feed, "EtcdNet.*.nupkg"));
    }

    /// <summary>
    /// Checks that the package has one reference assembly, portable runtime assemblies and all dependencies.
    /// </summary>
    private static void AssertContents(string package)
    {
        using ZipArchive files = ZipFile.OpenRead(package);
        Assert.Equal(["ref/net11.0/EtcdNet.Embedded.dll", "ref/net11.0/EtcdNet.Embedded.xml"], Names("ref/"));
        string[] own =
        [
            .. Directory.GetDirectories(Path.Combine(Root, "src"), "EtcdNet.*")
                .Select(static folder => Path.GetFileName(folder))
                .Where(static project => project is not ("EtcdNet.Host" or "EtcdNet.Cli"))
                .Order(StringComparer.Ordinal),
        ];
        Assert.Equal(own.Select(static name => $"lib/net11.0/{name}.dll"), Names("lib/").Where(static name => name.EndsWith(".dll", StringComparison.Ordinal)));
        using (ZipArchive symbols = ZipFile.OpenRead(Path.ChangeExtension(package, "snupkg")))
            Assert.All(own, name => Assert.NotNull(symbols.GetEntry($"lib/net11.0/{name}.pdb")));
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
        using Stream description = files.GetEntry("EtcdNet.nuspec")!.Open();
        XDocument nuspec = XDocument.Load(description);
        Assert.Equal("Apache-2.0", nuspec.Descendants().First(static element => element.Name.LocalName == "license").Value);
        string[] dependencies = [.. nuspec.Descendants().Where(static element => element.Name.LocalName == "dependency").Select(static element => element.Attribute("id")!.Value)];
        Assert.Equal(PackagesOfTheSource().Except(dependencies), []);
        XElement faster =
            nuspec.Descendants().Single(static element => element.Attribute("id")?.Value == "Microsoft.FASTER.Core");
        Assert.Matches(@"^\[[\d.]+\]$", faster.Attribute("version")!.Value);

        string[] Names(string folder) => [.. files.Entries.Select(static file => file.FullName).Where(name => name.StartsWith(folder, StringComparison.Ordinal)).Order(StringComparer.Ordinal)];
    }

    /// <summary>
    /// Returns the package references of the packaged projects, except build tools and ASP.NET Core's own.
    /// </summary>
    private static IEnumerable<string> PackagesOfTheSource() => Directory.GetFiles(Path.Combine(Root, "src"), "*.csproj", SearchOption.AllDirectories)
        .Where(static path => Path.GetFileNameWithoutExtension(path) is not ("EtcdNet.Host" or "EtcdNet.Cli"))
        .SelectMany(static path => XDocument.Load(path).Descendants("PackageReference"))
        .Where(static reference => reference.Attribute("Include") is not null && reference.Attribute("PrivateAssets") is null)
        .Select(static reference => reference.Attribute("Include")!.Value)
        .Except(["Grpc.Tools", "Microsoft.Extensions.Http"]).Distinct();

    private static IEnumerable<string> Blocks(string language) =>
        Block().Matches(File.ReadAllText(Path.Combine(Root, Project, "README.md"))).Where(block => block.Groups[1].Value == language).Select(static block => block.Groups[2].Value);

    /// <summary>Runs <c>dotnet</c> without the MSBuild and NuGet variables of this test run.</summary>
    private static async Task<string> DotnetAsync(string folder, params string[] arguments)
    {
        var start = new ProcessStartInfo("dotnet", arguments) { WorkingDirectory = folder, RedirectStandardOutput = true, RedirectStandardError = true };
        foreach (string name in start.Environment.Keys.Where(static name => name.StartsWith("MSBuild", StringComparison.OrdinalIgnoreCase) || name == "NUGET_PACKAGES").ToArray())
            start.Environment.Remove(name);
        start.Environment["MSBUILDDISABLENODEREUSE"] = "1";
        // Skip the vulnerability audit during restore.
        start.Environment["NuGetAudit"] = "false";
        using Process process = Process.Start(start)!;
        string[] output = await Task.WhenAll(process.StandardOutput.ReadToEndAsync(), process.StandardError.ReadToEndAsync()).WaitAsync(TimeSpan.FromMinutes(5));
        await process.WaitForExitAsync();
        Assert.True(process.ExitCode == 0, $"dotnet {string.Join(' ', arguments)} in {folder}:\n{string.Concat(output)}");
        return string.Concat(output);
    }

    private static string RestoredPackages() =>
        Environment.GetEnvironmentVariable("NUGET_PACKAGES") ?? Path.Combine(Environment.GetFolderPath(Environment.SpecialFolder.UserProfile), ".nuget/packages");

    private static string FindRoot()
    {
        for (DirectoryInfo? folder = new(AppContext.BaseDirectory); folder is not null; folder = folder.Parent)
        {
            if (File.Exists(Path.Combine(folder.FullName, "EtcdNet.sln")))
                return folder.FullName;
        }
        throw new InvalidOperationException($"no EtcdNet.sln above {AppContext.BaseDirectory}");
    }

    [GeneratedRegex(@"^```(\w+)\n(.*?)^```", RegexOptions.Multiline | RegexOptions.Singleline)]
    private static partial Regex Block();

    [GeneratedRegex(@"^\s*Passed \S+\.\S+ \[", RegexOptions.Multiline)]
    private static partial Regex Passed();
}
