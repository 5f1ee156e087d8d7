using EtcdNet.Memory;

namespace EtcdNet.StateMachine.Mvcc.Index;

/// <summary>
/// The older versions that one scan of a range has found, in key order, so that a second scan at the same revision
/// need not search for them. It uses only spare memory, and any version may be missing. An index never reuses a history
/// ID, so the ID identifies the key. Not thread-safe.
/// </summary>
internal sealed class KeptVersions(MemoryReservation memory, int bytesMax = 16 << 20) : IDisposable
{
    public const int ChunkBytes = 64 << 10;

    // Enough for a typical batch of keys.
    private const int FreeBytesMin = 4 << 10;

    // Each version is preceded by its length, and a length of 0 ends a chunk.
    private readonly List<byte[]> _chunks = [];
    private int _chunk;
    private int _at = ChunkBytes;
    private bool _isAdding = true;
    private bool _wantsChunk;

    /// <summary>Adds a chunk if the last one is nearly full. It takes locks, so call it outside an epoch.</summary>
    public void MakeRoom()
    {
        if (!_wantsChunk)
            return;
        _wantsChunk = false;
        if (_chunks.Count * ChunkBytes >= bytesMax || !memory.TryReserveSpare(ChunkBytes))
            return;
        _chunks.Add(BoundedArrayPool.Instance.Rent(ChunkBytes));
        _chunks[^1][_at = 0] = 0;
    }

    /// <summary>Appends a version if this is the first scan and there is room.</summary>
    public void Add(long historyId, in KeyVersion version)
    {
        if (!_isAdding)
            return;
        _wantsChunk = ChunkBytes - _at < FreeBytesMin;
        if (ChunkBytes - _at < VersionCodec.ValueBytesMax + 2)
            return;
        Span<byte> free = _chunks[^1].AsSpan(_at);
        int length = VersionCodec.Encode(version, historyId, default, free[1..]).Length;
        (free[0], free[1 + length]) = ((byte)length, 0);
        _at += 1 + length;
    }

    /// <summary>Ends the first scan and moves to the first version.</summary>
    public void Rewind() => (_isAdding, _wantsChunk, _chunk, _at) = (false, false, 0, 0);

    /// <summary>Takes the next version if it has this history ID. Its record may have moved since.</summary>
    public bool TryTake(long historyId, int generation, out KeyVersion version)
    {
        version = default;
        for (; !_isAdding && _chunk < _chunks.Count; (_chunk, _at) = (_chunk + 1, 0))
        {
            int length = _chunks[_chunk][_at];
            if (length == 0)
                continue;
            if (VersionCodec.Decode(_chunks[_chunk].AsSpan(_at + 1, length), generation, out version) != historyId)
                return false;
            _at += 1 + length;
            return true;
        }
        return false;
    }

    /// <summary>Discards the versions and releases their memory. The object remains usable, and stays empty.</summary>
    public void Dispose()
    {
        Rewind();
        if (_chunks.Count == 0)
            return;
        foreach (byte[] chunk in _chunks)
            BoundedArrayPool.Instance.Return(chunk);
        memory.Release(_chunks.Count * ChunkBytes);
        _chunks.Clear();
    }
}
