using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Protocol.Wire;
using Google.Protobuf;

namespace EtcdNet.StateMachine.Mvcc;

/// <summary>Provides the liveness check for the backend's garbage collection.</summary>
public sealed partial class MvccStore
{
    /// <summary>
    /// Returns true if the index refers to a record, so that the backend must keep it. Call it on the applier thread,
    /// between batches of entries and while the compactor is not running. A running compactor has removed records from
    /// the index that a checkpoint still counts as live.
    /// </summary>
    public bool IsReferenced(Revision revision, ReadOnlySpan<byte> keyValue)
    {
        Invariant.Check(!IsPruning);
        return Contains(KeyOf(keyValue), revision);
    }

    /// <summary>Returns the key of a record. <see cref="KeyValueCodec"/> always writes it as the first field.</summary>
    private static ReadOnlySpan<byte> KeyOf(ReadOnlySpan<byte> keyValue)
    {
        var reader = new FieldReader(keyValue);
        Invariant.Check(reader.TryReadTag(out uint tag) && tag == WireFormat.MakeTag(KeyValue.KeyFieldNumber, WireFormat.WireType.LengthDelimited));
        Invariant.Check(reader.TryReadBytes(out ReadOnlySpan<byte> key));
        return key;
    }
}
