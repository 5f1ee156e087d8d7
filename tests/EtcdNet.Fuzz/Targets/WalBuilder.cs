using System.Buffers.Binary;
using EtcdNet.Storage.WriteAhead;
using EtcdNet.Testing;

namespace EtcdNet.Fuzz.Targets;

/// <summary>
/// Builds the files of a write-ahead log with valid checksums. The first byte of each part is a
/// <see cref="WalRecordType"/> or one of the commands below, and the rest is its payload.
/// </summary>
internal sealed class WalBuilder
{
    public const string Directory = "/wal";

    /// <summary>Starts a segment. The payload is XORed into the fields of a correct header.</summary>
    public const byte NewSegment = 0;

    /// <summary>Appends the payload without a frame.</summary>
    public const byte RawBytes = 7;

    /// <summary>Writes the synced mark. The payload is XORed into the fields of a correct mark.</summary>
    public const byte SyncedMark = 8;

    /// <summary>A flag on a record type: the frame states that all earlier bytes were synced.</summary>
    public const byte AfterSync = 0x10;

    private const int FreeBytes = 256;

    private readonly SimDisk _disk = new();
    private readonly List<byte> _bytes = [];
    private WalSegmentHeader? _header;
    private (uint End, uint Crc) _last;
    private uint _synced;

    public static SimDisk Build(IEnumerable<byte[]> parts)
    {
        var builder = new WalBuilder();
        builder._disk.CreateDirectory(Directory);
        foreach (byte[] part in parts.Where(static part => part.Length > 0))
            builder.Add(part[0], part[1..]);
        builder.StoreSegment();
        return builder._disk;
    }

    private void Add(byte command, byte[] payload)
    {
        if (command == NewSegment || _header is not { } header)
        {
            StartSegment(Fields(payload));
        }
        else if (command == RawBytes)
        {
            _bytes.AddRange(payload);
        }
        else if (command == SyncedMark)
        {
            ulong[] mask = Fields(payload);
            using var mark = WalSyncedMark.Open(_disk, Directory);
            mark.Note(new(header.Sequence ^ mask[1], _last.End ^ (long)mask[0], header.Seed ^ (uint)mask[2]));
        }
        else
        {
            if ((command & AfterSync) != 0)
                _synced = (uint)_bytes.Count;
            AddFrame((WalRecordType)(command & ~AfterSync), payload, header.Seed);
        }
    }

    private void AddFrame(WalRecordType type, byte[] payload, uint seed)
    {
        byte[] frame = new byte[WalFrame.SizeOf(payload.Length)];
        payload.CopyTo(frame, WalFrame.HeaderBytes);
        uint crc = WalFrame.Finish(frame, payload.Length, type, _synced, _last.Crc, seed);
        _bytes.AddRange(frame);
        if (type != WalRecordType.Seal)
            _last = ((uint)_bytes.Count, crc);
    }

    private void StartSegment(ulong[] mask)
    {
        StoreSegment();
        _header = new WalSegmentHeader(
            Sequence: (_header?.Sequence + 1 ?? 0) ^ mask[1], FirstIndex: mask[0], Seed: 1,
            PreambleEnd: WalSegmentHeader.Bytes ^ (uint)mask[2], PreviousEnd: _last.End ^ (uint)mask[3],
            PreviousCrc: _last.Crc ^ (uint)mask[4], FileBytes: (uint)mask[5]);
        byte[] header = new byte[WalSegmentHeader.Bytes];
        _header.Value.Write(header);
        _bytes.Clear();
        _bytes.AddRange(header);
        (_last, _synced) = ((WalSegmentHeader.Bytes, 0), 0);
    }

    private void StoreSegment()
    {
        if (_header is { } header)
            _disk.Put($"{Directory}/{header.FileName}", [.. _bytes, .. new byte[FreeBytes]]);
    }

    /// <summary>Reads six numbers from a payload that is padded with zeros as needed.</summary>
    private static ulong[] Fields(byte[] payload)
    {
        Array.Resize(ref payload, 6 * sizeof(ulong));
        return [.. payload.Chunk(sizeof(ulong)).Select(static field => BinaryPrimitives.ReadUInt64LittleEndian(field))];
    }
}
