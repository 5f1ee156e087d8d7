using System.Buffers.Binary;
using System.Runtime.InteropServices;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Mvcc.Index;
using EtcdNet.StateMachine.Slabs;
using EtcdNet.Storage.Checkpoints;
using EtcdNet.Storage.Disk;

namespace EtcdNet.Storage.Faster;

/// <summary>
/// Saves the key index of a checkpoint, as a cache that is never synced. The file consists of blocks, each preceded by
/// its length and by the CRC-32C of all blocks so far. The first block has the format and the checkpoint's begin and
/// tail addresses, and the second has its page checksums. They identify the records that the index describes.
/// </summary>
internal sealed class IndexImageWriter(IDiskFile file) : IImageWriter
{
    internal const int BlockHeaderBytes = 8;

    private const int WriteOutBytes = 256 << 10;

    private readonly byte[] _buffer = new byte[64 << 10];
    private int _buffered;
    private long _written;
    private uint _crc = ~0u;

    /// <summary>Creates the file, which must not exist. Returns false if disk space is low.</summary>
    /// <exception cref="DiskFailedException">The disk has failed.</exception>
    internal static bool TrySave(StoreDevice device, Checkpoint checkpoint, IndexImage index)
    {
        uint[] checksums = [.. checkpoint.PageChecksums];
        long bytesMax = index.Bytes + (index.Bytes / 256) + (sizeof(uint) * checksums.Length) + 4096;
        using IDiskFile? file = device.Summaries.TryReserveIndex(bytesMax);
        if (file is null)
            return false;
        var writer = new IndexImageWriter(file);
        writer.Write(MemoryMarshal.AsBytes([IndexImage.Format, checkpoint.BeginAddress, checkpoint.TailAddress]));
        writer.Write(MemoryMarshal.AsBytes(checksums.AsSpan()));
        index.WriteTo(writer);
        writer.Flush();
        file.SetLength(writer._written);
        return true;
    }

    /// <inheritdoc/>
    public void Write(ReadOnlySpan<byte> block)
    {
        Span<byte> header = stackalloc byte[BlockHeaderBytes];
        BinaryPrimitives.WriteInt32LittleEndian(header, block.Length);
        BinaryPrimitives.WriteUInt32LittleEndian(header[4..], _crc = Crc32C.Update(_crc, block));
        Append(header);
        Append(block);
    }

    private void Append(ReadOnlySpan<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            if (_buffered == _buffer.Length)
                Flush();
            int count = Math.Min(bytes.Length, _buffer.Length - _buffered);
            bytes[..count].CopyTo(_buffer.AsSpan(_buffered));
            _buffered += count;
            bytes = bytes[count..];
        }
    }

    private void Flush()
    {
        file.Write(_written, _buffer.AsSpan(0, _buffered));
        (_written, _buffered) = (_written + _buffered, 0);
        // Otherwise the kernel writes the entire file at once, which delays WAL syncs.
        if (_written % WriteOutBytes == 0)
            file.WriteOut(_written - WriteOutBytes, WriteOutBytes);
    }
}
