using System.Globalization;
using System.Runtime.CompilerServices;

namespace EtcdNet.Testing;

/// <summary>
/// Provides seeds for randomized tests. By default each test uses its own fixed seed, so that builds are reproducible.
/// <c>ETCDNET_SEED=random</c> explores other seeds, and <c>ETCDNET_SEED=n</c> repeats one. Compiled into every test
/// project.
/// </summary>
internal static class TestSeed
{
    /// <summary>Returns the seed for the calling test, which should print it.</summary>
    public static int Next([CallerMemberName] string test = "")
    {
        string? wanted = Environment.GetEnvironmentVariable("ETCDNET_SEED");
        if (wanted == "random")
            return Random.Shared.Next();
        if (!string.IsNullOrEmpty(wanted))
            return int.Parse(wanted, CultureInfo.InvariantCulture);
        // string.GetHashCode differs between processes, so use FNV-1a.
        return (int)(test.Aggregate(2_166_136_261u, static (hash, letter) => (hash ^ letter) * 16_777_619u) & int.MaxValue);
    }

    /// <summary>
    /// Whether the default fixed seeds are in use. Only with those can a test rely on reaching specific cases.
    /// </summary>
    public static bool IsOwn => string.IsNullOrEmpty(Environment.GetEnvironmentVariable("ETCDNET_SEED"));
}
