using EtcdNet.Raft;
using Google.Protobuf;

namespace EtcdNet.Core.Consensus.Entries;

/// <summary>Converts a Raft configuration to and from its wire format (raftpb.ConfState).</summary>
internal static class ConfStateCodec
{
    public static byte[] Encode(ConfState state)
    {
        var message = new Protocol.Raftpb.ConfState { AutoLeave = state.AutoLeave };
        message.Voters.AddRange(state.Voters);
        message.Learners.AddRange(state.Learners);
        message.VotersOutgoing.AddRange(state.VotersOutgoing);
        message.LearnersNext.AddRange(state.LearnersNext);
        return message.ToByteArray();
    }

    /// <summary>Decodes a configuration. Empty input yields the empty initial configuration.</summary>
    public static ConfState Decode(ReadOnlyMemory<byte> bytes)
    {
        Protocol.Raftpb.ConfState message = Protocol.Raftpb.ConfState.Parser.ParseFrom(bytes.Span);
        return new ConfState
        {
            Voters = [.. message.Voters],
            Learners = [.. message.Learners],
            VotersOutgoing = [.. message.VotersOutgoing],
            LearnersNext = [.. message.LearnersNext],
            AutoLeave = message.AutoLeave,
        };
    }
}
