using System.Runtime.CompilerServices;

namespace EtcdNet.Http2.Protocol;

/// <summary>
/// The short block from which a request's headers were decoded. Most clients send the same few bytes with each call, and a stream that is used again then has
/// their headers already.
/// </summary>
internal struct LastHeaderBlock
{
    private const int BytesMax = 48;

    private Bytes _bytes;
    private int _length; // 0 for none
    private long _tableVersion;

    /// <summary>Whether decoding this would give the same headers again, and change nothing.</summary>
    public readonly bool Is(ReadOnlySpan<byte> block, long tableVersion) =>
        _length > 0 && tableVersion == _tableVersion && block.SequenceEqual(_bytes[.._length]);

    /// <summary>Notes a block that was decoded.</summary>
    /// <param name="block">Its bytes.</param>
    /// <param name="tableVersion">From before that: a block that has changed the table never matches.</param>
    public void Set(ReadOnlySpan<byte> block, long tableVersion) => (_length, _tableVersion) = (block.TryCopyTo(_bytes) ? block.Length : 0, tableVersion);

    [InlineArray(BytesMax)]
    private struct Bytes
    {
        private byte _first;
    }
}
