using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Wire;

namespace EtcdNet.Server.Services;

/// <summary>Marshals the usual answer to a put, which is a header alone. Generated code would calculate the size of the header twice before it writes it.</summary>
public static class PutAnswer
{
    /// <summary>Tag and length of the header, and its four numbers with their tags.</summary>
    public const int BytesMax = 2 + (4 * 11);

    /// <summary>Gives the size of the message; null when it has more in it, or there may be too little room.</summary>
    /// <param name="answer">Made by this member, and so without unknown fields.</param>
    /// <param name="room">Gets the message.</param>
    public static int? TryWrite(PutResponse answer, Span<byte> room)
    {
        if (answer is not { Header: { } header, PrevKv: null } || room.Length < BytesMax)
            return null;
        var fields = new FieldWriter(room[2..]);
        fields.WriteNumber(ResponseHeader.ClusterIdFieldNumber, header.ClusterId);
        fields.WriteNumber(ResponseHeader.MemberIdFieldNumber, header.MemberId);
        fields.WriteNumber(ResponseHeader.RevisionFieldNumber, (ulong)header.Revision);
        fields.WriteNumber(ResponseHeader.RaftTermFieldNumber, header.RaftTerm);
        new FieldWriter(room[..2]).BeginMessage(PutResponse.HeaderFieldNumber, fields.Position);
        return 2 + fields.Position;
    }
}
