using EtcdNet.Storage.Disk;

namespace EtcdNet.Storage.Tests.Support;

/// <summary>A fixed-size in-memory file that counts its I/O operations.</summary>
internal sealed class CountingFile(int length) : IDiskFile
{
    public byte[] Bytes { get; } = new byte[length];

    public int Reads { get; private set; }

    public long WrittenBytes { get; private set; }

    public string Path => "counted";

    public bool OverwritesInPlace { get; init; }

    public long Length => Bytes.Length;

    public int Read(long offset, Span<byte> buffer)
    {
        Reads++;
        int count = (int)Math.Min(buffer.Length, Bytes.Length - offset);
        Bytes.AsSpan((int)offset, count).CopyTo(buffer);
        return count;
    }

    public void Write(long offset, ReadOnlySpan<byte> bytes)
    {
        bytes.CopyTo(Bytes.AsSpan((int)offset));
        WrittenBytes += bytes.Length;
    }

    public void Sync()
    {
    }

    public void DropCache(long offset) => throw new NotSupportedException();

    public void Allocate(long length) => throw new NotSupportedException();

    public bool TryAllocate(long length) => throw new NotSupportedException();

    public bool TryPunchHole(long offset, long length) => throw new NotSupportedException();

    public void SetLength(long length) => throw new NotSupportedException();

    public void Dispose()
    {
    }
}
