using EtcdNet.Core.Consensus.Apply;
using EtcdNet.Core.Consensus.Entries;
using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Consensus.Snapshots;
using EtcdNet.Core.Corruption;
using EtcdNet.Core.Leases;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Raft;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Mvcc;
using Member = EtcdNet.StateMachine.Cluster.Member;

namespace EtcdNet.Core.Wiring;

/// <summary>
/// Handles peer traffic for a running member. Raft messages go to the inbox. Other requests are handled locally and
/// never forwarded again, so leader-only requests fail on a follower.
/// </summary>
/// <param name="inbox">Receives messages and snapshots.</param>
/// <param name="removed">Called when a peer reports that this member was removed.</param>
/// <param name="leases">Renews leases and reports their TTLs.</param>
/// <param name="promote">Authorizes and runs a forwarded promotion.</param>
/// <param name="machine">The replicated state.</param>
/// <param name="own">Hashes the local keys.</param>
/// <param name="runOnApplier">Queues work for the applier, and returns false if it has stopped.</param>
/// <param name="capture">Pins the state, on the applier's thread.</param>
/// <param name="stopped">Signals that the member has stopped.</param>
internal sealed class PeerReceiver(
    PeerInbox inbox, Action removed, LeaseRouter leases,
    Func<ulong, ForwardedUser, string, CancellationToken, ValueTask<IReadOnlyList<Member>>> promote,
    StateMachine.StateMachine machine, LocalKvHasher own,
    Func<Action, bool> runOnApplier, Func<IOutgoingSnapshot?> capture, CancellationToken stopped) : IPeerReceiver
{
    /// <inheritdoc/>
    public required CancellationToken Diverged { get; init; }

    /// <summary>Returns <see cref="IHousekeeping.Urgent"/>.</summary>
    public required Func<CancellationToken> Urgent { get; init; }

    /// <inheritdoc/>
    public CancellationToken RevocationFor(ulong peer) =>
        machine.Members.Find(peer) is { IsLearner: true } ? Urgent() : CancellationToken.None;

    /// <inheritdoc/>
    public ReceiveResult Receive(ulong peer, Message message, Action<IThreadPoolWorkItem>? post = null) =>
        inbox.Receive(peer, message, post);

    /// <inheritdoc/>
    public ReceiveResult ReceiveSnapshot(ulong peer, Message message, Stream state) =>
        inbox.ReceiveSnapshot(peer, message, state);

    /// <inheritdoc/>
    public async ValueTask<IOutgoingSnapshot?> CaptureAsync(CancellationToken cancellation)
    {
        if (Diverged.IsCancellationRequested)
            return null;
        try
        {
            return await StageCall
                .RunAsync(runOnApplier, capture, static state => state?.Dispose(), stopped, cancellation)
                .ConfigureAwait(false);
        }
        catch (EtcdException)
        {
            // The member has stopped.
            return null;
        }
    }

    /// <inheritdoc/>
    public void ReportUnreachable(ulong peer) => inbox.ReportUnreachable(peer);

    /// <inheritdoc/>
    public void ReportSnapshot(ulong peer, bool ok) => inbox.ReportSnapshot(peer, ok);

    /// <inheritdoc/>
    public void ReportGone(ulong peer) => inbox.ReportGone(peer);

    /// <inheritdoc/>
    public bool IsRemoved(ulong member) => inbox.IsRemoved(member);

    /// <inheritdoc/>
    public void RemovedFromCluster() => removed();

    /// <inheritdoc/>
    public bool IsDowngradeEnabled => machine.Members.DowngradeTarget is not null;

    /// <inheritdoc/>
    public bool IsAuthEnabled => machine.Auth.View.Enabled;

    /// <inheritdoc/>
    public ulong ClusterId => inbox.ClusterId;

    /// <inheritdoc/>
    public async ValueTask<HashKVResponse> HashKvAsync(long revision, CancellationToken cancellation)
    {
        ReadView view = machine.Store.View;
        KvHashResult hash = await own.AtAsync(revision, cancellation).ConfigureAwait(false)
            ?? new KvHashResult(0, revision, view.CompactRevision, view.CurrentRevision);
        return new HashKVResponse
        {
            Header = new ResponseHeader { Revision = hash.CurrentRevision },
            Hash = hash.Hash,
            CompactRevision = hash.CompactRevision,
            HashRevision = hash.Revision,
        };
    }

    /// <inheritdoc/>
    public Task<StateSummary[]> SummarizeAsync(CancellationToken cancellation) =>
        StageCall.RunAsync(runOnApplier, machine.Summarize, null, stopped, cancellation);

    /// <inheritdoc/>
    public ValueTask<long> RenewLeaseAsync(long id, CancellationToken cancellation) =>
        TrustedLeases().RenewHereAsync(id, cancellation);

    /// <inheritdoc/>
    public ValueTask<long[]> RenewLeasesAsync(long[] ids, CancellationToken cancellation) =>
        TrustedLeases().RenewHereAsync(ids, cancellation);

    /// <inheritdoc/>
    public ValueTask<LeaseTimeToLiveResponse?> LeaseTimeToLiveAsync(
        LeaseTimeToLiveRequest request, CancellationToken cancellation) =>
        TrustedLeases().TimeToLiveHereAsync(request, cancellation);

    /// <inheritdoc/>
    public ValueTask<LeaseTimeToLiveResponse?[]> LeaseTimesToLiveAsync(long[] ids, CancellationToken cancellation) =>
        TrustedLeases().TimesToLiveHereAsync(ids, cancellation);

    /// <inheritdoc/>
    public ValueTask<IReadOnlyList<Member>> PromoteAsync(
        ulong id, ForwardedUser user, string remote, CancellationToken cancellation) =>
        promote(id, user, remote, cancellation);

    // A diverged leader may lack a lease that exists. The follower retries with the next leader.
    private LeaseRouter TrustedLeases() =>
        Diverged.IsCancellationRequested ? throw EtcdError.NotLeader.ToException() : leases;
}
