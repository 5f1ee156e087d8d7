using System.IO.Compression;

namespace EtcdNet.Operations.Backups;

/// <summary>
/// Produces a gzip stream in chunks, without I/O. The stream has no trailer until <see cref="Finish"/> is called, so
/// gzip tools reject an abandoned one. Each result is valid until the next call.
/// </summary>
public sealed class GzipEncoder : IDisposable
{
    // The fastest level that still builds Huffman tables. Level 1 enlarges data that is already compressed.
    private const int Level = 2;
    private const int HeaderBytes = 10;
    private const int FlagsOffset = 3;
    private const byte CommentFlag = 0x10;

    private readonly MemoryStream _output = new();
    private readonly GZipStream _gzip;
    private bool _needsComment;

    /// <param name="isScheduledBackup">Whether to add the header comment that lets retention delete the file.</param>
    public GzipEncoder(bool isScheduledBackup)
    {
        _gzip = new GZipStream(_output, new ZLibCompressionOptions { CompressionLevel = Level }, leaveOpen: true);
        _needsComment = isScheduledBackup;
    }

    private static ReadOnlySpan<byte> Comment => "etcdnet scheduled backup\0"u8;

    /// <summary>Returns whether a file that begins with these bytes was compressed by another program.</summary>
    public static bool IsForeign(ReadOnlySpan<byte> head) =>
        head is [0x1F, 0x8B, ..] && head.Length >= HeaderBytes + Comment.Length
        && !head[HeaderBytes..].StartsWith(Comment);

    /// <summary>Compresses bytes and returns the output that is ready, which may be empty.</summary>
    public ReadOnlyMemory<byte> Compress(ReadOnlySpan<byte> bytes)
    {
        _gzip.Write(bytes);
        return TakeOutput();
    }

    /// <summary>Returns the remaining output and the trailer.</summary>
    public ReadOnlyMemory<byte> Finish()
    {
        _gzip.Dispose();
        return TakeOutput();
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _gzip.Dispose();
        _output.Dispose();
    }

    private ReadOnlyMemory<byte> TakeOutput()
    {
        if (_output.Length < HeaderBytes && _needsComment)
            return default;
        Memory<byte> ready = _output.GetBuffer().AsMemory(0, (int)_output.Length);
        _output.SetLength(0);
        if (!_needsComment)
            return ready;
        _needsComment = false;
        byte[] commented = [.. ready.Span[..HeaderBytes], .. Comment, .. ready.Span[HeaderBytes..]];
        commented[FlagsOffset] |= CommentFlag;
        return commented;
    }
}
