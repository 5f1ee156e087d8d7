using System.Buffers.Binary;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Raftpb;
using EtcdNet.Protocol.Walpb;
using EtcdNet.StateMachine;
using Google.Protobuf;

namespace EtcdNet.Testing.Etcd;

/// <summary>Builds an etcd WAL record by record, so that tests can construct any member history.</summary>
public sealed class EtcdLogScript
{
    private const int MetadataType = 1;
    private const int EntryType = 2;
    private const int StateType = 3;
    private const int ChecksumType = 4;
    private const int SnapshotType = 5;
    private const int Alignment = 8;

    private readonly ByteString _metadata;
    private readonly List<(string Name, MemoryStream Bytes)> _files = [];
    private uint _checksum;
    private ulong _last;
    private HardState? _state;

    /// <summary>Creates an empty log.</summary>
    public EtcdLogScript(ulong memberId, ulong clusterId)
    {
        _metadata = new Metadata { NodeID = memberId, ClusterID = clusterId }.ToByteString();
        Cut();
        Snapshot(0, 0);
    }

    /// <summary>The number of preallocated bytes after the records in the last file.</summary>
    public int Reserved { get; init; } = 8192;

    /// <summary>The WAL files by name.</summary>
    public IReadOnlyList<KeyValuePair<string, byte[]>> Files =>
        [.. _files.Select((file, i) => KeyValuePair.Create(file.Name, (byte[])[.. file.Bytes.ToArray(), .. new byte[i == _files.Count - 1 ? Reserved : 0]]))];

    /// <summary>The offset of the next record in the last file.</summary>
    public int Position => (int)_files[^1].Bytes.Length;

    /// <summary>Appends an entry. It supersedes any existing entries at the same or a higher index.</summary>
    public EtcdLogScript Entry(ulong index, ulong term, ReadOnlySpan<byte> data = default, EntryType type = Protocol.Raftpb.EntryType.EntryNormal)
    {
        Append(EntryType, new Entry { Type = type, Term = term, Index = index, Data = ByteString.CopyFrom(data) }.ToByteString());
        _last = index;
        return this;
    }

    /// <summary>Appends a hard state record: term, vote and commit index.</summary>
    public EtcdLogScript State(ulong term, ulong vote, ulong commit)
    {
        _state = new HardState { Term = term, Vote = vote, Commit = commit };
        Append(StateType, _state.ToByteString());
        return this;
    }

    /// <summary>
    /// Appends a snapshot record, for either a local snapshot or one from the leader that replaces the entries.
    /// </summary>
    public EtcdLogScript Snapshot(ulong index, ulong term)
    {
        Append(SnapshotType, new Protocol.Walpb.Snapshot { Index = index, Term = term }.ToByteString());
        _last = Math.Max(_last, index);
        return this;
    }

    /// <summary>Starts a new WAL file.</summary>
    public EtcdLogScript Cut(ulong? firstIndex = null)
    {
        ulong first = firstIndex ?? (_files.Count == 0 ? 0 : _last + 1);
        _files.Add(($"{_files.Count:x16}-{first:x16}.wal", new MemoryStream()));
        Append(ChecksumType, null);
        Append(MetadataType, _metadata);
        if (_state is { } state)
            Append(StateType, state.ToByteString());
        return this;
    }

    /// <summary>Writes the files to a directory.</summary>
    public void Store(SimDisk disk, string directory)
    {
        foreach ((string name, byte[] bytes) in Files)
            disk.Put($"{directory}/{name}", bytes);
    }

    /// <summary>Appends bytes without a frame.</summary>
    public void Raw(ReadOnlySpan<byte> bytes) => _files[^1].Bytes.Write(bytes);

    /// <summary>Appends a record of any type with a valid frame and checksum.</summary>
    public void Append(int type, ByteString? data)
    {
        var record = new Record { Type = type };
        if (data is not null)
        {
            _checksum = ~Crc32C.Update(~_checksum, data.Span);
            record.Data = data;
        }
        record.Crc = _checksum;
        byte[] bytes = record.ToByteArray();
        int padding = (Alignment - (bytes.Length % Alignment)) % Alignment;
        Span<byte> length = stackalloc byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(length, (uint)bytes.Length | (padding > 0 ? (0x80ul | (uint)padding) << 56 : 0));
        MemoryStream file = _files[^1].Bytes;
        file.Write(length);
        file.Write(bytes);
        file.Write(new byte[padding]);
    }
}
