using System.Buffers.Binary;
using EtcdNet.Memory;
using EtcdNet.Protocol.Walpb;
using EtcdNet.Protocol.Wire;
using EtcdNet.StateMachine;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Progress;
using EtcdNet.Storage.WriteAhead;
using Google.Protobuf;

namespace EtcdNet.Storage.Etcd;

/// <summary>The type of an etcd WAL record (walpb.Record.type).</summary>
internal enum EtcdWalRecordType
{
    Metadata = 1,
    Entry = 2,
    State = 3,
    Checksum = 4,
    Snapshot = 5,
}

/// <summary>
/// Reads the records of etcd's WAL files in order. Each record is an 8-byte little-endian length with the padding size
/// in its top byte, a walpb.Record, and zero padding to a multiple of 8. One CRC-32C is chained through all records of
/// all files, which detects missing records.
/// </summary>
/// <param name="disk">The file system.</param>
/// <param name="paths">Consecutive WAL files.</param>
/// <param name="progress">Receives the progress; may be null.</param>
internal sealed class EtcdWalRecords(IDisk disk, IReadOnlyList<string> paths, ProgressMeter? progress = null)
{
    private const int FrameBytes = sizeof(long);
    private const int SectorBytes = 512;

    // Enough for a record's type, checksum and data length.
    private const int BeginBytesMax = 32;
    private const uint DataTag = (Record.DataFieldNumber << 3) | 2;

    private string _path = "";
    private long _offset;
    private uint _checksum;

    /// <summary>Whether the WAL ends with an interrupted write, which is ignored.</summary>
    internal bool IsTorn { get; private set; }

    /// <summary>Creates a corruption error that locates the current record.</summary>
    internal WalCorruptedException Damaged(string found) => new(_path, _offset, found);

    /// <summary>Passes every record to a visitor.</summary>
    /// <exception cref="WalCorruptedException">A record is corrupt.</exception>
    internal void Visit(Action<EtcdWalRecordType, ReadOnlySpan<byte>> visitor)
    {
        progress?.Begin("reading etcd's WAL", disk.TotalLength(paths));
        using var window = new WalSegmentWindow();
        for (int i = 0; i < paths.Count; i++)
        {
            _path = paths[i];
            using IDiskFile file = disk.Open(_path, DiskOpenMode.Read);
            long length = file.Length;
            window.Attach(file, length);
            _offset = 0;
            bool isLast = i == paths.Count - 1;
            while (ReadRecord(window, length, isFirst: i == 0 && _offset == 0, isLast, out int bytes) is { } record)
            {
                visitor((EtcdWalRecordType)record.Type, record.Data.Span);
                _offset += bytes;
                progress?.Add(bytes);
            }
        }
    }

    /// <summary>Reads the next record. Returns null at the end of the file or at a torn final write.</summary>
    private Record? ReadRecord(WalSegmentWindow window, long length, bool isFirst, bool isLast, out int taken)
    {
        taken = 0;
        ReadOnlySpan<byte> frame = window.Load(_offset, FrameBytes);
        long size = frame.IsEmpty ? 0 : BinaryPrimitives.ReadInt64LittleEndian(frame);
        if (size == 0)
        {
            if (frame.IsEmpty && _offset < length)
                EndTorn(isLast, "the file ends inside a length field");
            // A zero length marks the end of the records. Only preallocated space or complete sectors of a torn write
            // may follow, so the rest of this sector must be zeros.
            if (SectorHasMore(window, length))
                throw Damaged("a record has no length");
            return null;
        }
        long bytes = size & 0x00FF_FFFF_FFFF_FFFF;
        int padding = size < 0 ? (int)(size >> 56) & 7 : 0;
        if (bytes + padding > length - _offset - FrameBytes)
        {
            EndTorn(isLast && IsInterrupted(window, length, bytes), $"a record of {bytes} bytes does not fit into the file");
            return null;
        }
        if (bytes + padding > Array.MaxLength)
            throw Damaged($"a record of {bytes} bytes is too large");
        ReadOnlySpan<byte> padded = window.Load(_offset + FrameBytes, (int)bytes + padding);
        taken = FrameBytes + padded.Length;
        if (Parse(padded[..(int)bytes]) is { } record && VerifyChecksum(record, isFirst))
            return record;
        EndTorn(isLast && HasEmptySector(padded), "a record's checksum does not match");
        return null;
    }

    private void EndTorn(bool isTorn, string found)
    {
        if (!isTorn)
            throw Damaged(found);
        IsTorn = true;
    }

    private bool VerifyChecksum(Record record, bool isFirst)
    {
        if ((EtcdWalRecordType)record.Type != EtcdWalRecordType.Checksum)
        {
            _checksum = ~Crc32C.Update(~_checksum, record.Data.Span);
            return record.Crc == _checksum;
        }
        // Earlier files may have been purged, so the first record seeds the checksum.
        if (isFirst)
            _checksum = record.Crc;
        return record.Crc == _checksum;
    }

    /// <summary>
    /// Returns whether a record that extends past the end of the file is a torn write. A corrupted length prefix has
    /// the same symptom, and etcd would truncate the WAL there. This method returns false in that case, which it
    /// recognizes because the prefix disagrees with the data length inside the record.
    /// </summary>
    private bool IsInterrupted(WalSegmentWindow window, long length, long bytes)
    {
        ReadOnlySpan<byte> begin = window.Load(_offset + FrameBytes, (int)Math.Min(BeginBytesMax, length - _offset - FrameBytes));
        if (!begin.ContainsAnyExcept((byte)0))
            return true;
        var reader = new FieldReader(begin);
        while (reader.TryReadTag(out uint tag))
        {
            if (tag == DataTag)
                return !reader.TryReadVarint(out ulong data) || (ulong)reader.Position + data == (ulong)bytes;
            if (!reader.TrySkip(tag))
                break;
        }
        return begin.Length < BeginBytesMax;
    }

    private bool SectorHasMore(WalSegmentWindow window, long length)
    {
        long end = Math.Min(length, (_offset / SectorBytes * SectorBytes) + SectorBytes);
        return end > _offset && window.Load(_offset, (int)(end - _offset)).ContainsAnyExcept((byte)0);
    }

    /// <summary>
    /// Returns whether a record has an all-zero sector. Sector writes are atomic, so that indicates a torn write.
    /// </summary>
    private bool HasEmptySector(ReadOnlySpan<byte> record)
    {
        for (long at = _offset + FrameBytes; !record.IsEmpty;)
        {
            int sector = (int)Math.Min(record.Length, SectorBytes - (at % SectorBytes));
            if (!record[..sector].ContainsAnyExcept((byte)0))
                return true;
            record = record[sector..];
            at += sector;
        }
        return false;
    }

    private static Record? Parse(ReadOnlySpan<byte> bytes)
    {
        try
        {
            Record record = LargeObjects.Create(bytes.Length, bytes, static all => Record.Parser.ParseFrom(all));
            return Enum.IsDefined((EtcdWalRecordType)record.Type) ? record : null;
        }
        catch (InvalidProtocolBufferException)
        {
            return null;
        }
    }
}
