using System.Globalization;

namespace EtcdNet.Testing;

/// <summary>
/// Sizes a test for an ordinary run or for <c>tests/run --soak</c>, which sets <c>ETCDNET_SOAK=1</c>. Every test runs
/// in both, and only its rows and durations differ. Compiled into every test project.
/// </summary>
internal static class Soak
{
    /// <summary>Whether this is a soak run.</summary>
    public static bool IsOn { get; } = Environment.GetEnvironmentVariable("ETCDNET_SOAK") == "1";

    /// <summary>Returns a test's number of rounds or seconds. An environment variable can override it.</summary>
    public static int Size(string variable, int usual, int soak) =>
        Environment.GetEnvironmentVariable(variable) is { Length: > 0 } text
            ? int.Parse(text, CultureInfo.InvariantCulture)
            : IsOn ? soak : usual;

    /// <summary>Returns the rows of every run, followed in a soak run by the further ones.</summary>
    public static T[] Rows<T>(T[] usual, params IEnumerable<T> further) =>
        IsOn ? [.. usual.Concat(further).Distinct()] : usual;
}
