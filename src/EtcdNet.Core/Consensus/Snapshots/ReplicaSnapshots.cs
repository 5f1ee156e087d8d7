using System.Diagnostics.CodeAnalysis;
using EtcdNet.Raft;
using Serilog;

namespace EtcdNet.Core.Consensus.Snapshots;

/// <summary>
/// Keeps slow replicas from filling the leader. No space is freed while a snapshot is being sent, so a snapshot for a
/// replica ends when that becomes urgent, and is sent again afterwards. Raft loop only.
/// </summary>
internal sealed class ReplicaSnapshots(ConsensusState state, Func<bool> isUrgent, ILogger log)
{
    private readonly ILogger _log = log.ForContext<ReplicaSnapshots>();
    private readonly HashSet<ulong> _postponed = [];

    // The transfers to all members, because a new leader may learn the role only after a transfer has begun.
    private readonly List<Transfer> _transfers = [];

    /// <summary>Returns the snapshot to send to a member, or disposes it and returns null if it must wait.</summary>
    public IOutgoingSnapshot? Admit(ulong member, IOutgoingSnapshot snapshot)
    {
        if (!state.IsReplica(member) || !isUrgent())
        {
            _transfers.Add(new Transfer(member, snapshot));
            return _transfers[^1];
        }
        snapshot.Dispose();
        _postponed.Add(member);
        _log.Warning("postponing the snapshot for replica {RemotePeerId:x} until this member has freed space", member);
        return null;
    }

    /// <summary>Ends the transfers to replicas, or lets the postponed ones begin.</summary>
    public void Tick(RaftNode node)
    {
        _transfers.RemoveAll(static transfer => transfer.HasEnded);
        if (_transfers.Count == 0 && _postponed.Count == 0)
            return;
        if (isUrgent())
        {
            foreach (Transfer transfer in _transfers.Where(transfer => state.IsReplica(transfer.Member)))
                transfer.Revoke();
            return;
        }
        // Raft asks for no other snapshot, and so pins nothing, until it learns that this one has failed.
        foreach (ulong replica in _postponed)
            node.ReportSnapshot(replica, false);
        _postponed.Clear();
    }

    private sealed class Transfer(ulong member, IOutgoingSnapshot snapshot) : IOutgoingSnapshot
    {
        [SuppressMessage("Usage", "CA2213", Justification = "The loop may still cancel it, and it has no timer.")]
        private readonly CancellationTokenSource _revocation = new();
        private volatile bool _hasEnded;

        public ulong Member => member;

        public bool HasEnded => _hasEnded;

        public SnapshotMetadata Metadata => snapshot.Metadata;

        public CancellationToken Revoked => _revocation.Token;

        public void Revoke() => _ = _revocation.CancelAsync();

        public void WriteTo(Stream stream) => snapshot.WriteTo(stream);

        public EtcdSnapshot ToEtcd(CancellationToken cancellation) => snapshot.ToEtcd(cancellation);

        public void Dispose()
        {
            _hasEnded = true;
            snapshot.Dispose();
        }
    }
}
