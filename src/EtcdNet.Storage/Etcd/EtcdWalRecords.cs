using System.Buffers.Binary;
using EtcdNet.Protocol.Walpb;
using EtcdNet.Protocol.Wire;
using EtcdNet.StateMachine;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.WriteAhead;

namespace EtcdNet.Storage.Etcd;

/// <summary>What a record of etcd's log holds (walpb.Record.type).</summary>
internal enum EtcdWalRecordType
{
    Metadata = 1,
    Entry = 2,
    State = 3,
    Checksum = 4,
    Snapshot = 5,
}

/// <summary>
/// The records in files of etcd's log, in order: each a length (8 bytes, little-endian, the padding in its highest byte), a walpb.Record and
/// zeros up to a multiple of 8. A checksum (CRC-32C) runs through all records of all files, so that none can be missing between two.
/// </summary>
/// <param name="disk">Where they are.</param>
/// <param name="paths">The files, without a gap.</param>
internal sealed class EtcdWalRecords(IDisk disk, IReadOnlyList<string> paths)
{
    private const int FrameBytes = sizeof(long);
    private const int SectorBytes = 512;

    // Type, checksum, and the length of what follows.
    private const int BeginBytesMax = 32;
    private const uint DataTag = (Record.DataFieldNumber << 3) | 2;

    private string _path = "";
    private long _offset;
    private uint _checksum;

    /// <summary>Receives a record; the bytes are only valid during the call.</summary>
    internal delegate void Visitor(EtcdWalRecordType type, ReadOnlySpan<byte> data);

    /// <summary>The log ends with a write that was interrupted, and is read as if it had never begun.</summary>
    internal bool IsTorn { get; private set; }

    /// <summary>An error that names the record that is being visited.</summary>
    internal WalDamagedException Damaged(string found) => new(_path, _offset, found);

    /// <summary>Reads all of them.</summary>
    /// <exception cref="WalDamagedException">One is not what was written.</exception>
    internal void Visit(Visitor visitor)
    {
        using var window = new WalSegmentWindow();
        for (int i = 0; i < paths.Count; i++)
        {
            _path = paths[i];
            using IDiskFile file = disk.Open(_path, DiskOpenMode.Read);
            long length = file.Length;
            window.Attach(file, length);
            for (_offset = 0; TryReadRecord(window, length, isFirst: i == 0 && _offset == 0, isLast: i == paths.Count - 1, out Fields record);)
            {
                visitor(record.Type, record.Data);
                _offset += record.FrameBytes;
            }
        }
    }

    /// <summary>False at the end of the file, or of the log where its last write was interrupted.</summary>
    private bool TryReadRecord(WalSegmentWindow window, long length, bool isFirst, bool isLast, out Fields record)
    {
        record = default;
        ReadOnlySpan<byte> frame = window.Load(_offset, FrameBytes);
        long size = frame.IsEmpty ? 0 : BinaryPrimitives.ReadInt64LittleEndian(frame);
        if (size == 0)
        {
            if (frame.IsEmpty && _offset < length)
                EndTorn(isLast, "half a length stands there");
            // Behind it there is only room that was reserved, or what is left of a write that was interrupted: whole sectors.
            if (SectorHasMore(window, length))
                throw Damaged("a record has no length");
            return false;
        }
        long bytes = size & 0x00FF_FFFF_FFFF_FFFF;
        int padding = size < 0 ? (int)(size >> 56) & 7 : 0;
        if (bytes + padding > length - _offset - FrameBytes)
        {
            EndTorn(isLast && IsInterrupted(window, length, bytes), $"a record of {bytes} bytes does not fit into the file");
            return false;
        }
        if (bytes + padding > Array.MaxLength)
            throw Damaged($"a record of {bytes} bytes is too large");
        ReadOnlySpan<byte> padded = window.Load(_offset + FrameBytes, (int)bytes + padding);
        if (TryParse(padded[..(int)bytes], out record) && IsProven(record, isFirst))
        {
            record.FrameBytes = FrameBytes + padded.Length;
            return true;
        }
        EndTorn(isLast && HasEmptySector(padded), "a record's checksum does not match");
        return false;
    }

    private void EndTorn(bool isTorn, string found)
    {
        if (!isTorn)
            throw Damaged(found);
        IsTorn = true;
    }

    private bool IsProven(in Fields record, bool isFirst)
    {
        if (record.Type != EtcdWalRecordType.Checksum)
        {
            _checksum = ~Crc32C.Update(~_checksum, record.Data);
            return record.Checksum == _checksum;
        }
        // The file before the first one may be gone.
        if (isFirst)
            _checksum = record.Checksum;
        return record.Checksum == _checksum;
    }

    /// <summary>
    /// The file ends within the record. A changed length looks like that as well, and etcd would cut off everything behind it; but then the
    /// record says another length inside.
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

    /// <summary>Part of a write that never reached the disk: sectors are written whole or not at all.</summary>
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

    private static bool TryParse(ReadOnlySpan<byte> bytes, out Fields record)
    {
        record = default;
        var reader = new FieldReader(bytes);
        while (!reader.AtEnd)
        {
            if (!reader.TryReadTag(out uint tag))
                return false;
            ulong number = 0;
            bool read = tag switch
            {
                Record.TypeFieldNumber << 3 or Record.CrcFieldNumber << 3 => reader.TryReadVarint(out number),
                DataTag => reader.TryReadBytes(out record.Data),
                _ => reader.TrySkip(tag),
            };
            if (!read)
                return false;
            if (tag == Record.TypeFieldNumber << 3)
                record.Type = (EtcdWalRecordType)number;
            else if (tag == Record.CrcFieldNumber << 3)
                record.Checksum = (uint)number;
        }
        return record.Type is >= EtcdWalRecordType.Metadata and <= EtcdWalRecordType.Snapshot;
    }

    private ref struct Fields
    {
        public EtcdWalRecordType Type;
        public uint Checksum;
        public ReadOnlySpan<byte> Data;
        public int FrameBytes;
    }
}
