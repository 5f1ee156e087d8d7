namespace EtcdNet.Conformance.Differential;

/// <summary>
/// Compares two responses. Where etcd releases differ, the oracle's response is first rewritten to that of the release
/// EtcdNet follows. A known difference is therefore required, not merely tolerated.
/// </summary>
internal sealed class Judge(IReadOnlyList<KnownDifference> known)
{
    private readonly Dictionary<KnownDifference, int> _met = known.ToDictionary(static one => one, static _ => 0);

    /// <summary>The number of times each known difference occurred.</summary>
    public IReadOnlyDictionary<KnownDifference, int> Met => _met;

    /// <summary>Returns null if the responses match, or a description of both otherwise.</summary>
    public string? DifferenceOf(Exchange exchange)
    {
        foreach (KnownDifference one in known)
        {
            if (one.Followed(exchange) is not { } followed || followed == exchange.Expected)
                continue;
            _met[one]++;
            exchange = exchange with { Expected = followed };
        }

        return exchange.Expected == exchange.Answered ? null : $"\n  etcd:   {exchange.Expected}\n  tested: {exchange.Answered}";
    }
}
