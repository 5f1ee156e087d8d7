using EtcdNet.Runtime;

namespace EtcdNet.Storage.Snapshots;

/// <summary>
/// Reads from a decompressor and reports damage accurately: .NET describes every inflate error as an "unsupported
/// compression method", and does not verify the CRC-32 of a zip entry.
/// </summary>
/// <param name="inner">The decompressor, which this stream owns.</param>
/// <param name="subject">How error messages refer to the data.</param>
/// <param name="expectedCrc">The CRC-32 of the complete content; null to skip the check.</param>
internal sealed class DecompressedStream(Stream inner, string subject, uint? expectedCrc = null)
    : SequentialStream(FileAccess.Read)
{
    private const uint Polynomial = 0xEDB88320;
    private static readonly uint[] s_crcTable = [.. Enumerable.Range(0, 256).Select(CrcOfByte)];

    private uint _crc = uint.MaxValue;

    public override int Read(byte[] buffer, int offset, int count) => Read(buffer.AsSpan(offset, count));

    public override int Read(Span<byte> buffer)
    {
        int read;
        try
        {
            read = inner.Read(buffer);
        }
        catch (InvalidDataException error)
        {
            throw new InvalidDataException($"{subject} is damaged and cannot be decompressed", error);
        }
        if (expectedCrc is null)
            return read;
        uint crc = _crc;
        foreach (byte value in buffer[..read])
            crc = s_crcTable[(byte)(crc ^ value)] ^ (crc >> 8);
        _crc = crc;
        if (read == 0 && !buffer.IsEmpty && ~crc != expectedCrc)
            throw new InvalidDataException($"{subject} is damaged: its CRC-32 does not match");
        return read;
    }

    protected override void Dispose(bool disposing)
    {
        if (disposing)
            inner.Dispose();
        base.Dispose(disposing);
    }

    private static uint CrcOfByte(int value) =>
        Enumerable.Range(0, 8).Aggregate((uint)value, static (crc, _) => (crc >> 1) ^ ((crc & 1) * Polynomial));
}
