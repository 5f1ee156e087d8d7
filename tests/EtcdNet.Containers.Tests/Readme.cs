using EtcdNet.Conformance.Documentation;

namespace EtcdNet.Containers.Tests;

/// <summary>The commands of <c>docker/README.md</c>, and those of the recovery page that it links to.</summary>
internal static class Readme
{
    private static readonly List<CodeBlock> s_blocks = Read("docker/README.md");
    private static readonly List<CodeBlock> s_recoveryBlocks = Read("docs/operations/recovery.md");

    /// <summary>The titles of the README's sections that have commands, in order.</summary>
    public static IEnumerable<string> Sections => s_blocks.Select(TitleOf).Distinct();

    /// <summary>Returns the text of a section's only block.</summary>
    public static string ScriptOf(string section) => ScriptsOf(section).Single();

    /// <summary>Returns the texts of a section's blocks, from either page.</summary>
    public static string[] ScriptsOf(string section) =>
        [.. s_blocks.Concat(s_recoveryBlocks).Where(block => TitleOf(block) == section).Select(TextOf)];

    /// <summary>Runs a section's blocks. A text block is the error with which the preceding block must fail.</summary>
    public static async Task FollowAsync(this Shell shell, string section)
    {
        var blocks = new Queue<CodeBlock>(s_blocks.Where(block => TitleOf(block) == section));
        Assert.NotEmpty(blocks);
        while (blocks.TryDequeue(out CodeBlock? block))
        {
            Assert.Equal("sh", block.Language);
            if (blocks.TryPeek(out CodeBlock? next) && next.Language == "text")
                await shell.AssertRejectedAsync(TextOf(block), TextOf(blocks.Dequeue()));
            else
                await shell.RunAsync(TextOf(block));
        }
    }

    private static List<CodeBlock> Read(string page) =>
        CodeBlock.Read(File.ReadAllLines(Path.Combine(DockerEngine.Repository, page)));

    private static string TitleOf(CodeBlock block) => block.Section.TrimStart('#', ' ');

    private static string TextOf(CodeBlock block) => string.Join('\n', block.Lines);
}
