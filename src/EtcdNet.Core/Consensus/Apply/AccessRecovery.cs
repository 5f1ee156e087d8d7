using EtcdNet.Core.Consensus.Entries;
using EtcdNet.Raft;
using EtcdNet.Storage.WriteAhead;

namespace EtcdNet.Core.Consensus.Apply;

/// <summary>
/// Tells when a restarted member has applied the changes of access that it may have enforced before. These include
/// restrictions after the stored commit index, because etcd and releases up to 0.4.0 enforce them before they store it.
/// </summary>
internal sealed class AccessRecovery
{
    private readonly ConsensusState _state;
    private readonly TaskCompletionSource _replayed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly ulong _lastCommitted;
    private readonly ulong _last;

    /// <param name="log">The recovered log.</param>
    /// <param name="state">Provides the applied index, which is still that of the recovered state.</param>
    public AccessRecovery(RaftEntryLog log, ConsensusState state)
    {
        _state = state;
        ulong commit = log.InitialState().HardState.Commit;
        IEnumerable<Entry> unapplied = state.AppliedIndex < log.LastIndex
            ? log.Entries(state.AppliedIndex + 1, log.LastIndex + 1, ulong.MaxValue)
            : [];
        foreach (Entry entry in unapplied)
        {
            AccessEffect effect = AccessEntry.EffectOf(entry);
            if (entry.Index <= commit && effect != AccessEffect.None)
                _last = _lastCommitted = entry.Index;
            else if (effect >= AccessEffect.MayRestrict)
                _last = entry.Index;
        }
        OnApplied();
    }

    /// <summary>Completes when the changes that need no leader have been applied.</summary>
    public Task Replayed => _replayed.Task;

    /// <summary>
    /// Whether all changes have been applied or replaced. If a leader's shorter log replaces one, this stays false
    /// until the log has grown again. Thread-safe.
    /// </summary>
    public bool IsComplete => _state.AppliedIndex >= _last;

    /// <summary>Called by the applier when the applied index has advanced.</summary>
    public void OnApplied()
    {
        if (!Replayed.IsCompleted && _state.AppliedIndex >= _lastCommitted)
            _replayed.SetResult();
    }
}
