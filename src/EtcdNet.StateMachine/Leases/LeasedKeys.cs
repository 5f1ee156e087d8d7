using System.Buffers.Binary;
using EtcdNet.Memory;
using EtcdNet.StateMachine.Slabs;

namespace EtcdNet.StateMachine.Leases;

/// <summary>
/// The keys that are attached to leases, in a tree that is ordered by lease ID and key. Keys that are too long for a
/// page are kept by their lease instead, which shares their arrays with the key index. Not thread-safe.
/// </summary>
internal sealed class LeasedKeys
{
    private const int IdBytes = sizeof(long);
    private const int LongKeyEntryBytes = 56;
    private const int KeysPerArray = 32;

    // What a list of keys needs for each of them apart from its bytes: an array header and an entry.
    private const int ListEntryBytes = 64;

    // All access is under the lease store's lock, so the epoch never ends and pages are modified in place.
    private readonly Epoch _epoch = new(new PagePool());
    private readonly PageTree _tree;
    private long _longKeys;

    public LeasedKeys() => _tree = new PageTree(_epoch.Pool);

    public long UsedBytes => _epoch.Pool.UsedBytes + (_longKeys * LongKeyEntryBytes);

    public long CopyBytes => _epoch.Pool.CopyBytes + (_longKeys * LongKeyEntryBytes);

    /// <summary>The memory that lists of all keys would need.</summary>
    public long ListBytes { get; private set; }

    /// <summary>Attaches a key. A long key is retained without a copy.</summary>
    public void Add(Lease lease, ReadOnlyMemory<byte> key)
    {
        bool isAdded = key.Length > Page.KeyBytesMax
            ? (lease.LongKeys ??= new(KeyComparer.Instance)).Add(key)
            : _tree.Set(EntryKey(lease, key.Span, stackalloc byte[IdBytes + key.Length]), []);
        Count(lease, key.Length, isAdded ? +1 : 0);
    }

    /// <summary>Detaches a key if it is attached.</summary>
    public void Remove(Lease lease, ReadOnlyMemory<byte> key)
    {
        bool isRemoved = key.Length > Page.KeyBytesMax
            ? lease.LongKeys?.Remove(key) ?? false
            : _tree.Remove(EntryKey(lease, key.Span, stackalloc byte[IdBytes + key.Length]));
        Count(lease, key.Length, isRemoved ? -1 : 0);
        lease.LongKeys?.ShrinkIfSparse();
        _tree.EvacuateNext();
    }

    /// <summary>Returns the keys of a lease in byte order.</summary>
    public ReadOnlyMemory<byte>[] Of(Lease lease)
    {
        var keys = new ReadOnlyMemory<byte>[lease.KeyCount];
        int shortKeys = CopyShortKeys(lease, after: [], keys);
        if (shortKeys < keys.Length)
        {
            lease.LongKeys!.CopyTo(keys, shortKeys);
            Array.Sort(keys, static (left, right) => left.Span.SequenceCompareTo(right.Span));
        }
        return keys;
    }

    /// <summary>Copies a lease's next keys from the tree, as many as fit, and returns their number.</summary>
    public int CopyShortKeys(Lease lease, ReadOnlySpan<byte> after, Span<ReadOnlyMemory<byte>> keys)
    {
        var cursor = default(TreeCursor);
        if (cursor.Seek(_epoch, _tree.Root.Page, EntryKey(lease, after, stackalloc byte[IdBytes + after.Length]))
            && !after.IsEmpty)
            cursor.Slot++;
        int count = 0;
        Span<byte> entry = stackalloc byte[IdBytes + Page.KeyBytesMax];
        Memory<byte> block = default;
        for (; count < keys.Length && cursor.MoveToEntry(); cursor.Slot++)
        {
            Span<byte> key = entry[IdBytes..cursor.Leaf.CopyKey(cursor.Slot, entry)];
            if (BinaryPrimitives.ReadInt64BigEndian(entry) != lease.Id)
                break;
            if (block.Length < key.Length)
                block = new byte[key.Length * Math.Min(keys.Length - count, KeysPerArray)];
            key.CopyTo(block.Span);
            keys[count++] = block[..key.Length];
            block = block[key.Length..];
        }
        return count;
    }

    private void Count(Lease lease, int keyLength, int change)
    {
        bool isLong = keyLength > Page.KeyBytesMax;
        lease.KeyCount += change;
        _longKeys += isLong ? change : 0;
        int listBytes = change * (ListEntryBytes + (isLong ? 0 : keyLength));
        (lease.ListBytes, ListBytes) = (lease.ListBytes + listBytes, ListBytes + listBytes);
    }

    private static Span<byte> EntryKey(Lease lease, scoped ReadOnlySpan<byte> key, Span<byte> buffer)
    {
        BinaryPrimitives.WriteInt64BigEndian(buffer, lease.Id);
        key.CopyTo(buffer[IdBytes..]);
        return buffer;
    }
}
