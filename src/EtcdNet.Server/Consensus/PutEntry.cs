using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Wire;

namespace EtcdNet.Server.Consensus;

/// <summary>
/// Marshals the most common entry, a put without a user, into the same bytes as generated code. It has neither text nor unknown fields, so
/// every member reads in it the request that it was made from.
/// </summary>
internal static class PutEntry
{
    /// <summary>Whether a put has no unknown fields, and no value that is better left where it is (<see cref="ValueWithRoom"/>).</summary>
    public static bool Fits(PutRequest put) => put.CalculateSize() == SizeOf(put) && EntryEncoder.RoomOf(put) is null;

    /// <summary>The size of its entry.</summary>
    public static int SizeOf(PutRequest put, ulong id) =>
        FieldWriter.SizeOfMessage(InternalRaftRequest.PutFieldNumber, SizeOf(put)) + FieldWriter.SizeOfMessage(InternalRaftRequest.HeaderFieldNumber, SizeOfHeader(id));

    /// <summary>Writes the entry of a put that <see cref="Fits"/> into exactly as many bytes as it takes.</summary>
    public static void Write(PutRequest put, ulong id, Span<byte> entry)
    {
        var writer = new FieldWriter(entry);
        writer.BeginMessage(InternalRaftRequest.PutFieldNumber, SizeOf(put));
        writer.WriteBytes(PutRequest.KeyFieldNumber, put.Key.Span);
        writer.WriteBytes(PutRequest.ValueFieldNumber, put.Value.Span);
        writer.WriteNumber(PutRequest.LeaseFieldNumber, (ulong)put.Lease);
        writer.WriteNumber(PutRequest.PrevKvFieldNumber, Number(put.PrevKv));
        writer.WriteNumber(PutRequest.IgnoreValueFieldNumber, Number(put.IgnoreValue));
        writer.WriteNumber(PutRequest.IgnoreLeaseFieldNumber, Number(put.IgnoreLease));
        writer.BeginMessage(InternalRaftRequest.HeaderFieldNumber, SizeOfHeader(id));
        writer.WriteNumber(RequestHeader.IDFieldNumber, id);
        if (writer.Position != entry.Length)
            throw new InvalidOperationException($"a put of {entry.Length} bytes was marshalled into {writer.Position}");
    }

    private static int SizeOf(PutRequest put) =>
        FieldWriter.SizeOfBytes(PutRequest.KeyFieldNumber, put.Key.Length)
        + FieldWriter.SizeOfBytes(PutRequest.ValueFieldNumber, put.Value.Length)
        + FieldWriter.SizeOfNumber(PutRequest.LeaseFieldNumber, (ulong)put.Lease)
        + FieldWriter.SizeOfNumber(PutRequest.PrevKvFieldNumber, Number(put.PrevKv))
        + FieldWriter.SizeOfNumber(PutRequest.IgnoreValueFieldNumber, Number(put.IgnoreValue))
        + FieldWriter.SizeOfNumber(PutRequest.IgnoreLeaseFieldNumber, Number(put.IgnoreLease));

    private static int SizeOfHeader(ulong id) => FieldWriter.SizeOfNumber(RequestHeader.IDFieldNumber, id);

    private static ulong Number(bool flag) => flag ? 1UL : 0;
}
