using Raftpb = EtcdNet.Protocol.Raftpb;

namespace EtcdNet.Raft;

/// <summary>
/// The voters and learners of a Raft group. While <see cref="VotersOutgoing"/> is not empty, the configuration is joint
/// (Raft paper §6), and decisions need a majority of both voter sets.
/// </summary>
public sealed record ConfState
{
    /// <summary>Voters of the (incoming) configuration, ascending.</summary>
    public IReadOnlyList<ulong> Voters { get; init; } = [];

    /// <summary>Members that replicate the log but do not vote, in ascending order.</summary>
    public IReadOnlyList<ulong> Learners { get; init; } = [];

    /// <summary>Voters of the configuration being left, ascending; empty unless joint.</summary>
    public IReadOnlyList<ulong> VotersOutgoing { get; init; } = [];

    /// <summary>Members that become learners when the joint configuration is left.</summary>
    public IReadOnlyList<ulong> LearnersNext { get; init; } = [];

    /// <summary>True if the leader automatically proposes leaving the joint configuration.</summary>
    public bool AutoLeave { get; init; }

    /// <summary>Parses a raftpb.ConfState. Empty input yields the empty initial configuration.</summary>
    public static ConfState Parse(ReadOnlyMemory<byte> bytes) => From(Raftpb.ConfState.Parser.ParseFrom(bytes.Span));

    /// <summary>Copies a raftpb.ConfState.</summary>
    public static ConfState From(Raftpb.ConfState message) => new()
    {
        Voters = [.. message.Voters], Learners = [.. message.Learners], VotersOutgoing = [.. message.VotersOutgoing],
        LearnersNext = [.. message.LearnersNext], AutoLeave = message.AutoLeave,
    };

    /// <summary>Converts this configuration to a raftpb.ConfState.</summary>
    public Raftpb.ConfState ToProtobuf() => new()
    {
        Voters = { Voters }, Learners = { Learners }, VotersOutgoing = { VotersOutgoing },
        LearnersNext = { LearnersNext }, AutoLeave = AutoLeave,
    };

    /// <inheritdoc/>
    public bool Equals(ConfState? other) =>
        other is not null && AutoLeave == other.AutoLeave && Voters.SequenceEqual(other.Voters)
        && Learners.SequenceEqual(other.Learners) && VotersOutgoing.SequenceEqual(other.VotersOutgoing)
        && LearnersNext.SequenceEqual(other.LearnersNext);

    /// <inheritdoc/>
    public override int GetHashCode() => HashCode.Combine(Voters.Count, Learners.Count, VotersOutgoing.Count, AutoLeave);
}
