using System.Runtime.CompilerServices;

namespace EtcdNet.Epoll.Protocol;

/// <summary>
/// Remembers the short header block from which a request was decoded. Most clients send the same few bytes with every
/// call, so a reused stream can keep its decoded headers.
/// </summary>
internal struct LastHeaderBlock
{
    private const int BytesMax = 48;

    private Bytes _bytes;
    private int _length; // 0 for none
    private long _tableVersion;

    /// <summary>Whether decoding the block would produce the same headers and leave the table unchanged.</summary>
    public readonly bool Is(ReadOnlySpan<byte> block, long tableVersion) =>
        _length > 0 && tableVersion == _tableVersion && block.SequenceEqual(_bytes[.._length]);

    /// <summary>
    /// Records a decoded block with the table version from before it was decoded. A block that changed the table
    /// therefore never matches.
    /// </summary>
    public void Set(ReadOnlySpan<byte> block, long tableVersion) => (_length, _tableVersion) = (block.TryCopyTo(_bytes) ? block.Length : 0, tableVersion);

    [InlineArray(BytesMax)]
    private struct Bytes
    {
        private byte _first;
    }
}
