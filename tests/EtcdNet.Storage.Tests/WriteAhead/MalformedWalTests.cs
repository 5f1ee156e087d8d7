using EtcdNet.Storage.WriteAhead;
using EtcdNet.Testing;

namespace EtcdNet.Storage.Tests.WriteAhead;

/// <summary>A log with valid checksums but invalid contents is reported as damaged, with file and offset.</summary>
public sealed class MalformedWalTests
{
    [Theory]
    [InlineData(WalRecordType.Metadata, "07", "has 1 bytes, but needs 16")]
    [InlineData(WalRecordType.HardState, "01000000000000000100000000000000", "has 16 bytes, but needs 24")]
    [InlineData(WalRecordType.Snapshot, "", "has 0 bytes, but needs 16")]
    [InlineData(WalRecordType.Snapshot, "FFFFFFFFFFFFFFFF0100000000000000", "out of range")]
    [InlineData(WalRecordType.Entry, "01000000000000000100000000000000", "has 16 bytes, but needs 17")]
    [InlineData(WalRecordType.Entry, "0100000000000000010000000000000003", "entry 1 has the unknown type 3")]
    public void An_invalid_record_is_rejected(WalRecordType type, string payload, string expected) =>
        AssertDamaged(expected, sequence: 0, firstIndex: 1, type, Convert.FromHexString(payload));

    [Theory]
    [InlineData(0, 0)]
    [InlineData(0, ulong.MaxValue)]
    [InlineData(ulong.MaxValue, 1)]
    public void A_segment_whose_position_would_overflow_is_rejected(ulong sequence, ulong firstIndex) =>
        AssertDamaged("out of range", sequence, firstIndex, WalRecordType.Metadata, new byte[WalRecord.MetadataBytes]);

    private static void AssertDamaged(
        string expected, ulong sequence, ulong firstIndex, WalRecordType type, byte[] payload)
    {
        var header = new WalSegmentHeader(sequence, firstIndex, Seed: 1, WalSegmentHeader.Bytes, 0, 0, 0);
        byte[] file = new byte[WalSegmentHeader.Bytes + WalFrame.SizeOf(payload.Length)];
        header.Write(file);
        Span<byte> frame = file.AsSpan(WalSegmentHeader.Bytes);
        payload.CopyTo(frame[WalFrame.HeaderBytes..]);
        WalFrame.Finish(frame, payload.Length, type, syncedBefore: 0, previousCrc: 0, header.Seed);
        var disk = new SimDisk();
        disk.Put($"/wal/{header.FileName}", file);

        var error = Assert.Throws<WalCorruptedException>(() => Wal.Read(disk, "/wal"));

        Assert.Contains(expected, error.Message, StringComparison.Ordinal);
        Assert.Equal($"/wal/{header.FileName}", error.File);
    }
}
