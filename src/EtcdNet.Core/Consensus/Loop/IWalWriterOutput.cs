using EtcdNet.Core.Consensus.Snapshots;
using EtcdNet.Raft;

namespace EtcdNet.Core.Consensus.Loop;

/// <summary>Receives the output of the <see cref="WalWriter"/>, on the thread that is running the writer.</summary>
internal interface IWalWriterOutput
{
    /// <summary>Delivers a response whose write is durable.</summary>
    void Respond(Message response);

    /// <summary>Reports that all responses of a batch are delivered, so that they can share one wake-up.</summary>
    void OnResponded();

    /// <summary>Reports the durable commit index, after <see cref="WalWriter.StoreCommit"/>.</summary>
    void OnCommitStored(ulong commit);

    /// <summary>Queues the installation of a snapshot that the WAL now refers to.</summary>
    void Install(IReceivedState state);

    /// <summary>Reports that the WAL has grown, regardless of how far the applier lags.</summary>
    void OnWalGrew();
}
