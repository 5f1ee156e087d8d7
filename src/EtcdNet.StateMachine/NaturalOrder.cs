namespace EtcdNet.StateMachine;

/// <summary>Orders structs for a sort. Without this, native code calls their comparison through a delegate.</summary>
internal readonly struct NaturalOrder<T> : IComparer<T>
    where T : struct, IComparable<T>
{
    /// <inheritdoc/>
    public int Compare(T x, T y) => x.CompareTo(y);
}
