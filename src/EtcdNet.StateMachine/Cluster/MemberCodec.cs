using EtcdNet.Protocol.Membershippb;

namespace EtcdNet.StateMachine.Cluster;

/// <summary>Converts members to and from the protobuf message that is stored in checkpoints and snapshots.</summary>
public static class MemberCodec
{
    /// <summary>Converts a member to its protobuf message.</summary>
    public static Protocol.Membershippb.Member Write(Member member)
    {
        var message = new Protocol.Membershippb.Member
        {
            ID = member.Id,
            RaftAttributes = new RaftAttributes { IsLearner = member.IsLearner },
            MemberAttributes = new Attributes { Name = member.Name },
        };
        message.RaftAttributes.PeerUrls.AddRange(member.PeerUrls);
        message.MemberAttributes.ClientUrls.AddRange(member.ClientUrls);
        return message;
    }

    /// <summary>Converts a protobuf message to a member.</summary>
    public static Member Read(Protocol.Membershippb.Member message) => new()
    {
        Id = message.ID,
        PeerUrls = [.. message.RaftAttributes.PeerUrls],
        IsLearner = message.RaftAttributes.IsLearner,
        Name = message.MemberAttributes.Name,
        ClientUrls = [.. message.MemberAttributes.ClientUrls],
    };
}
