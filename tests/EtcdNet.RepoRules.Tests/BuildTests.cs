using System.IO.Compression;
using System.Net;
using System.Reflection.Metadata;
using System.Reflection.PortableExecutable;
using System.Text;
using System.Text.RegularExpressions;
using EtcdNet.Testing.Processes;

namespace EtcdNet.RepoRules.Tests;

/// <summary>Builds a small project with the settings of the repository, without using the network.</summary>
[Trait("needs", "tools")]
public sealed partial class BuildTests : IDisposable
{
    private const string Strict = "-p:StrictBuild=true";

    private readonly TempDirectory _directory = new();
    private string _project = "Sample.csproj";

    public BuildTests()
    {
        foreach (string name in (string[])["Directory.Build.props", ".editorconfig"])
            File.Copy(Path.Combine(Repository.Root, name), _directory.At(name));
        WriteProject();
    }

    public void Dispose() => _directory.Dispose();

    [Fact]
    [Trait("tier", "full")]
    public async Task Warnings_fail_only_a_strict_build_even_after_a_plain_one()
    {
        File.WriteAllText(
            _directory.At("Sample.cs"),
            "namespace Sample { public class Counter { public int Read() { int unused; return 1; } } }");

        Assert.Contains("warning CS0168", await DotnetAsync(exitCode: 0, "build"));

        string strict = await DotnetAsync(exitCode: 1, "build", Strict);
        Assert.Contains("error CS0168", strict);
        Assert.Contains("error CA1822", strict);
        Assert.Contains("error IDE0161", strict);
    }

    [Fact]
    [Trait("tier", "full")]
    public async Task An_advisory_fails_only_a_strict_build_even_after_a_plain_one()
    {
        string url = $"http://127.0.0.1:{FreePorts.Take(1)[0]}/";
        using var feed = new HttpListener { Prefixes = { url } };
        feed.Start();
        _ = ServeAdvisoryAsync(feed, url);
        // This test project uses the package, so it is in the local cache.
        WriteProject(
            """<PackageReference Include="xunit.v3.assert" />""",
            $"""<add key="test" value="{url}index.json" allowInsecureConnections="true" />""");

        await DotnetAsync(exitCode: 0, "restore");
        Assert.Contains("error NU1903", await DotnetAsync(exitCode: 1, "restore", Strict));
    }

    [Fact]
    [Trait("tier", "full")]
    public async Task Reading_or_subtracting_dates_fails_a_strict_build_of_the_product()
    {
        string[] banned =
        [
            "DateTime.Now", "DateTime.Today", "DateTime.UtcNow", "DateTimeOffset.Now", "DateTimeOffset.UtcNow",
            "time.GetUtcNow()", "time.GetLocalNow()", "date - date", "date - optional", "date.Subtract(date)",
            "date.DateTime - date.DateTime", "date.DateTime.Subtract(date.DateTime)",
        ];
        string[] allowed = ["time.GetElapsedTime(time.GetTimestamp())", "date - TimeSpan.Zero", "WallClock.Now(time)"];
        _project = "src/EtcdNet.Runtime/Sample.csproj";
        Directory.CreateDirectory(_directory.At("src/EtcdNet.Runtime"));
        File.Move(_directory.At("Sample.csproj"), _directory.At(_project));
        foreach (string path in (string[])["src/BannedSymbols.Clock.txt", "src/EtcdNet.Runtime/WallClock.cs"])
            File.Copy(Path.Combine(Repository.Root, path), _directory.At(path));
        File.WriteAllLines(_directory.At("src/EtcdNet.Runtime/Sample.cs"),
        [
            "namespace EtcdNet.Runtime; public static class Sample { public static object?[] Read("
                + "TimeProvider time, DateTimeOffset date, DateTimeOffset? optional) => [",
            .. banned.Concat(allowed).Select(static expression => expression + ","),
            "]; }",
        ]);

        string output = await DotnetAsync(exitCode: 1, "build", Strict);

        Assert.Equal(
            banned.Select(static (_, index) => $"Sample.cs({index + 2}").ToHashSet(),
            BannedUse().Matches(output).Select(static match => match.Groups[1].Value).ToHashSet());
    }

    [Fact]
    public async Task An_old_SDK_gets_a_clear_error() => Assert.Matches(
        @"EtcdNet needs \.NET SDK [\d.]+ or later, but found 9\.0\.300",
        await DotnetAsync(exitCode: 1, "build", "-p:NETCoreSdkVersion=9.0.300"));

    /// <summary>The native compiler also takes its settings from these properties.</summary>
    [Fact]
    public void No_project_or_Dockerfile_makes_the_build_of_a_user_strict()
    {
        IEnumerable<string> files = Directory
            .EnumerateFiles(Path.Combine(Repository.Root, "src"), "*", SearchOption.AllDirectories)
            .Where(static path => Path.GetExtension(path) is ".csproj" or ".props" or ".targets")
            .Append(Path.Combine(Repository.Root, "docker", "Dockerfile"));
        Assert.All(files, static path => Assert.DoesNotMatch(
            "(?i)StrictBuild|WarningsAsErrors|warnaserr|RunAnalyzers|NuGetAudit", File.ReadAllText(path)));
    }

    /// <summary>The compiler ignores the data of a renamed project, so the executable would only get slower.</summary>
    [Fact]
    public void The_compiler_profile_names_only_existing_projects()
    {
        string source = Path.Combine(Repository.Root, "src");
        using ZipArchive profile = ZipFile.OpenRead(Path.Combine(source, "EtcdNet.Host", "Native", "etcdnet.mibc"));
        using var content = new MemoryStream();
        using (Stream entry = Assert.Single(profile.Entries).Open())
            entry.CopyTo(content);
        content.Position = 0;
        using var image = new PEReader(content);
        MetadataReader metadata = image.GetMetadataReader();
        string[] projects =
        [
            .. metadata.AssemblyReferences.Select(each => metadata.GetString(metadata.GetAssemblyReference(each).Name))
                .Where(static name => name.StartsWith("EtcdNet.", StringComparison.Ordinal)),
        ];
        Assert.NotEmpty(projects);
        Assert.All(projects, name => Assert.True(Directory.Exists(Path.Combine(source, name)), name));
    }

    /// <summary>Serves NuGet's vulnerability API until the listener is disposed.</summary>
    private static async Task ServeAdvisoryAsync(HttpListener feed, string url)
    {
        while (feed.IsListening)
        {
            HttpListenerContext call = await feed.GetContextAsync();
            string json = call.Request.RawUrl switch
            {
                "/index.json" =>
                    $$"""{"version":"3.0.0","resources":[{"@id":"{{url}}pages","@type":"VulnerabilityInfo/6.7.0"}]}""",
                "/pages" => $$"""[{"@name":"base","@id":"{{url}}base","@updated":"2020-01-01T00:00:00Z"}]""",
                _ => $$"""{"xunit.v3.assert":[{"severity":2,"url":"{{url}}advisory","versions":"[1.0.0, )"}]}""",
            };
            call.Response.Close(Encoding.UTF8.GetBytes(json), willBlock: true);
        }
    }

    private void WriteProject(string reference = "", string auditSource = "")
    {
        File.WriteAllText(
            _directory.At("Sample.csproj"),
            $"""<Project Sdk="Microsoft.NET.Sdk"><ItemGroup>{reference}</ItemGroup></Project>""");
        File.WriteAllText(_directory.At("nuget.config"), $"""
            <configuration>
              <packageSources><clear /></packageSources>
              <auditSources><clear />{auditSource}</auditSources>
            </configuration>
            """);
    }

    private async Task<string> DotnetAsync(int exitCode, params string[] arguments)
    {
        var environment = new Dictionary<string, string>
        {
            ["StrictBuild"] = "",
            ["DOTNET_CLI_UI_LANGUAGE"] = "en",
            ["NUGET_HTTP_CACHE_PATH"] = _directory.At("cache"),
            ["no_proxy"] = "127.0.0.1",
        };
        CommandResult result = await Command.RunAsync(
            "dotnet", [.. arguments, _directory.At(_project), "--disable-build-servers"],
            environment: environment, limit: TimeSpan.FromMinutes(5));
        Assert.True(result.ExitCode == exitCode, result.Output + result.Error);
        return result.Output;
    }

    [GeneratedRegex(@"(\w+\.cs\(\d+),\d+\): error RS0030")]
    private static partial Regex BannedUse();
}
