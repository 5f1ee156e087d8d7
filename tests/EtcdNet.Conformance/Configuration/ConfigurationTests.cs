using System.Collections.Concurrent;
using EtcdNet.Testing;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Configuration;

/// <summary>
/// Passes the same configurations to a real etcd and to EtcdNet. Both must reject a configuration, or both must start
/// with the same IDs and settings. Environment: ETCDNET_CONFIGURATIONS (number of generated cases), ETCDNET_SEED.
/// </summary>
public sealed class ConfigurationTests(ITestOutputHelper output)
{
    private const int Usual = 50;
    private const int AtOnce = 4;

    [Fact]
    public async Task A_configuration_means_to_EtcdNet_what_it_means_to_etcd()
    {
        ServerTarget.RequireEtcdNet();
        int seed = TestSeed.Next();
        var generator = new CaseGenerator(new Random(seed));
        ConfigurationCase[] installed = [.. InstallerShapes.All];
        ConfigurationCase[] cases =
        [
            .. installed, .. UrlCases.All, .. KnownDifferences.All.SelectMany(static known => known.Examples),
            .. Enumerable.Range(1, Soak.Size("ETCDNET_CONFIGURATIONS", Usual, soak: 1000)).Select(generator.Next),
        ];
        var refused = new ConcurrentBag<ConfigurationCase>();
        Difference[] differences = await CompareAsync(cases, refused.Add);

        output.WriteLine($"seed {seed}: {cases.Length} configurations, {refused.Count} of which etcd refuses");
        foreach (KnownDifference known in KnownDifferences.All)
            output.WriteLine($"{differences.Count(known.Covers),5} {known.Why}");
        Assert.Empty(refused.Intersect(installed));
        string[] unknown = [.. differences.Where(static one => !KnownDifferences.All.Any(known => known.Covers(one)))
            .Select(static one => $"{one.Setting}\n  etcd:    {one.Etcd}\n  EtcdNet: {one.EtcdNet}\n  {one.Case}")];
        Assert.True(unknown.Length == 0, $"seed {seed}: {unknown.Length} differences that nobody knows\n{string.Join('\n', unknown)}");
        Assert.Empty(KnownDifferences.All.SelectMany(static known => known.Examples.Select(example => (known, example)))
            .Where(pair => !differences.Any(one => one.Case == pair.example && pair.known.Covers(one)))
            .Select(static pair => $"{pair.example.Name}: no difference any more: {pair.known.Why}"));
    }

    private static async Task<Difference[]> CompareAsync(ConfigurationCase[] cases, Action<ConfigurationCase> etcdRefuses)
    {
        using var files = new TestCertificates();
        files.Issue("server");
        (ServerTarget etcd, ServerTarget etcdNet) = (ServerTarget.Oracle, ServerTarget.UnderTest);
        var differences = new ConcurrentBag<Difference>();
        await Parallel.ForEachAsync(cases, new ParallelOptions { MaxDegreeOfParallelism = AtOnce }, async (one, _) =>
        {
            var place = new CasePlace(files.At(""));
            ServerAnswer theirs = await ServerStart.TryAsync(etcd, one, place);
            ServerAnswer ours = await ServerStart.TryAsync(etcdNet, one, place);
            foreach (Difference difference in Difference.Between(one, theirs, ours))
                differences.Add(difference);
            if (!theirs.Starts)
                etcdRefuses(one);
        });
        return [.. differences.OrderBy(static one => one.Setting, StringComparer.Ordinal).ThenBy(static one => one.Case.Name, StringComparer.Ordinal)];
    }
}
