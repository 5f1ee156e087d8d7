using System.IO.Compression;
using System.Reflection.Metadata;
using System.Reflection.PortableExecutable;
using System.Text.RegularExpressions;

namespace EtcdNet.RepoRules.Tests;

/// <summary>Checks build settings whose mistakes would cause no error.</summary>
public sealed partial class BuildTests
{
    /// <summary>
    /// MSBuild prefers a configuration named Debug, which <c>dotnet sln add</c> creates. Without it, the first one is
    /// the default, so that <c>dotnet test</c> runs optimized code.
    /// </summary>
    [Fact]
    public void The_solution_builds_every_project_in_All_and_defaults_to_Release()
    {
        string solution = File.ReadAllText(Path.Combine(Repository.Root, "EtcdNet.sln"));
        Assert.Equal(
            ["Release", "All", "Debugging"],
            Configuration().Matches(solution).Select(static match => match.Groups[1].Value));
        Assert.Equal(
            ((string[])["src", "tests"]).Sum(static folder =>
                Directory.GetDirectories(Path.Combine(Repository.Root, folder), "EtcdNet.*").Length),
            solution.Split(".All|Any CPU.Build.0 = Release|").Length - 1);
    }

    /// <summary>Any other test project would be built, but never run.</summary>
    [Fact]
    public void Every_test_project_is_in_the_default_configuration_or_is_a_part_of_the_script()
    {
        string solution = File.ReadAllText(Path.Combine(Repository.Root, "EtcdNet.sln"));
        string script = File.ReadAllText(Path.Combine(Repository.Root, "tests", "run"));
        MatchCollection projects = TestProject().Matches(solution);
        Assert.NotEmpty(projects);
        Assert.All(projects, project => Assert.NotEqual(
            solution.Contains($"{project.Groups["id"]}.Release|Any CPU.Build.0", StringComparison.Ordinal),
            script.Contains($"]={project.Groups["name"]}", StringComparison.Ordinal)));
    }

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

    [GeneratedRegex(@"(?m)^\t\t(\w+)\|.* = ")]
    private static partial Regex Configuration();

    [GeneratedRegex("""= "(?<name>EtcdNet\.(?:\w+\.Tests|Conformance))", ".*", "(?<id>\{.*\})""")]
    private static partial Regex TestProject();
}
