namespace EtcdNet.Conformance.Configuration;

/// <summary>An intentional difference from etcd.</summary>
/// <param name="Why">The reason.</param>
/// <param name="Covers">Tests whether this entry explains an observed difference.</param>
/// <param name="Examples">Fixed configurations that show the difference.</param>
internal sealed record KnownDifference(string Why, Func<Difference, bool> Covers, params ConfigurationCase[] Examples);
