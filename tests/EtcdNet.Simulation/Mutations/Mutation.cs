using EtcdNet.Raft;

namespace EtcdNet.Simulation.Mutations;

/// <summary>
/// A deliberate bug. Mutations use existing seams (log writer and network messages, Raft state between iterations,
/// client reads), so production code needs no hooks. The base class injects no bug.
/// </summary>
internal class Mutation
{
    /// <summary>The name on the command line; empty for the base class.</summary>
    public virtual string Name => "";

    /// <summary>A short description of the bug.</summary>
    public virtual string What => "";

    /// <summary>No bug.</summary>
    public static Mutation None { get; } = new();

    /// <summary>WAL syncs do nothing.</summary>
    public virtual bool ForgetsToSync => false;

    /// <summary>Startup trusts data that a failed sync left in the page cache.</summary>
    public virtual bool TrustsFailedSync => false;

    /// <summary>A leader's snapshot is recorded in the log before its state is durable.</summary>
    public virtual bool ForgetsReceivedState => false;

    /// <summary>The running store counts as closed as soon as a snapshot's checkpoint is written.</summary>
    public virtual bool RetiresRunningStore => false;

    /// <summary>A checkpoint of a replaced store is stored as if it were the newest.</summary>
    public virtual bool EvictsByArrival => false;

    /// <summary>Watchers are not notified when a snapshot replaces the state.</summary>
    public virtual bool ForgetsWatchersOfSnapshot => false;

    /// <summary>A forwarded proposal may arrive twice.</summary>
    public virtual bool DoublesProposals => false;

    /// <summary>Writes are acknowledged as soon as the leader appends them.</summary>
    public virtual bool AnswersBeforeCommit => false;

    /// <summary>A change of access is applied before its commit index is durable.</summary>
    public virtual bool AppliesAccessAtOnce => false;

    /// <summary>Whether a member serves a read without a confirmation by a quorum.</summary>
    public virtual bool ReadsWithoutRound(SimMember member) => false;

    /// <summary>Intercepts a message to the log writer.</summary>
    public virtual Message OnAppend(SimMember member, Message message) => message;

    /// <summary>Called before entries are passed to the applier.</summary>
    public virtual void OnApply(SimMember member, IReadOnlyList<Entry> entries)
    {
    }

    /// <summary>Intercepts the index that a confirmed read waits for.</summary>
    public virtual ulong OnReadConfirmed(ulong index) => index;

    /// <summary>Intercepts an outgoing message.</summary>
    public virtual Message OnSend(SimMember member, Message message) => message;

    /// <summary>Intercepts an incoming message.</summary>
    public virtual Message OnReceive(SimMember member, Message message) => message;

    /// <summary>Called after each iteration of the Raft loop.</summary>
    public virtual void AfterLoop(SimMember member)
    {
    }

    /// <summary>Called before the applier runs housekeeping.</summary>
    public virtual void BeforeHousekeeping(SimMember member)
    {
    }
}
