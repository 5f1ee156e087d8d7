namespace EtcdNet.Storage.Bolt;

/// <summary>A key-value pair of a bucket. Its memory only has to stay valid until the enumerator advances.</summary>
public readonly record struct BoltPair(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value);

/// <summary>A bucket to write to a bbolt file.</summary>
/// <param name="Name">The bucket's name.</param>
/// <param name="Pairs">
/// The pairs in ascending key order. They are enumerated twice and must be the same both times.
/// </param>
/// <param name="Sequence">The bucket's sequence number, which etcd does not use.</param>
public sealed record BoltBucket(string Name, IEnumerable<BoltPair> Pairs, ulong Sequence = 0)
{
    /// <summary>Creates a bucket whose rows are added directly to its tree.</summary>
    internal BoltBucket(string name, IBoltRows rows)
        : this(name, Array.Empty<BoltPair>()) => Rows = rows;

    /// <summary>The rows that follow <see cref="Pairs"/>, or null.</summary>
    internal IBoltRows? Rows { get; }
}

/// <summary>The rows of a large bucket, which can be measured without reading their values.</summary>
internal interface IBoltRows
{
    /// <summary>Restarts at the first row.</summary>
    void Rewind();

    /// <summary>Adds the sizes of the next few rows to a tree. Returns false at the end.</summary>
    bool MeasureNext(BoltTree tree);

    /// <summary>Adds the next few rows to a tree. Returns false at the end.</summary>
    bool WriteNext(BoltTree tree);
}
