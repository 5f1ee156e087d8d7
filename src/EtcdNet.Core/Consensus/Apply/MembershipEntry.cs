using EtcdNet.Raft;
using EtcdNet.Raft.Membership;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;
using ConfChange = EtcdNet.Protocol.Raftpb.ConfChange;
using ConfChangeSingle = EtcdNet.Protocol.Raftpb.ConfChangeSingle;
using ConfChangeType = EtcdNet.Protocol.Raftpb.ConfChangeType;
using ConfChangeV2 = EtcdNet.Protocol.Raftpb.ConfChangeV2;

namespace EtcdNet.Core.Consensus.Apply;

/// <summary>
/// A configuration change entry, validated against the current membership. A rejected change is still passed to Raft as
/// a no-op with node ID 0, so that every member counts the same changes.
/// </summary>
internal sealed class MembershipEntry
{
    private readonly Entry _entry;
    private readonly IReadOnlyList<ConfChange> _several = [];

    private MembershipEntry(in Entry entry, ConfChange change, MembershipStore members, ConfState configuration)
    {
        (_entry, Single, Refusal) = (entry, change, members.Validate(change));
        ulong subject = Refusal is null ? change.NodeId : 0;
        ForRaft = new ConfChangeV2 { Changes = { new ConfChangeSingle(change.Type, subject) } };
        After = ConfStateChange.After(configuration, ForRaft);
    }

    private MembershipEntry(in Entry entry, ConfChangeV2 change, MembershipStore members, ConfState configuration)
    {
        (_entry, _several) = (entry, ConfChangeSplitter.Of(change));
        Refusal = members.Validate(_several);
        ForRaft = Refusal is null ? change : new ConfChange { Type = ConfChangeType.ConfChangeUpdateNode }.AsV2();
        After = ConfStateChange.After(configuration, ForRaft);
    }

    /// <summary>The reason why the change is rejected, or null if it is valid.</summary>
    public EtcdError? Refusal { get; }

    /// <summary>The configuration after the change.</summary>
    public ConfState After { get; }

    /// <summary>The change to pass to Raft.</summary>
    public ConfChangeV2 ForRaft { get; }

    /// <summary>The single-member change, or null for a multi-member change.</summary>
    public ConfChange? Single { get; }

    /// <summary>Parses and validates an entry whose type is not <see cref="EntryType.Normal"/>.</summary>
    /// <param name="entry">
    /// A single-member change, or a change that enters or leaves a joint configuration (Raft paper §6). etcd never
    /// proposes the latter.
    /// </param>
    /// <param name="members">The membership before the change.</param>
    /// <param name="configuration">The configuration before the change.</param>
    public static MembershipEntry Read(in Entry entry, MembershipStore members, ConfState configuration) => entry.Type == EntryType.ConfChangeV2
        ? new MembershipEntry(entry, entry.ReadChange()!, members, configuration)
        : new MembershipEntry(entry, entry.ReadSingleChange(), members, configuration);

    /// <summary>Applies the change to the state machine.</summary>
    public void Apply(StateMachine.StateMachine machine)
    {
        byte[] after = After.ToProtobuf().ToByteArray();
        if (Single is { } change)
            machine.ApplyConfChange(_entry.Index, _entry.Term, change, after);
        else
            machine.ApplyConfChange(_entry.Index, _entry.Term, _several, after);
    }
}
