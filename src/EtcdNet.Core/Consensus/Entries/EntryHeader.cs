using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Wire;

namespace EtcdNet.Core.Consensus.Entries;

/// <summary>Finds the request id of an entry without parsing the request.</summary>
internal static class EntryHeader
{
    private const uint HeaderTag = (InternalRaftRequest.HeaderFieldNumber << 3) | 2;
    private const uint IdTag = RequestHeader.IDFieldNumber << 3;

    /// <summary>Returns the ID in the header of an InternalRaftRequest, or 0 if there is none.</summary>
    /// <exception cref="InvalidDataException">The entry is not a valid protobuf message.</exception>
    public static ulong RequestId(ReadOnlySpan<byte> entry)
    {
        var request = new FieldReader(entry);
        if (!TryFind(ref request, HeaderTag))
            return 0;
        if (!request.TryReadBytes(out ReadOnlySpan<byte> bytes))
            throw Malformed();
        var header = new FieldReader(bytes);
        if (!TryFind(ref header, IdTag))
            return 0;
        return header.TryReadVarint(out ulong id) ? id : throw Malformed();
    }

    /// <summary>Advances to the value of a field. Returns false if the field is absent.</summary>
    private static bool TryFind(ref FieldReader message, uint wanted)
    {
        while (!message.AtEnd)
        {
            if (!message.TryReadTag(out uint tag))
                throw Malformed();
            if (tag == wanted)
                return true;
            if (!message.TrySkip(tag))
                throw Malformed();
        }
        return false;
    }

    private static InvalidDataException Malformed() => new("malformed log entry: not a request");
}
