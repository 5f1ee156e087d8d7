using EtcdNet.Testing;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Tls.Pki;

/// <summary>
/// Gives the same generated PKIs to etcd and to EtcdNet, and compares which clients are admitted and as which user.
/// Environment: ETCDNET_PKIS (number of PKIs, default 100), ETCDNET_SEED. To repeat one PKI and see why the servers
/// reject it, set ETCDNET_SEED to its number and ETCDNET_PKIS to 1.
/// </summary>
public sealed class RandomPkiTests(ITestOutputHelper output)
{
    /// <summary>etcd names every trusted CA in each handshake, which limits the size of the trusted file.</summary>
    private const int BatchSize = 250;

    [Fact]
    public async Task The_same_clients_are_admitted_as_the_same_users()
    {
        int seed = TestSeed.Next();
        int count = Soak.Size("ETCDNET_PKIS", 100, soak: 3000);
        ServerTarget oracle = ServerTarget.Oracle;
        var totals = new SortedDictionary<string, int>(StringComparer.Ordinal);
        var differences = new List<string>();
        IEnumerable<int[]> batches = Enumerable.Range(0, count)
            .Select(number => seed ^ number)
            .GroupBy(RequiresHost)
            .SelectMany(static seeds => seeds.Chunk(BatchSize));
        foreach (int[] seeds in batches)
        {
            bool requiresHost = RequiresHost(seeds[0]);
            string[] flags = requiresHost ? ["--client-cert-allowed-hostname", RandomCertificates.AllowedHost] : [];
            PkiCase[] cases = [.. seeds.Select(one => RandomPki.Generate(one, requiresHost, oracle.AtLeast(3, 5)))];
            using var probe = new AdmissionProbe(cases);
            string[][] results =
                await Task.WhenAll(probe.RunAsync(oracle, flags), probe.RunAsync(ServerTarget.UnderTest, flags));
            if (count == 1)
                output.WriteLine(string.Join('\n', probe.Rejections));
            foreach ((PkiCase pki, string expected, string actual) in cases.Zip(results[0], results[1]))
            {
                string result = expected;
                string? known = actual == AdmissionProbe.Rejected ? pki.KnownDifference
                    : expected == AdmissionProbe.Rejected ? pki.KnownLeniency
                    : null;
                if (actual != expected && known is not null)
                    result = $"known difference: {known}";
                else if (actual != expected)
                    differences.Add($"etcd: {expected}; EtcdNet: {actual}; {pki.Description}");
                totals[result] = totals.GetValueOrDefault(result) + 1;
            }
        }

        output.WriteLine($"seed {seed}, {count} PKIs against {oracle.Name}:\n{string.Join('\n', totals)}");
        Assert.True(
            differences.Count == 0,
            $"seed {seed}, {differences.Count} differences:\n{string.Join('\n', differences.Take(30))}");
        // The comparison is only meaningful if both outcomes are common.
        if (count >= 100)
            Assert.InRange(totals.GetValueOrDefault(AdmissionProbe.Rejected), count / 5, count * 4 / 5);
    }

    private static bool RequiresHost(int seed) => seed % 3 == 0;
}
