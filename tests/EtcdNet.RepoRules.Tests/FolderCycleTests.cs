using System.Text.RegularExpressions;

namespace EtcdNet.RepoRules.Tests;

/// <summary>The top-level folders of a project depend on each other in one direction.</summary>
public sealed partial class FolderCycleTests
{
    private const string Root = "(root)";

    /// <summary>
    /// In these projects, the root folder wires the other folders together, so they must not use it. In the remaining
    /// projects, it holds the types that all folders share.
    /// </summary>
    private static readonly string[] s_wiredAtRoot = ["EtcdNet.Core", "EtcdNet.Api", "EtcdNet.Hosting"];

    [Fact]
    public void No_project_has_a_cycle()
    {
        ILookup<string, SourceFile> projects = Repository.SourceFiles("src")
            .Select(static path => new SourceFile(path, string.Join('\n', Repository.Lines(path))))
            .ToLookup(static file => file.Project);
        Assert.All(s_wiredAtRoot, project => Assert.NotEmpty(projects[project]));
        Assert.Empty(projects.SelectMany(static files => FindCycles([.. files])));
    }

    [Theory]
    [InlineData("using EtcdNet.Core.A;", 3)]
    [InlineData("class C { EtcdNet.Core.A.Inner.Type _field; }", 3)]
    [InlineData("class C { Wiring _field; }", 4)]
    [InlineData("// Wiring\nclass C { }", 0)]
    public void A_cycle_is_found(string lowest, int edges) => Assert.Equal(edges, FindCycles(
    [
        new("src/EtcdNet.Core/Wiring.cs", "using EtcdNet.Core.A;\ninternal sealed class Wiring { }"),
        new("src/EtcdNet.Core/A/Inner/A.cs", "using EtcdNet.Core.B;"),
        new("src/EtcdNet.Core/B/B.cs", "using EtcdNet.Core.C;"),
        new("src/EtcdNet.Core/C/C.cs", lowest),
    ]).Count());

    /// <summary>Describes each dependency that is part of a cycle.</summary>
    private static IEnumerable<string> FindCycles(SourceFile[] files)
    {
        string project = files[0].Project;
        HashSet<string> rootTypes =
        [
            .. files.Where(file => file.Folder == Root && s_wiredAtRoot.Contains(project))
                .SelectMany(static file => TypeDeclaration().Matches(file.Code))
                .Select(static match => match.Groups[1].Value),
        ];
        (string From, string To, string Path)[] edges =
        [
            .. from file in files
               from target in Dependencies(file, rootTypes).Distinct()
               where target != file.Folder
               select (file.Folder, target, file.Path),
        ];
        return edges.Where(edge => Reaches(edge.To, edge.From, []))
            .Select(static edge => $"{edge.Path} uses {edge.To}");

        bool Reaches(string start, string goal, HashSet<string> seen) =>
            start == goal || (seen.Add(start) && edges.Any(edge => edge.From == start && Reaches(edge.To, goal, seen)));
    }

    private static IEnumerable<string> Dependencies(SourceFile file, HashSet<string> rootTypes)
    {
        foreach (Match name in DottedName().Matches(file.Code))
        {
            string[] parts = name.Value.Split('.');
            if (parts is [var first, var second, var folder, ..] && $"{first}.{second}" == file.Project)
                yield return folder;
            else if (rootTypes.Contains(parts[0]))
                yield return Root;
        }
    }

    [GeneratedRegex(@"(?m)^(?:[a-z]+ )*(?:class|struct|interface|enum|record) ([A-Z]\w+)")]
    private static partial Regex TypeDeclaration();

    [GeneratedRegex(@"(?<![\w.])[A-Z]\w*(?:\.\w+)*")]
    private static partial Regex DottedName();

    [GeneratedRegex(@"""(?:\\.|[^""\\\n])*""|//.*|(?m:^namespace .*)")]
    private static partial Regex NotCode();

    private sealed record SourceFile(string Path, string Text)
    {
        public string Project => Path.Split('/')[1];

        public string Folder => Path.Split('/') is [_, _, var folder, _, ..] ? folder : Root;

        public string Code { get; } = NotCode().Replace(Text, "");
    }
}
