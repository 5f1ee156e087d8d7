namespace EtcdNet.Memory;

/// <summary>
/// Frees the capacity that removed items leave behind. Quotas and budgets count only the items, so a collection of
/// which clients can create many must shrink with them. Shrinking invalidates enumerators.
/// </summary>
public static class SparseCollections
{
    public static void ShrinkIfSparse<TKey, TValue>(this Dictionary<TKey, TValue> items)
        where TKey : notnull
    {
        if (IsSparse(items.Count, items.Capacity))
            items.TrimExcess();
    }

    public static void ShrinkIfSparse<T>(this HashSet<T> items)
    {
        if (IsSparse(items.Count, items.Capacity))
            items.TrimExcess();
    }

    public static void ShrinkIfSparse<T>(this List<T> items)
    {
        if (IsSparse(items.Count, items.Capacity))
            items.TrimExcess();
    }

    public static void ShrinkIfSparse<T>(this Queue<T> items)
    {
        if (IsSparse(items.Count, items.Capacity))
            items.TrimExcess();
    }

    // Collections grow by about a factor of two, so this leaves a constant cost per item.
    private static bool IsSparse(int count, int capacity) => capacity > (4L * count) + 32;
}
