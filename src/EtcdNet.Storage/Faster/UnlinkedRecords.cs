using System.Buffers;
using EtcdNet.Storage.Checkpoints;

namespace EtcdNet.Storage.Faster;

/// <summary>
/// The addresses of records that the hash index does not lead to after a recovery. Filled before the store is used; then read by any thread.
/// </summary>
/// <remarks>
/// FASTER's index holds only the newest of the records whose hashes collide, and each record links to the one before. The links are on the disk, and a recovery
/// does not renew them. In a smaller index than the one they were written with, records collide that have no link, and the newer one hides the older.
/// </remarks>
internal sealed class UnlinkedRecords
{
    // FASTER tells the records of a bucket apart by the highest 14 bits of their hashes.
    private const long TagMask = -1L << 50;

    private readonly Dictionary<(long Main, int Sub, int Part), long> _addresses = [];

    /// <summary>False for a record that the index leads to, or that there is not.</summary>
    internal bool TryGetAddress(in RevisionKey key, out long address) => _addresses.TryGetValue((key.Main, key.Sub, key.Part), out address);

    /// <summary>Goes through a recovered store from its end, and looks up each record that may collide with a newer one.</summary>
    /// <param name="device">The files.</param>
    /// <param name="checkpoint">What was recovered.</param>
    /// <param name="records">About how many there are, dead ones included.</param>
    /// <param name="buckets">Of the index: a power of two.</param>
    /// <param name="reader">Reads through the index.</param>
    /// <exception cref="StoreDamagedException">The files cannot be read.</exception>
    internal void Find(StoreDevice device, Checkpoint checkpoint, long records, long buckets, StoreReader reader)
    {
        var comparer = new RevisionKey.Comparer();
        var taken = new BloomFilter(records);
        var page = new Stack<(RevisionKey Key, long Address)>();
        for (long end = checkpoint.TailAddress, from; end > checkpoint.BeginAddress; end = from)
        {
            from = Math.Max(checkpoint.BeginAddress, (end - 1) & (-1L << checkpoint.PageBits));
            ReadKeys(device, from, (int)(end - from), page);
            while (page.TryPop(out (RevisionKey Key, long Address) record))
            {
                bool mayCollide = !taken.Add((ulong)(comparer.GetHashCode64(ref record.Key) & (TagMask | (buckets - 1))));
                if (mayCollide && !reader.Read(record.Key))
                    _addresses.TryAdd((record.Key.Main, record.Key.Sub, record.Key.Part), record.Address);
            }
        }
    }

    private static void ReadKeys(StoreDevice device, long from, int length, Stack<(RevisionKey Key, long Address)> keys)
    {
        byte[] buffer = ArrayPool<byte>.Shared.Rent(length);
        try
        {
            RawRecords records = RawRecords.Read(device, from, buffer.AsSpan(0, length));
            while (records.MoveNext())
                keys.Push((records.Key, records.Address));
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(buffer);
        }
    }
}
