namespace EtcdNet.StateMachine;

/// <summary>Compares keys for equality by their bytes.</summary>
public sealed class KeyComparer : IEqualityComparer<ReadOnlyMemory<byte>>
{
    /// <summary>The shared instance.</summary>
    public static KeyComparer Instance { get; } = new();

    /// <inheritdoc/>
    public bool Equals(ReadOnlyMemory<byte> x, ReadOnlyMemory<byte> y) => x.Span.SequenceEqual(y.Span);

    /// <inheritdoc/>
    public int GetHashCode(ReadOnlyMemory<byte> obj)
    {
        var hash = new HashCode();
        hash.AddBytes(obj.Span);
        return hash.ToHashCode();
    }
}
