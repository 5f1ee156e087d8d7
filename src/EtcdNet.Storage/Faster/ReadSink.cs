using System.Buffers;
using EtcdNet.Memory;
using EtcdNet.StateMachine;
using EtcdNet.Storage.Records;

namespace EtcdNet.Storage.Faster;

/// <summary>Receives the result of a read. Each reader session reuses one instance.</summary>
internal sealed class ReadSink
{
    private const int BytesMin = 512;
    private const int KeptBytesMax = 64 << 10;

    private byte[] _buffer = new byte[BytesMin];
    private int _length;

    internal bool Found { get; set; }

    /// <summary>Whether the record that was found (or the part, if the record is split) has a valid checksum.</summary>
    internal bool IsValid { get; private set; }

    /// <summary>
    /// The buffer that receives the payload if its checksum is valid. If this is null, the payload stays in
    /// <see cref="Bytes"/>.
    /// </summary>
    internal IBufferWriter<byte>? Target { get; set; }

    /// <summary>
    /// An optional visitor that receives valid single-part records without buffering. <see cref="Found"/> then
    /// indicates whether the visitor accepted the record.
    /// </summary>
    internal IRecordVisitor? RecordCopier { get; set; }

    /// <summary>The stored bytes that were found, or only their header if the payload went to a target.</summary>
    internal ReadOnlySpan<byte> Bytes => _buffer.AsSpan(0, _length);

    internal void Take(in RevisionKey key, ReadOnlySpan<byte> stored)
    {
        if (Found && Target is not null)
            throw new InvalidOperationException($"part {key.Part} of revision {key.Revision} was found twice");
        IsValid = RecordCodec.IsValid(stored, key.Revision, key.Part);
        if (RecordCopier is not null)
        {
            Found = Found ? throw new InvalidOperationException($"revision {key.Revision} was found twice")
                : IsValid && RecordCodec.Parts(stored) == 1 && RecordCopier.Take(RecordCodec.Tombstone(stored), stored[RecordCodec.HeaderBytes..]);
            return;
        }
        if (Target is null || !IsValid)
        {
            Keep(stored);
            return;
        }

        Keep(stored[..RecordCodec.HeaderBytes]);
        ReadOnlySpan<byte> bytes = stored[RecordCodec.HeaderBytes..];
        // For the first part of a split record, request space for all parts, so that the target grows only once.
        int room = key.Part == 0 && RecordCodec.Parts(stored) > 1 ? RecordCodec.Parts(stored) * RecordCodec.PartBytesMax : bytes.Length;
        bytes.CopyTo(Target.GetSpan(room));
        Target.Advance(bytes.Length);
    }

    private void Keep(ReadOnlySpan<byte> stored)
    {
        // Each reader has a sink, so it does not keep a large buffer for small records.
        if (_buffer.Length < stored.Length || _buffer.Length > Math.Max(KeptBytesMax, 2 * stored.Length))
        {
            byte[] fitting = BoundedArrayPool.Instance.Rent(Math.Max(stored.Length, BytesMin));
            BoundedArrayPool.Instance.Return(_buffer);
            _buffer = fitting;
        }
        stored.CopyTo(_buffer);
        _length = stored.Length;
        Found = true;
    }
}
