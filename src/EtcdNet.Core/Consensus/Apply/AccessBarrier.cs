using EtcdNet.Core.Consensus.Entries;
using EtcdNet.Raft;

namespace EtcdNet.Core.Consensus.Apply;

/// <summary>
/// Keeps a change of access from the applier until a commit index that covers it is durable. A member that restarts
/// without a leader applies only the entries up to its stored commit index, so it would otherwise undo the change.
/// </summary>
/// <param name="storeCommit">Asks the WAL writer to call <see cref="OnCommitStored"/> after the queued writes.</param>
/// <param name="release">Queues committed entries for the applier.</param>
internal sealed class AccessBarrier(Action storeCommit, Action<Message> release)
{
    private readonly Lock _gate = new();
    private readonly Queue<(Message Work, ulong Change)> _held = new();

    /// <summary>Passes committed entries on, in order. Call it after their commit index has been queued.</summary>
    public void Apply(Message work)
    {
        ulong change = 0;
        IReadOnlyList<Entry> entries = work.Entries;
        for (int i = 0; i < entries.Count; i++)
        {
            if (AccessEntry.EffectOf(entries[i]) != AccessEffect.None)
                change = entries[i].Index;
        }
        lock (_gate)
        {
            if (change == 0 && _held.Count == 0)
                release(work);
            else
                _held.Enqueue((work, change));
        }
        if (change != 0)
            storeCommit();
    }

    /// <summary>Releases the entries that waited for a durable commit index. Called by the WAL writer.</summary>
    public void OnCommitStored(ulong commit)
    {
        lock (_gate)
        {
            while (_held.TryPeek(out (Message Work, ulong Change) next) && next.Change <= commit)
                release(_held.Dequeue().Work);
        }
    }
}
