using EtcdNet.StateMachine.Mvcc.Index;
using EtcdNet.StateMachine.Slabs;
using Google.Protobuf;

namespace EtcdNet.StateMachine.Mvcc;

/// <summary>Copies of keys and their versions, which stay valid when the index changes.</summary>
internal sealed class KeyBatch
{
    private const int BlockBytesMax = 32 << 10;

    private Entry[] _entries = [];
    private byte[] _block = [];
    private int _blockUsed;

    public int Count { get; private set; }

    /// <summary>Returns a key, whose bytes are valid until the next <see cref="Reset"/>.</summary>
    public ReadOnlyMemory<byte> Key(int index) => _entries[index].Key;

    /// <summary>Returns a key that the caller may retain. A long key is immutable and needs no copy.</summary>
    public ByteString CopyKey(int index) =>
        UnsafeByteOperations.UnsafeWrap(Key(index).Length > Page.KeyBytesMax ? Key(index) : Key(index).ToArray());

    public ref readonly KeyVersion Version(int index) => ref _entries[index].Version;

    /// <summary>Removes all entries and makes room for a number of them.</summary>
    public void Reset(int capacity)
    {
        (Count, _blockUsed) = (0, 0);
        if (_entries.Length < capacity)
            _entries = new Entry[capacity];
    }

    /// <summary>Adds an entry. The caller must fill the first <see cref="Count"/> indexes, in any order.</summary>
    public void Add(int index, in KeyHistory item, in KeyVersion version)
    {
        ref Entry entry = ref _entries[index];
        entry.Version = version;
        Count++;
        int length = item.KeyLength;
        if (length > Page.KeyBytesMax)
        {
            entry.Key = item.KeyToArray();
            return;
        }
        if (_blockUsed + length > _block.Length)
        {
            long wanted = Math.Max(2L * _block.Length, (length + 2L) * _entries.Length);
            (_block, _blockUsed) = (new byte[Math.Min(BlockBytesMax, wanted)], 0);
        }
        entry.Key = _block.AsMemory(_blockUsed, length);
        _blockUsed += item.CopyKey(_block.AsSpan(_blockUsed));
    }

    /// <summary>Replaces the entries with the first keys of a range that exist at a revision.</summary>
    public void Fill(IndexReader index, in KeyRange range, long revision, int keysMax, KeptVersions? kept = null)
    {
        Reset(keysMax);
        kept?.MakeRoom();
        Span<KeyVersion> group = stackalloc KeyVersion[GroupSearch.KeysMax];
        KeyCursor keys = index.Keys(range, revision);
        try
        {
            for (int next = 0, found = 0; Count < keysMax && keys.MoveNext(); next++)
            {
                int wanted = Math.Min(group.Length, keysMax - Count);
                if (next == found)
                    (next, found) = (0, keys.GetVersions(revision, group[..wanted], kept));
                if (!group[next].IsTombstone)
                    Add(Count, keys.Current, group[next]);
            }
        }
        finally
        {
            keys.Dispose();
        }
    }

    private struct Entry
    {
        public ReadOnlyMemory<byte> Key;
        public KeyVersion Version;
    }
}
