using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Wire;

namespace EtcdNet.Core.Consensus.Entries;

/// <summary>
/// Detects v2 API requests (etcdserverpb.Request) in the log. etcd up to 3.5 uses them for member names, client URLs
/// and the cluster version, and writes them directly into the entry instead of the v2 field of an InternalRaftRequest.
/// </summary>
internal static class V2Entry
{
    private const byte IdTag = Request.IDFieldNumber << 3;
    private const byte MethodTag = (Request.MethodFieldNumber << 3) | 2;

    /// <summary>
    /// Returns whether an entry is a v2 request that is not wrapped in an InternalRaftRequest. It checks for a method
    /// name, such as PUT, in field 2, where an InternalRaftRequest has a message. Trying to parse the entry would not
    /// distinguish the two, because some method names are also valid messages with unknown fields.
    /// </summary>
    public static bool IsV2(ReadOnlySpan<byte> entry)
    {
        var reader = new FieldReader(entry);
        if (entry is [IdTag, ..] && !(reader.TryReadTag(out _) && reader.TryReadVarint(out _)))
            return false;
        return entry[reader.Position..] is [MethodTag, var length, .. var rest] && IsMethod(rest, length);
    }

    private static bool IsMethod(ReadOnlySpan<byte> rest, int length) =>
        length <= rest.Length && (rest[..length].SequenceEqual("PUT"u8) || rest[..length].SequenceEqual("POST"u8)
            || rest[..length].SequenceEqual("DELETE"u8) || rest[..length].SequenceEqual("QGET"u8) || rest[..length].SequenceEqual("SYNC"u8));
}
