using PublicApiGenerator;

namespace EtcdNet.Embedded.Tests;

/// <summary>Compares the public API of the package with the recorded one.</summary>
public sealed class PublicApiTests
{
    private const string Recorded = "tests/EtcdNet.Embedded.Tests/PublicApi.txt";

    [Fact]
    public void The_public_api_is_what_was_promised()
    {
        string found = typeof(EtcdMember).Assembly.GeneratePublicApi(new ApiGeneratorOptions { IncludeAssemblyAttributes = false, DenyNamespacePrefixes = [] });
        string path = Path.Combine(PackageTests.Root, Recorded);
        string proposal = Path.Combine(AppContext.BaseDirectory, "PublicApi.txt");
        File.WriteAllText(proposal, found);
        string[] removed = [.. Lines(File.ReadAllText(path)).Except(Lines(found))];
        Assert.True(Lines(found).SequenceEqual(Lines(File.ReadAllText(path))), removed.Length == 0
            ? $"The public API has grown. If that is wanted for good, record it: cp {proposal} {Recorded}"
            : $"This was removed from the public API or changed, which breaks the programs of others. Put it back, or mark it [Obsolete] until the next major version:\n{string.Join('\n', removed)}\nWhat there is now: {proposal}");
    }

    private static IEnumerable<string> Lines(string text) => text.Split('\n').Select(static line => line.TrimEnd()).Where(static line => line.Length > 0);
}
