using System.Buffers;
using System.Buffers.Binary;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Walpb;
using EtcdNet.Raft;
using EtcdNet.StateMachine;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.WriteAhead;
using Google.Protobuf;
using Snapshot = EtcdNet.Protocol.Walpb.Snapshot;

namespace EtcdNet.Storage.Etcd;

/// <summary>
/// Writes a WAL in etcd's format as a single file of any size: the metadata, the snapshot, the entries after it and the
/// hard state. etcd starts a new file if this one exceeds its usual size.
/// </summary>
public sealed class EtcdWalWriter : IDisposable
{
    /// <summary>The name of the file: sequence number 0 and first index 0.</summary>
    public const string FileName = "0000000000000000-0000000000000000.wal";

    private const int BytesPerWrite = 1 << 20;
    private const int Alignment = 8;

    private readonly IDiskFile _file;
    private readonly ArrayBufferWriter<byte> _pending = new();
    private long _written;
    private uint _checksum;

    private EtcdWalWriter(IDiskFile file) => _file = file;

    /// <summary>Writes and syncs the WAL file. The caller must sync the directory.</summary>
    /// <param name="disk">The file system.</param>
    /// <param name="directory">An empty directory.</param>
    /// <param name="metadata">The member and cluster IDs.</param>
    /// <param name="snapshot">The snapshot after which the WAL starts.</param>
    /// <param name="configuration">The Raft configuration at the snapshot.</param>
    /// <param name="state">The hard state. Its commit index must not be below the snapshot or the database.</param>
    /// <param name="entries">The entries after the snapshot.</param>
    public static void Write(
        IDisk disk, string directory, WalMetadata metadata, WalSnapshotMark snapshot, Protocol.Raftpb.ConfState configuration, HardState state, IEnumerable<Entry> entries)
    {
        using var writer = new EtcdWalWriter(disk.Open(Path.Combine(directory, FileName), DiskOpenMode.Create));
        writer.Append(EtcdWalRecordType.Checksum, ByteString.Empty);
        writer.Append(EtcdWalRecordType.Metadata, new Metadata { NodeID = metadata.MemberId, ClusterID = metadata.ClusterId }.ToByteString());
        // Every etcd WAL starts with an empty snapshot record.
        writer.Append(EtcdWalRecordType.Snapshot, new Snapshot { Index = 0, Term = 0 }.ToByteString());
        writer.Append(EtcdWalRecordType.Snapshot, new Snapshot { Index = snapshot.Index, Term = snapshot.Term, ConfState = configuration }.ToByteString());
        foreach (Entry entry in entries)
            writer.Append(EtcdWalRecordType.Entry, Message(entry).ToByteString());
        writer.Append(EtcdWalRecordType.State, new Protocol.Raftpb.HardState { Term = state.Term, Vote = state.Vote, Commit = state.Commit }.ToByteString());
        writer.Flush();
        writer._file.Sync();
    }

    /// <inheritdoc/>
    public void Dispose() => _file.Dispose();

    private static Protocol.Raftpb.Entry Message(in Entry entry) => new()
    {
        Type = (Protocol.Raftpb.EntryType)entry.Type,
        Term = entry.Term,
        Index = entry.Index,
        Data = UnsafeByteOperations.UnsafeWrap(entry.Data),
    };

    private void Append(EtcdWalRecordType type, ByteString data)
    {
        var record = new Record { Type = (long)type };
        if (type != EtcdWalRecordType.Checksum)
        {
            _checksum = ~Crc32C.Update(~_checksum, data.Span);
            record.Data = data;
        }
        record.Crc = _checksum;
        int length = record.CalculateSize();
        int padding = (Alignment - (length % Alignment)) % Alignment;
        Span<byte> frame = _pending.GetSpan(sizeof(long) + length + padding)[..(sizeof(long) + length + padding)];
        ulong mark = padding > 0 ? (0x80ul | (uint)padding) << 56 : 0;
        BinaryPrimitives.WriteUInt64LittleEndian(frame, (uint)length | mark);
        record.WriteTo(frame.Slice(sizeof(long), length));
        frame[^padding..].Clear();
        _pending.Advance(frame.Length);
        if (_pending.WrittenCount >= BytesPerWrite)
            Flush();
    }

    private void Flush()
    {
        _file.Write(_written, _pending.WrittenSpan);
        _written += _pending.WrittenCount;
        _pending.ResetWrittenCount();
    }
}
