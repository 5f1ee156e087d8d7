using System.Diagnostics;
using System.IO.Compression;
using System.Text.RegularExpressions;
using System.Xml.Linq;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Examples.Tests;

/// <summary>
/// Packs the NuGet packages, and builds the examples of the pages against them in one solution outside the repository.
/// </summary>
public sealed partial class PackageFeed : IAsyncLifetime
{
    public const string Manual = "docs/client.md";
    public const string Readme = "src/EtcdNet.Embedded/README.md";
#if DEBUG
    private const string Configuration = "Debug";
#else
    private const string Configuration = "Release";
#endif

    /// <summary>The first test in the README of 0.4.0, which imports both namespaces.</summary>
    private const string FormerExample = """
        using dotnet_etcd;
        using EtcdNet;
        using Xunit;

        public sealed class EtcdFixture : IAsyncLifetime
        {
            public EtcdMember Member { get; private set; } = null!;

            public async ValueTask InitializeAsync() => Member = await EtcdMember.StartAsync();

            public ValueTask DisposeAsync() => Member.DisposeAsync();
        }

        public sealed class SettingsTests(EtcdFixture etcd) : IClassFixture<EtcdFixture>
        {
            [Fact]
            public async Task A_setting_is_found_again()
            {
                using var client = new EtcdClient(etcd.Member.ClientUrl);
                await client.PutAsync("settings/colour", "blue");
                Assert.Equal("blue", await client.GetValAsync("settings/colour"));
            }
        }
        """;

    /// <summary>This call would be ambiguous if the compiler saw System.Linq.Async, which FASTER needs.</summary>
    private const string LinqExample =
        """static class Keys { static object Count(EtcdNet.Client.EtcdClient c) => c.ListAsync("").CountAsync(); }""";

    private readonly TempDirectory _folder = new();
    private readonly XElement _solution = new("Solution");

    /// <summary>The checkout that these tests were built from.</summary>
    public static string Root { get; } = FindRoot();

    /// <summary>The headings of the manual's complete programs, by the names of their projects.</summary>
    public static IReadOnlyDictionary<string, string> Uses { get; } = new Dictionary<string, string>
    {
        ["Configuration"] = "Configuration",
        ["Lock"] = "A fenced lock",
        ["Leader"] = "A leader-only service",
        ["Discovery"] = "Service discovery",
    };

    private static string Version { get; } =
        XDocument.Load(Path.Combine(Root, "Directory.Build.props")).Descendants("Version").Single().Value;

    public async ValueTask InitializeAsync()
    {
        foreach (string project in (string[])["Client", "Client.Extensions", "Embedded"])
        {
            await DotnetAsync(
                Root, "pack", $"src/EtcdNet.{project}", "--no-build", "-c", Configuration, "-o", _folder.At("feed"));
        }
        File.WriteAllText(_folder.At("nuget.config"), $"""
            <configuration>
              <config><add key="globalPackagesFolder" value="packages" /></config>
              <packageSources><add key="local" value="feed" /></packageSources>
              <fallbackPackageFolders><add key="restored" value="{RestoredPackages()}" /></fallbackPackageFolders>
            </configuration>
            """);
        AddProjects();
        _solution.Save(_folder.At("Examples.slnx"));
        await DotnetAsync(_folder.Path, "build", "Examples.slnx");
    }

    public ValueTask DisposeAsync()
    {
        _folder.Dispose();
        return default;
    }

    /// <summary>Returns the code blocks of a page, or of one of its sections.</summary>
    public static string[] Blocks(string page, string language, string? heading = null)
    {
        string text = File.ReadAllText(Path.Combine(Root, page));
        if (heading is not null)
            text = Assert.Single(text.Split("\n## "),
                part => part.StartsWith($"{heading}\n", StringComparison.Ordinal));
        return
        [
            .. from block in Block().Matches(text) where block.Groups[1].Value == language select block.Groups[2].Value,
        ];
    }

    /// <summary>Runs <c>dotnet</c> without the MSBuild and NuGet variables of this test run.</summary>
    public static async Task<string> DotnetAsync(string folder, params string[] arguments)
    {
        var start = new ProcessStartInfo("dotnet", arguments)
        {
            WorkingDirectory = folder,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        foreach (string name in start.Environment.Keys.Where(static name => name.StartsWith("MSBuild",
            StringComparison.OrdinalIgnoreCase) || name == "NUGET_PACKAGES").ToArray())
            start.Environment.Remove(name);
        start.Environment["MSBUILDDISABLENODEREUSE"] = "1";
        // Skip the vulnerability audit during restore.
        start.Environment["NuGetAudit"] = "false";
        using Process process = Process.Start(start)!;
        string[] output = await Task.WhenAll(process.StandardOutput.ReadToEndAsync(),
            process.StandardError.ReadToEndAsync()).WaitAsync(Deadline.BuildLimit);
        await process.WaitForExitAsync();
        Assert.True(process.ExitCode == 0,
            $"dotnet {string.Join(' ', arguments)} in {folder}:\n{string.Concat(output)}");
        return string.Concat(output);
    }

    public ZipArchive Open(string package, string extension = "nupkg") =>
        ZipFile.OpenRead(_folder.At($"feed/{package}.{Version}.{extension}"));

    public string FolderOf(string project) => _folder.At(project);

    private void AddProjects()
    {
        string tests = Assert.Single(Blocks(Readme, "xml"));
        Add("Tests", XElement.Parse(tests), [.. Blocks(Readme, "csharp", "Use it in tests"), LinqExample]);
        XElement former = XElement.Parse(tests);
        string formerClient = XDocument.Load(Path.Combine(Root, "Directory.Build.props")).Descendants("PackageVersion")
            .Single(static package => package.Attribute("Include")!.Value == "dotnet-etcd").Attribute("Version")!.Value;
        former.Element("ItemGroup")!.Add(Reference("dotnet-etcd", formerClient));
        Add("FormerTests", former, FormerExample);
        Add("App", Program("EtcdNet"), Blocks(Readme, "csharp", "Use it in ASP.NET Core"));
        foreach ((string name, string heading) in Uses)
        {
            XElement project = name == "Lock" ? Program("EtcdNet.Client", "Microsoft.NET.Sdk")
                : Program("EtcdNet.Client.Extensions");
            Add(name, project, Blocks(Manual, "csharp", heading));
        }
        Add("Reference", Program("EtcdNet.Client", "Microsoft.NET.Sdk"),
            string.Concat(Blocks(Manual, "csharp")[Uses.Count..]));

        XElement Program(string package, string sdk = "Microsoft.NET.Sdk.Web")
        {
            XElement project = XElement.Parse(tests);
            project.SetAttributeValue("Sdk", sdk);
            project.Element("ItemGroup")!.ReplaceNodes(Reference(package, Version));
            project.Element("PropertyGroup")!.Add(new XElement("TreatWarningsAsErrors", true));
            return project;
        }

        static XElement Reference(string package, string version) =>
            new("PackageReference", new XAttribute("Include", package), new XAttribute("Version", version));
    }

    private void Add(string name, XElement project, params string[] sources)
    {
        string folder = Directory.CreateDirectory(FolderOf(name)).FullName;
        project.Save(Path.Combine(folder, $"{name}.csproj"));
        for (int i = 0; i < sources.Length; i++)
            File.WriteAllText(Path.Combine(folder, $"Source{i}.cs"), sources[i]);
        _solution.Add(new XElement("Project", new XAttribute("Path", $"{name}/{name}.csproj")));
    }

    private static string RestoredPackages() =>
        Environment.GetEnvironmentVariable("NUGET_PACKAGES")
            ?? Path.Combine(Environment.GetFolderPath(Environment.SpecialFolder.UserProfile), ".nuget/packages");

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
}
