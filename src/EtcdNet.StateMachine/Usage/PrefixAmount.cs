namespace EtcdNet.StateMachine.Usage;

/// <summary>An amount of live data, or a change to one.</summary>
/// <param name="Bytes">The size of the current versions, each encoded as a KeyValue.</param>
/// <param name="Keys">The number of keys.</param>
public readonly record struct PrefixAmount(long Bytes, long Keys)
{
    /// <summary>Returns the sum of both amounts.</summary>
    public PrefixAmount Plus(PrefixAmount other) => new(Bytes + other.Bytes, Keys + other.Keys);

    /// <summary>Returns the difference of both amounts.</summary>
    public PrefixAmount Minus(PrefixAmount other) => new(Bytes - other.Bytes, Keys - other.Keys);

    /// <summary>Returns the larger value of each component.</summary>
    public PrefixAmount Max(PrefixAmount other) => new(Math.Max(Bytes, other.Bytes), Math.Max(Keys, other.Keys));
}
