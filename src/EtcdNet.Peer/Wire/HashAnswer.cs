using System.Text.Json.Serialization;
using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Protocol.Etcdserverpb;

namespace EtcdNet.Peer.Wire;

/// <summary>The request of <c>/members/hashkv</c>, and the header of its response.</summary>
/// <param name="Revision">In a request, null or 0 means the current revision.</param>
internal sealed record HashQuestion(long? Revision = null);

/// <summary>The response of <c>/members/hashkv</c>. As in etcd, zero values are omitted.</summary>
internal sealed record HashAnswer(
    HashQuestion? Header = null, uint? Hash = null,
    [property: JsonPropertyName("compact_revision")] long? CompactRevision = null,
    [property: JsonPropertyName("hash_revision")] long? HashRevision = null)
{
    public static HashAnswer Of(HashKVResponse answer) => new(
        new(NonZero(answer.Header.Revision)), (uint?)NonZero(answer.Hash), NonZero(answer.CompactRevision),
        NonZero(answer.HashRevision));

    /// <summary>Returns null without a header, or for another revision, which etcd 3.6 and later report.</summary>
    public MemberHash? For(long asked) => Header is null || (asked != 0 && (HashRevision ?? asked) != asked)
        ? null
        : new MemberHash(Hash ?? 0, CompactRevision ?? 0, Header.Revision ?? 0);

    private static long? NonZero(long value) => value == 0 ? null : value;
}
