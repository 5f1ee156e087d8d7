using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Wire;

namespace EtcdNet.Server.Consensus;

/// <summary>
/// Marshals the most common entry, a put without a user, into the same bytes as generated code. It has neither text nor unknown fields, so
/// every member reads in it the request that it was made from.
/// </summary>
internal static class PutEntry
{
    /// <summary>Whether a request is such a put and nothing more.</summary>
    /// <param name="request">What is proposed, with its header.</param>
    /// <param name="size">Its size as generated code has calculated it, which counts what is not known here.</param>
    public static bool Fits(InternalRaftRequest request, int size) => request is { Put: { } put, Header: { } header }
        && size == FieldWriter.SizeOfMessage(InternalRaftRequest.PutFieldNumber, SizeOf(put))
            + FieldWriter.SizeOfMessage(InternalRaftRequest.HeaderFieldNumber, SizeOf(header));

    /// <summary>Writes a request that <see cref="Fits"/> into exactly as many bytes as it takes.</summary>
    public static void Write(InternalRaftRequest request, Span<byte> entry)
    {
        PutRequest put = request.Put;
        var writer = new FieldWriter(entry);
        writer.BeginMessage(InternalRaftRequest.PutFieldNumber, SizeOf(put));
        writer.WriteBytes(PutRequest.KeyFieldNumber, put.Key.Span);
        writer.WriteBytes(PutRequest.ValueFieldNumber, put.Value.Span);
        writer.WriteNumber(PutRequest.LeaseFieldNumber, (ulong)put.Lease);
        writer.WriteNumber(PutRequest.PrevKvFieldNumber, Number(put.PrevKv));
        writer.WriteNumber(PutRequest.IgnoreValueFieldNumber, Number(put.IgnoreValue));
        writer.WriteNumber(PutRequest.IgnoreLeaseFieldNumber, Number(put.IgnoreLease));
        writer.BeginMessage(InternalRaftRequest.HeaderFieldNumber, SizeOf(request.Header));
        writer.WriteNumber(RequestHeader.IDFieldNumber, request.Header.ID);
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

    private static int SizeOf(RequestHeader header) => FieldWriter.SizeOfNumber(RequestHeader.IDFieldNumber, header.ID);

    private static ulong Number(bool flag) => flag ? 1UL : 0;
}
