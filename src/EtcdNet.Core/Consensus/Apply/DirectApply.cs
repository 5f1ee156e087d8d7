using EtcdNet.Core.Consensus.Entries;
using EtcdNet.Raft;

namespace EtcdNet.Core.Consensus.Apply;

/// <summary>Applies entries without Raft or clients, for startup and for offline commands.</summary>
internal static class DirectApply
{
    /// <summary>Applies the next committed entry. Call it on a <see cref="LargeStackThread"/>.</summary>
    public static void To(StateMachine.StateMachine machine, in Entry entry)
    {
        if (entry.Type != EntryType.Normal)
            MembershipEntry.Read(entry, machine.Members, ConfState.Parse(machine.ConfState)).Apply(machine);
        else if (entry.Data.IsEmpty)
            machine.ApplyEmpty(entry.Index, entry.Term);
        else
            machine.Apply(entry.Index, entry.Term, EntryReader.Read(entry.Data.Span), isAwaited: false);
    }
}
