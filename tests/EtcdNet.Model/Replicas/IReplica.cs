using EtcdNet.Model.Naive;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine;

namespace EtcdNet.Model.Replicas;

/// <summary>A real state machine and store that the test drives one step at a time.</summary>
public interface IReplica : IDisposable
{
    /// <summary>The name used in failure messages.</summary>
    string Name { get; }

    /// <summary>The state machine. Each restart creates a new instance.</summary>
    StateMachine.StateMachine Machine { get; }

    /// <summary>The storage backend.</summary>
    IBackend Backend { get; }

    /// <summary>Commits requests together, as one batch, and applies them.</summary>
    IReadOnlyList<Answer> Commit(IReadOnlyList<InternalRaftRequest> group);

    /// <summary>Runs one compaction step.</summary>
    void Prune(int keys);

    /// <summary>Runs one space reclamation step, if the backend supports it.</summary>
    void Collect(long bytes);

    /// <summary>Starts a checkpoint unless one is running, and optionally waits for it.</summary>
    void Checkpoint(bool wait);

    /// <summary>
    /// Restarts the replica. If <paramref name="powerCut"/> is not null, simulates power loss and uses it to choose
    /// which unsynced data is lost.
    /// </summary>
    void Restart(Random? powerCut);
}
