namespace EtcdNet.Storage.Bolt;

/// <summary>A key-value pair of a bucket. Its memory only has to stay valid until the enumerator advances.</summary>
public readonly record struct BoltPair(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value);

/// <summary>A bucket to write to a bbolt file.</summary>
/// <param name="Name">The bucket's name.</param>
/// <param name="Pairs">
/// The pairs in ascending key order. They are enumerated twice and must be the same both times.
/// </param>
/// <param name="Sequence">The bucket's sequence number, which etcd does not use.</param>
public sealed record BoltBucket(string Name, IEnumerable<BoltPair> Pairs, ulong Sequence = 0);
