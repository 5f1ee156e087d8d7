using System.Diagnostics.CodeAnalysis;
using EtcdNet.Raft;
using Serilog;

namespace EtcdNet.Core.Consensus.Snapshots;

/// <summary>
/// Keeps slow replicas from filling the leader. No compaction frees space while a snapshot is being sent, so a snapshot
/// for a replica ends when a compaction becomes urgent, and is sent again afterwards. Raft loop only.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "A token source without a timer holds no resources.")]
internal sealed class ReplicaSnapshots(Func<bool> isCompactionUrgent, ILogger log)
{
    private readonly ILogger _log = log.ForContext<ReplicaSnapshots>();
    private readonly HashSet<ulong> _postponed = [];
    private CancellationTokenSource? _revocation;

    /// <summary>Returns the snapshot to send to a replica, or disposes it and returns null if it must wait.</summary>
    public IOutgoingSnapshot? Admit(ulong replica, IOutgoingSnapshot snapshot)
    {
        if (!isCompactionUrgent())
            return new Revocable(snapshot, (_revocation ??= new CancellationTokenSource()).Token);
        snapshot.Dispose();
        _postponed.Add(replica);
        _log.Warning(
            "postponing the snapshot for replica {RemotePeerId:x} until a compaction has freed space", replica);
        return null;
    }

    /// <summary>Ends the transfers, or lets the postponed ones begin.</summary>
    public void Tick(RaftNode node)
    {
        if (_revocation is null && _postponed.Count == 0)
            return;
        if (isCompactionUrgent())
        {
            _ = _revocation?.CancelAsync();
            _revocation = null;
            return;
        }
        // Raft asks for no other snapshot, and so pins nothing, until it learns that this one has failed.
        foreach (ulong replica in _postponed)
            node.ReportSnapshot(replica, false);
        _postponed.Clear();
    }

    private sealed class Revocable(IOutgoingSnapshot snapshot, CancellationToken revoked) : IOutgoingSnapshot
    {
        public SnapshotMetadata Metadata => snapshot.Metadata;

        public CancellationToken Revoked => revoked;

        public void WriteTo(Stream stream) => snapshot.WriteTo(stream);

        public EtcdSnapshot ToEtcd(CancellationToken cancellation) => snapshot.ToEtcd(cancellation);

        public void Dispose() => snapshot.Dispose();
    }
}
