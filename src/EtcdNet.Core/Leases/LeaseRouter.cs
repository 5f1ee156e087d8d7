using EtcdNet.Core.Auth;
using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Membership;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Runtime;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Core.Leases;

/// <summary>
/// Routes keep-alive and time-to-live requests to the leader, which alone tracks expiry. Requests wait while there is
/// no leader or a new leader is not ready.
/// </summary>
/// <param name="expirer">This member's expiry tracker.</param>
/// <param name="readIndex">Confirms leadership and waits until all acknowledged entries are applied.</param>
/// <param name="status">Identifies the leader.</param>
/// <param name="client">Returns the peer client. If it returns null, forwarding fails with NotLeader.</param>
/// <param name="lanes">Runs long listings of keys.</param>
/// <param name="time">Clock.</param>
/// <param name="requestTimeout">How long a call waits for a leader.</param>
/// <param name="electionTimeout">How long after a confirmation no other member can be elected.</param>
public sealed class LeaseRouter(
    LeaseExpirer expirer, IReadIndexGate readIndex, IConsensusStatus status, Func<IPeerClient?> client,
    WorkLanes lanes, TimeProvider time, TimeSpan requestTimeout, TimeSpan electionTimeout)
{
    internal static readonly TimeSpan LeaderPoll = TimeSpan.FromMilliseconds(50);

    /// <summary>Renews a lease.</summary>
    /// <param name="id">The lease ID.</param>
    /// <param name="batch">The renewals that arrived together with this one.</param>
    /// <param name="cancellation">Cancels the wait.</param>
    /// <returns>The TTL in seconds, or 0 if the lease does not exist.</returns>
    /// <exception cref="EtcdException">NoLeader, NotLeader, Timeout, or an authorization error.</exception>
    public ValueTask<long> RenewAsync(long id, RenewalBatch batch, CancellationToken cancellation) =>
        RouteAsync<Renewal, long>(new Renewal(this, id, batch), cancellation);

    /// <summary>
    /// Returns a lease's remaining time, or null if the lease does not exist. If the response includes keys, this
    /// member's state is at least as recent as those keys.
    /// </summary>
    /// <exception cref="EtcdException">NoLeader, NotLeader, Timeout, or a linearizable read error.</exception>
    public ValueTask<LeaseTimeToLiveResponse?> TimeToLiveAsync(
        LeaseTimeToLiveRequest request, CancellationToken cancellation) =>
        RouteAsync<TimeToLiveRequest, LeaseTimeToLiveResponse?>(new TimeToLiveRequest(this, request), cancellation);

    /// <summary>
    /// Like <see cref="RenewAsync"/>, for a request that another member has authorized and forwarded. Never forwards it
    /// again.
    /// </summary>
    /// <exception cref="EtcdException">NotLeader, or a linearizable read error.</exception>
    public async ValueTask<long> RenewHereAsync(long id, CancellationToken cancellation) =>
        await RenewConfirmedAsync(id, [], await ConfirmAsync(cancellation), cancellation);

    /// <summary>Renews a forwarded batch. A lease that must wait is <see cref="RenewalBatch.Deferred"/>.</summary>
    /// <exception cref="EtcdException">NotLeader, or a linearizable read error.</exception>
    public async ValueTask<long[]> RenewHereAsync(long[] ids, CancellationToken cancellation)
    {
        Confirmation confirmed = await ConfirmAsync(cancellation);
        long[] ttls = Array.ConvertAll(
            ids, id => expirer.BeginRenewal(id) is (var ttl, null) ? ttl ?? 0 : RenewalBatch.Deferred);
        if (ttls.Contains(RenewalBatch.Deferred))
            _ = expirer.PrepareRenewalsAsync(ids);
        await ReconfirmAsync(confirmed, cancellation);
        return ttls;
    }

    /// <summary>Like <see cref="TimeToLiveAsync"/>, but never forwards the request.</summary>
    /// <exception cref="EtcdException">NotLeader, or a linearizable read error.</exception>
    public async ValueTask<LeaseTimeToLiveResponse?> TimeToLiveHereAsync(
        LeaseTimeToLiveRequest request, CancellationToken cancellation)
    {
        await ConfirmAsync(cancellation);
        // Read the time first, because this member may lose the leadership while the call waits for its turn.
        LeaseTimeToLiveResponse? answer = ReadTimeToLive(request.ID);
        if (answer is null || !request.Keys)
            return answer;
        long bytes = expirer.Store.ListBytesOf(request.ID, LongWork.BytesPerItem);
        await lanes.EnterAsync(bytes / LongWork.BytesPerItem, cancellation);
        answer.Keys.AddRange(
            Array.ConvertAll(expirer.Store.KeysOf(request.ID), Google.Protobuf.UnsafeByteOperations.UnsafeWrap));
        // A lease that was revoked during the wait must not appear to be alive without keys.
        return expirer.Store.TryGet(request.ID, out _) ? answer : null;
    }

    /// <summary>Returns the remaining time of each lease of a forwarded batch, or null if it does not exist.</summary>
    /// <exception cref="EtcdException">NotLeader, or a linearizable read error.</exception>
    public async ValueTask<LeaseTimeToLiveResponse?[]> TimesToLiveHereAsync(long[] ids, CancellationToken cancellation)
    {
        await ConfirmAsync(cancellation);
        return Array.ConvertAll(ids, ReadTimeToLive);
    }

    /// <summary>Confirms that this member is the leader and has applied all acknowledged entries.</summary>
    private async ValueTask<Confirmation> ConfirmAsync(CancellationToken cancellation)
    {
        ConsensusStatus now = status.Current;
        if (!now.IsLeader)
            throw EtcdError.NotLeader.ToException();
        long asked = time.GetTimestamp();
        ValueTask confirmed = readIndex.WaitAsync(cancellation);
        if (confirmed.IsCompleted)
            await confirmed;
        else
            await UntilReplacedAsync(confirmed.AsTask(), now);
        return status.Current is { IsLeader: true } still && still.Term == now.Term
            ? new Confirmation(now.Term, asked)
            : throw EtcdError.NotLeader.ToException();
    }

    /// <summary>
    /// Renews a lease locally. The process may pause at any point and resume after another member has become the
    /// leader, which has not seen the renewal. A renewal that ends an election timeout or more after the last
    /// leadership confirmation therefore succeeds only if leadership in the same term is confirmed again.
    /// </summary>
    private async ValueTask<long> RenewConfirmedAsync(
        long id, IEnumerable<LeaseKeepAliveRequest> following, Confirmation confirmed, CancellationToken cancellation)
    {
        long ttl = await expirer.RenewAsync(id, following, cancellation) ?? 0;
        await ReconfirmAsync(confirmed, cancellation);
        return ttl;
    }

    private async ValueTask ReconfirmAsync(Confirmation confirmed, CancellationToken cancellation)
    {
        if (!IsRecent(confirmed) && (await ConfirmAsync(cancellation)).Term != confirmed.Term)
            throw EtcdError.NotLeader.ToException();
    }

    private bool IsRecent(Confirmation confirmed) => time.GetElapsedTime(confirmed.AskedAt) < electionTimeout;

    private IEnumerable<ReadOnlyMemory<byte>> KeysOf(long id) => expirer.Store.EnumerateKeys(id);

    /// <summary>
    /// Waits for a confirmation until this leader is replaced. With a stalled disk, it would never apply the read
    /// index.
    /// </summary>
    private static ValueTask<bool> UntilReplacedAsync(Task confirmed, ConsensusStatus leader) =>
        LeaderForwarder.AskAsync(leader, async replaced =>
        {
            await confirmed.WaitAsync(replaced);
            return true;
        }, CancellationToken.None);

    private ValueTask ConfirmReadAsync(CancellationToken cancellation) => readIndex.WaitAsync(cancellation);

    private LeaseTimeToLiveResponse? ReadTimeToLive(long id)
    {
        if (!expirer.TryGetRemaining(id, out TimeSpan remaining, out long granted))
            return null;
        // A new leader adds an election timeout, and its lease clock may still be stopped. Round down as a running
        // clock would, so that the default timeout of one second does not appear as more than the granted TTL.
        if (remaining.TotalSeconds >= granted + 1)
            remaining -= TimeSpan.FromMilliseconds(1);
        return new LeaseTimeToLiveResponse
        {
            ID = id,
            TTL = (long)remaining.TotalSeconds,
            GrantedTTL = granted,
        };
    }

    private async ValueTask<T> RouteAsync<TQuestion, T>(TQuestion question, CancellationToken cancellation)
        where TQuestion : struct, ILeaderRequest<T>
    {
        long start = time.GetTimestamp();
        while (true)
        {
            ConsensusStatus now = status.Current;
            EtcdException? failure = null;
            IPeerClient? link =
                now.IsLeader || now.Leader == 0 ? null : client() ?? throw EtcdError.NotLeader.ToException();
            try
            {
                if (now.IsLeader)
                    return await question.AskHereAsync(now.Term, cancellation);
                if (link is not null)
                    return await AskLeaderAsync<TQuestion, T>(question, link, now, cancellation);
            }
            catch (EtcdException error) when (error.Message == EtcdError.NotLeader.Message)
            {
                // Leadership is changing. Report Timeout, on which clients retry, because NotLeader makes them abandon
                // the lease.
                failure = EtcdError.Timeout.ToException();
            }
            catch (EtcdException error)
                when (error.Code == GrpcStatus.Unavailable && error.Message != EtcdError.Stopped.Message)
            {
                // The leader is unreachable, so wait for a new one. Repeating a renewal is safe.
                failure = error;
            }
            if (time.GetElapsedTime(start) >= requestTimeout)
                throw failure ?? EtcdError.NoLeader.ToException();
            await Task.Delay(LeaderPoll, time, cancellation);
        }
    }

    private static ValueTask<T> AskLeaderAsync<TQuestion, T>(
        TQuestion question, IPeerClient link, ConsensusStatus now, CancellationToken cancellation)
        where TQuestion : struct, ILeaderRequest<T> =>
        LeaderForwarder.AskAsync(now, asking => question.AskLeaderAsync(link, now.Leader, asking), cancellation);

    /// <summary>
    /// A request that is handled locally on the leader and forwarded otherwise. Implemented by structs, so that the
    /// common synchronous local case does not allocate.
    /// </summary>
    private interface ILeaderRequest<T>
    {
        ValueTask<T> AskHereAsync(ulong term, CancellationToken cancellation);

        ValueTask<T> AskLeaderAsync(IPeerClient link, ulong leader, CancellationToken cancellation);
    }

    private readonly record struct Renewal(LeaseRouter Router, long Id, RenewalBatch Batch) : ILeaderRequest<long>
    {
        private const int RetrySize = 64;

        public async ValueTask<long> AskHereAsync(ulong term, CancellationToken cancellation)
        {
            if (Batch.Confirmed is not { } confirmed || confirmed.Term != term || !Router.IsRecent(confirmed))
                Batch.Confirmed = confirmed = await Router.ConfirmAsync(cancellation);
            await CheckAsync(Id);
            return await Router.RenewConfirmedAsync(Id, Batch.Following, confirmed, cancellation);
        }

        public async ValueTask<long> AskLeaderAsync(IPeerClient link, ulong leader, CancellationToken cancellation)
        {
            await CheckAsync(Id);
            List<long> ids = [Id];
            try
            {
                foreach (LeaseKeepAliveRequest next in Batch.Following.Take(Batch.ForwardedMax))
                {
                    await CheckAsync(next.ID);
                    ids.Add(next.ID);
                }
            }
            catch (EtcdException)
            {
                // That request fails in its turn, after the earlier ones have their responses.
            }
            Batch.ForwardedMax = RetrySize;
            long[] ttls = await link.RenewLeasesAsync(leader, [.. ids], cancellation);
            Batch.ForwardedMax += 2 * ttls.Length;
            Batch.Forwarded = new ArraySegment<long>(ttls)[1..];
            return ttls[0];
        }

        private ValueTask CheckAsync(long id) =>
            Batch.Guard?.CheckAsync(Batch.Context, LeaseAccess.Write, Router.KeysOf(id)) ?? ValueTask.CompletedTask;
    }

    private readonly record struct TimeToLiveRequest(LeaseRouter Router, LeaseTimeToLiveRequest Request)
        : ILeaderRequest<LeaseTimeToLiveResponse?>
    {
        public ValueTask<LeaseTimeToLiveResponse?> AskHereAsync(ulong term, CancellationToken cancellation) =>
            Router.TimeToLiveHereAsync(Request, cancellation);

        public async ValueTask<LeaseTimeToLiveResponse?> AskLeaderAsync(
            IPeerClient link, ulong leader, CancellationToken cancellation)
        {
            LeaseTimeToLiveResponse? answer = await link.LeaseTimeToLiveAsync(leader, Request, cancellation);
            // This member checks the caller's permission for the keys that the leader returned, so its state must be at
            // least as recent as that list. Otherwise it could honor a permission that was revoked before a key was
            // attached.
            if (answer is { Keys.Count: > 0 })
                await Router.ConfirmReadAsync(cancellation);
            return answer;
        }
    }
}
