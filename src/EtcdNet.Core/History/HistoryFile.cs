using System.Buffers.Binary;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.StateMachine;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.WriteAhead;
using Google.Protobuf;
using Serilog;

namespace EtcdNet.Core.History;

/// <summary>
/// The file <c>member/store/history</c>: a <see cref="HistoryRecord"/> and its CRC-32C. It is in the store's directory
/// because EtcdNet 0.1.0 ignores unknown files only there.
/// </summary>
/// <param name="dataDirectory">The value of --data-dir.</param>
/// <param name="log">The process log.</param>
internal sealed class HistoryFile(string dataDirectory, ILogger log)
{
    private const int BytesMax = 1 << 20;

    private readonly string _path = Path.Combine(dataDirectory, "member", "store", "history");
    private readonly ILogger _log = log.ForContext<HistoryFile>();
    private bool _hasWarned;

    /// <summary>Returns the member's record, or null if the file is missing, damaged or from another member.</summary>
    public HistoryRecord? Read(WalMetadata self)
    {
        try
        {
            FileDisk disk = FileDisk.Create();
            if (!disk.FileExists(_path))
                return null;
            byte[] bytes = disk.ReadAll(_path, BytesMax);
            int length = bytes.Length - sizeof(uint);
            if (length < 0 || Crc32C.Compute(bytes.AsSpan(0, length))
                != BinaryPrimitives.ReadUInt32LittleEndian(bytes.AsSpan(length)))
                throw new InvalidDataException("the checksum does not match");
            HistoryRecord record = HistoryRecord.Parser.ParseFrom(bytes, 0, length);
            return record.MemberId == self.MemberId && record.ClusterId == self.ClusterId ? record : null;
        }
        catch (Exception error) when (error is IOException or InvalidDataException or UnauthorizedAccessException)
        {
            _log.ForContext("path", _path).ForContext("error", error.Message)
                .Warning("cannot read the history file; the member asks its peers for the history ID");
            return null;
        }
    }

    /// <summary>Durably replaces the record.</summary>
    /// <exception cref="IOException">The disk failed.</exception>
    public void Write(HistoryRecord record)
    {
        byte[] bytes = new byte[record.CalculateSize() + sizeof(uint)];
        Span<byte> payload = bytes.AsSpan(..^sizeof(uint));
        record.WriteTo(payload);
        BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(payload.Length), Crc32C.Compute(payload));
        // Use a disk of its own, because a failure makes a disk reject all later writes.
        FileDisk.Create().Replace(_path, bytes);
    }

    /// <summary>Works like <see cref="Write"/>, but logs the first failure and returns false.</summary>
    public bool TryWrite(HistoryRecord record)
    {
        try
        {
            Write(record);
            _hasWarned = false;
            return true;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            if (!_hasWarned)
            {
                _log.ForContext("path", _path).ForContext("error", error.Message)
                    .Warning("cannot write the history file; retrying until the disk accepts it");
            }
            _hasWarned = true;
            return false;
        }
    }
}
