using EtcdNet.Runtime;

namespace EtcdNet.Storage.Snapshots;

/// <summary>
/// Reads from a decompressor and reports damage accurately: .NET describes every inflate error as an "unsupported
/// compression method".
/// </summary>
/// <param name="inner">The decompressor, which this stream owns.</param>
/// <param name="subject">How error messages refer to the data.</param>
internal sealed class DecompressedStream(Stream inner, string subject) : SequentialStream(FileAccess.Read)
{
    public override int Read(byte[] buffer, int offset, int count) => Read(buffer.AsSpan(offset, count));

    public override int Read(Span<byte> buffer)
    {
        try
        {
            return inner.Read(buffer);
        }
        catch (InvalidDataException error)
        {
            throw new InvalidDataException($"{subject} is damaged and cannot be decompressed", error);
        }
    }

    protected override void Dispose(bool disposing)
    {
        if (disposing)
            inner.Dispose();
        base.Dispose(disposing);
    }
}
