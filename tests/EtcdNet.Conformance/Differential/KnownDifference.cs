namespace EtcdNet.Conformance.Differential;

/// <summary>A case in which etcd releases respond differently.</summary>
/// <param name="Name">A short name.</param>
/// <param name="Oracle">The release whose behavior the oracle has.</param>
/// <param name="Since">The release whose behavior EtcdNet must have.</param>
/// <param name="Why">What changed, and why EtcdNet follows the later release.</param>
/// <param name="Followed">Returns the later release's response, or null if the exchange is unaffected.</param>
internal sealed record KnownDifference(string Name, string Oracle, string Since, string Why, Func<Exchange, Outcome?> Followed);
