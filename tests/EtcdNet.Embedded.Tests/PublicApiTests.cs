using System.Reflection;
using PublicApiGenerator;

namespace EtcdNet.Embedded.Tests;

/// <summary>Compares the public API of each package with the recorded one.</summary>
public sealed class PublicApiTests
{
    [Theory]
    [InlineData("EtcdNet.Client")]
    [InlineData("EtcdNet.Client.Extensions")]
    [InlineData("EtcdNet.Embedded")]
    public void The_public_api_is_what_was_promised(string assembly)
    {
        string recorded = $"tests/EtcdNet.Embedded.Tests/PublicApi/{assembly}.txt";
        string found = Assembly.Load(assembly).GeneratePublicApi(
            new ApiGeneratorOptions
            {
                IncludeAssemblyAttributes = false,
                DenyNamespacePrefixes = [],
                // It names a generated class, whose number changes with every new private member.
                ExcludeAttributes = ["System.Runtime.CompilerServices.AsyncIteratorStateMachineAttribute"],
            });
        string path = Path.Combine(AppContext.BaseDirectory, "PublicApi", $"{assembly}.txt");
        string proposal = Path.Combine(AppContext.BaseDirectory, $"{assembly}.txt");
        File.WriteAllText(proposal, found);
        string[] removed = [.. Lines(File.ReadAllText(path)).Except(Lines(found))];
        Assert.True(Lines(found).SequenceEqual(Lines(File.ReadAllText(path))), removed.Length == 0
            ? $"The public API has grown. If that is wanted for good, record it: cp {proposal} {recorded}"
            : $"This was removed from the public API or changed, which breaks the programs of others. Put it back, or mark it [Obsolete] until the next major version:\n{string.Join('\n', removed)}\nWhat there is now: {proposal}");
    }

    private static IEnumerable<string> Lines(string text) => text.Split('\n').Select(static line => line.TrimEnd()).Where(static line => line.Length > 0);
}
