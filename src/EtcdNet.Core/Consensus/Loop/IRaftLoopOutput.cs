using EtcdNet.Raft;

namespace EtcdNet.Core.Consensus.Loop;

/// <summary>Receives the output of the <see cref="RaftLoop"/>, on the thread that is running the loop.</summary>
internal interface IRaftLoopOutput
{
    /// <summary>Whether a requested WAL write is unfinished. A new commit index alone does not count.</summary>
    bool AwaitsWal { get; }

    /// <summary>Queues a WAL write.</summary>
    void Append(Message work);

    /// <summary>Queues committed entries to be applied.</summary>
    void Apply(Message work);

    /// <summary>Sends a message to a peer.</summary>
    void Send(Message message);

    /// <summary>Sends a snapshot message to a peer, together with the state that it describes.</summary>
    void SendSnapshot(Message message, Snapshot snapshot);

    /// <summary>
    /// Reports the index that a read round (the linearizable reads that share one ReadIndex request) must wait for.
    /// </summary>
    void OnReadConfirmed(ulong round, ulong index);

    /// <summary>Reports that the leader or the term has changed.</summary>
    void OnLeaderChanged(LeaderChange change);

    /// <summary>Reports that the Raft node has ticked.</summary>
    void OnTick();

    /// <summary>
    /// Called for each heartbeat and heartbeat response of the current term, after Raft has handled it.
    /// </summary>
    void OnHeartbeat(Message message);
}
