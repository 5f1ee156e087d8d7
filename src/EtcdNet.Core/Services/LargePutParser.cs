using System.Buffers;
using EtcdNet.Core.Consensus.Entries;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Wire;
using Google.Protobuf;

namespace EtcdNet.Core.Services;

/// <summary>
/// Parses a put request with a large value, copying the value only once, into the buffer of its future log entry.
/// Unusual input is left to the generated parser, which produces the right error messages. That includes duplicate
/// fields: each would need its own buffer, and a 2 MB message can hold half a million empty fields.
/// </summary>
public static class LargePutParser
{
    // Messages below this size go to the generated protobuf parser: the two extra arrays that it allocates cost less
    // than running this rarely used parser.
    private const int BytesMin = 32 << 10;

    // The largest protobuf tag (field number and wire type) of a field number below 16.
    private const ulong FieldsMax = 127;

    /// <summary>Parses a serialized PutRequest. Returns null if the generated parser should be used instead.</summary>
    public static PutRequest? TryRead(in ReadOnlySequence<byte> message)
    {
        if (message.Length < BytesMin)
            return null;
        var reader = new SequenceReader<byte>(message);
        var request = new PutRequest();
        int seen = 0;
        while (!reader.End)
        {
            if (!TryReadField(ref reader, request, ref seen))
                return null;
        }
        return request;
    }

    private static bool TryReadField(ref SequenceReader<byte> reader, PutRequest request, ref int seen)
    {
        if (!TryVarint(ref reader, out ulong tag) || !TryVarint(ref reader, out ulong number) || tag > FieldsMax)
            return false;
        int field = 1 << (int)(tag >> 3);
        if ((seen & field) != 0)
            return false;
        seen |= field;
        switch (tag)
        {
            case (PutRequest.KeyFieldNumber << 3) | 2 when TryTake(ref reader, number, out ReadOnlySequence<byte> key):
                // Copy the key separately: it is small, and the index keeps it longer than the value.
                request.Key = UnsafeByteOperations.UnsafeWrap(key.ToArray());
                return true;
            case (PutRequest.ValueFieldNumber << 3) | 2 when number < BytesMin && TryTake(ref reader, number, out ReadOnlySequence<byte> value):
                request.Value = UnsafeByteOperations.UnsafeWrap(value.ToArray());
                return true;
            case (PutRequest.ValueFieldNumber << 3) | 2 when TryTake(ref reader, number, out ReadOnlySequence<byte> large):
                int before = EntryEncoder.HeadroomBytes + request.Key.Length;
                request.Value = UnsafeByteOperations.UnsafeWrap(new PaddedValueBuffer(before, large, EntryEncoder.TailroomBytes).Memory);
                return true;
            case PutRequest.LeaseFieldNumber << 3:
                request.Lease = (long)number;
                return true;
            case PutRequest.PrevKvFieldNumber << 3:
                request.PrevKv = number != 0;
                return true;
            case PutRequest.IgnoreValueFieldNumber << 3:
                request.IgnoreValue = number != 0;
                return true;
            case PutRequest.IgnoreLeaseFieldNumber << 3:
                request.IgnoreLease = number != 0;
                return true;
            default:
                return false;
        }
    }

    private static bool TryTake(ref SequenceReader<byte> reader, ulong length, out ReadOnlySequence<byte> bytes)
    {
        bytes = default;
        return length <= int.MaxValue && reader.TryReadExact((int)length, out bytes);
    }

    private static bool TryVarint(ref SequenceReader<byte> reader, out ulong value)
    {
        Span<byte> copy = stackalloc byte[(int)Math.Min(FieldReader.VarintBytesMax, reader.Remaining)];
        reader.TryCopyTo(copy);
        var number = new FieldReader(copy);
        bool read = number.TryReadVarint(out value);
        reader.Advance(number.Position);
        return read;
    }
}
