using System.Buffers.Binary;
using System.Runtime.InteropServices;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Mvcc.Index;
using EtcdNet.StateMachine.Slabs;
using EtcdNet.Storage.Checkpoints;
using EtcdNet.Storage.Disk;

namespace EtcdNet.Storage.Faster;

/// <summary>Reads and verifies the file of an <see cref="IndexImageWriter"/>.</summary>
internal sealed class IndexImageReader(IDisk disk, string path) : IImageReader
{
    // Bounds what a damaged length can allocate. An index with a longer key is rebuilt from the records.
    private const int BlockBytesMax = 16 << 20;

    private byte[] _buffer = new byte[64 << 10];
    private ReadOnlyMemory<byte> _unread;
    private long _offset;
    private uint _crc = ~0u;

    /// <summary>The index describes the records below this address.</summary>
    internal long TailAddress { get; private set; }

    /// <summary>
    /// Opens the saved index if a checkpoint's store continues the one that it describes. That is not so after recovery
    /// has returned to an older checkpoint, or after collection has dropped records that were written later.
    /// </summary>
    internal static IndexImageReader? TryOpen(IDisk disk, StoreDevice device, Checkpoint checkpoint)
    {
        if (device.Summaries.IndexPath is not { } path)
            return null;
        try
        {
            var reader = new IndexImageReader(disk, path);
            return reader.ReadOrigin(device, checkpoint) ? reader : null;
        }
        catch (Exception e) when (e is InvalidDataException or StoreCorruptedException)
        {
            return null;
        }
    }

    /// <inheritdoc/>
    public ReadOnlySpan<byte> Read()
    {
        ReadOnlySpan<byte> header = Take(IndexImageWriter.BlockHeaderBytes);
        uint crc = BinaryPrimitives.ReadUInt32LittleEndian(header[4..]);
        ReadOnlySpan<byte> block = Take(BinaryPrimitives.ReadInt32LittleEndian(header));
        return (_crc = Crc32C.Update(_crc, block)) == crc ? block : throw Damaged();
    }

    private bool ReadOrigin(StoreDevice device, Checkpoint checkpoint)
    {
        if (MemoryMarshal.Cast<byte, long>(Read())
                is not [IndexImage.Format, long begin, long tail]
            || begin > checkpoint.BeginAddress || tail <= checkpoint.BeginAddress || tail > checkpoint.TailAddress)
            return false;
        TailAddress = tail;
        int bits = checkpoint.PageBits;
        ReadOnlySpan<uint> checksums = MemoryMarshal.Cast<byte, uint>(Read());
        if (checksums.Length != ((tail - 1) >> bits) - (begin >> bits) + 1)
            return false;
        checksums = checksums[(int)((checkpoint.BeginAddress >> bits) - (begin >> bits))..];
        for (int i = 0; i < checksums.Length - 1; i++)
        {
            if (checksums[i] != checkpoint.PageChecksums[i])
                return false;
        }
        // The last page may have grown since, so compute the checksum that it had then.
        return new StoreVerifier(device, bits, tail - 1).Extend(tail - 1, tail)[0] == checksums[^1];
    }

    private ReadOnlySpan<byte> Take(int count)
    {
        if (count is < 0 or > BlockBytesMax)
            throw Damaged();
        if (count > _unread.Length)
            Fill(count);
        ReadOnlySpan<byte> taken = count <= _unread.Length ? _unread.Span[..count] : throw Damaged();
        (_unread, _offset) = (_unread[count..], _offset + count);
        return taken;
    }

    private void Fill(int count)
    {
        if (count > _buffer.Length)
            _buffer = new byte[count];
        try
        {
            using IDiskFile file = disk.Open(path, DiskOpenMode.Read);
            _unread = _buffer.AsMemory(0, file.Read(_offset, _buffer));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new InvalidDataException(e.Message, e);
        }
    }

    private InvalidDataException Damaged() => new($"{path} is incomplete or damaged near offset {_offset}");
}
