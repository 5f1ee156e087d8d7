using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Server.Consensus;
using EtcdNet.Server.Membership;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Server.Leasing;

/// <summary>
/// Brings questions about a lease's time to the one clock that counts: this member's when it leads, else the leader's.
/// While there is no leader, or this member has just become it, the question waits.
/// </summary>
/// <param name="expirer">This member's clock.</param>
/// <param name="readIndex">Confirms leadership, and that everything acknowledged is applied.</param>
/// <param name="status">Who leads.</param>
/// <param name="client">Way to the leader; gives null when there is none: NotLeader then.</param>
/// <param name="time">Clock of the waiting.</param>
/// <param name="options">How long to wait.</param>
public sealed class LeaseRouter(
    LeaseExpirer expirer, IReadIndexGate readIndex, IConsensusStatus status, Func<IPeerClient?> client,
    TimeProvider time, LeaseServiceOptions options)
{
    /// <summary>Renews a lease.</summary>
    /// <param name="id">The lease.</param>
    /// <param name="batch">The renewals that it has arrived with.</param>
    /// <param name="cancellation">Ends the waiting.</param>
    /// <returns>The TTL in seconds, 0 when there is no such lease.</returns>
    /// <exception cref="EtcdException">NoLeader, NotLeader, Timeout, or what the batch's guard throws.</exception>
    public ValueTask<long> RenewAsync(long id, RenewalBatch batch, CancellationToken cancellation) =>
        RouteAsync<Renewal, long>(new Renewal(this, id, batch), cancellation);

    /// <summary>
    /// Asks for the time that a lease still has. Null when there is no such lease. Keys only when asked for; this member has then
    /// applied all that the answer was made from, whoever made it.
    /// </summary>
    /// <param name="request">The question.</param>
    /// <param name="cancellation">Ends the waiting.</param>
    /// <exception cref="EtcdException">NoLeader, NotLeader, Timeout, or what linearizable reads throw.</exception>
    public ValueTask<LeaseTimeToLiveResponse?> TimeToLiveAsync(LeaseTimeToLiveRequest request, CancellationToken cancellation) =>
        RouteAsync<TimeQuestion, LeaseTimeToLiveResponse?>(new TimeQuestion(this, request), cancellation);

    /// <summary>As <see cref="RenewAsync"/> for another member's client, whom that member has judged; by this member or not at all.</summary>
    /// <exception cref="EtcdException">NotLeader, or what linearizable reads throw.</exception>
    public async ValueTask<long> RenewHereAsync(long id, CancellationToken cancellation) =>
        await RenewConfirmedAsync(id, await ConfirmAsync(cancellation), cancellation);

    /// <summary>As <see cref="TimeToLiveAsync"/>, by this member or not at all.</summary>
    /// <exception cref="EtcdException">NotLeader, or what linearizable reads throw.</exception>
    public async ValueTask<LeaseTimeToLiveResponse?> TimeToLiveHereAsync(LeaseTimeToLiveRequest request, CancellationToken cancellation)
    {
        await ConfirmAsync(cancellation);
        return Look(request);
    }

    /// <summary>This member leads, and has applied everything that was acknowledged before.</summary>
    private async ValueTask<Confirmation> ConfirmAsync(CancellationToken cancellation)
    {
        ConsensusStatus now = status.Current;
        if (!now.IsLeader)
            throw EtcdError.NotLeader.ToException();
        long asked = time.GetTimestamp();
        await readIndex.WaitAsync(cancellation);
        return status.Current is { IsLeader: true } still && still.Term == now.Term
            ? new Confirmation(now.Term, asked)
            : throw EtcdError.NotLeader.ToException();
    }

    /// <summary>
    /// Renews by this member's clock. A process may stand still at any point here and go on when another member leads, by whose clock nothing was
    /// renewed; so a renewal that took long counts only when the same leadership is confirmed once more.
    /// </summary>
    private async ValueTask<long> RenewConfirmedAsync(long id, Confirmation confirmed, CancellationToken cancellation)
    {
        long ttl = await expirer.RenewAsync(id, cancellation) ?? 0;
        if (IsRecent(confirmed))
            return ttl;
        Confirmation again = await ConfirmAsync(cancellation);
        return again.Term == confirmed.Term ? ttl : throw EtcdError.NotLeader.ToException();
    }

    private bool IsRecent(Confirmation confirmed) => time.GetElapsedTime(confirmed.AskedAt) < options.ElectionTimeout;

    /// <summary>The keys of a lease, sorted. Most callers may do everything, and nobody asks for them.</summary>
    private IEnumerable<ReadOnlyMemory<byte>> KeysOf(long id)
    {
        foreach (ReadOnlyMemory<byte> key in expirer.Store.KeysOf(id))
            yield return key;
    }

    private ValueTask ConfirmReadAsync(CancellationToken cancellation) => readIndex.WaitAsync(cancellation);

    private LeaseTimeToLiveResponse? Look(LeaseTimeToLiveRequest request)
    {
        if (!expirer.TryGetRemaining(request.ID, out TimeSpan remaining, out long granted))
            return null;
        var answer = new LeaseTimeToLiveResponse
        {
            ID = request.ID,
            TTL = (long)remaining.TotalSeconds,
            GrantedTTL = granted,
        };
        if (request.Keys)
        {
            foreach (ReadOnlyMemory<byte> key in expirer.Store.KeysOf(request.ID))
                answer.Keys.Add(Google.Protobuf.ByteString.CopyFrom(key.Span));
        }
        return answer;
    }

    private async ValueTask<T> RouteAsync<TQuestion, T>(TQuestion question, CancellationToken cancellation)
        where TQuestion : struct, IQuestion<T>
    {
        long start = time.GetTimestamp();
        while (true)
        {
            ConsensusStatus now = status.Current;
            EtcdException? failure = null;
            IPeerClient? link = now.IsLeader || now.Leader == 0 ? null : client() ?? throw EtcdError.NotLeader.ToException();
            try
            {
                if (now.IsLeader)
                    return await question.AskHereAsync(now.Term, cancellation);
                if (link is not null)
                    return await AskLeaderAsync<TQuestion, T>(question, link, now, cancellation);
            }
            catch (EtcdException error) when (error.Message == EtcdError.NotLeader.Message)
            {
                // It leads no more, or not yet. Clients give a lease up when they are told so, but not when they are told to come again.
                failure = EtcdError.Timeout.ToException();
            }
            catch (EtcdException error) when (error.Code == GrpcStatus.Unavailable && error.Message != EtcdError.Stopped.Message)
            {
                // It is gone or does not answer: there will be another one. A renewal may be made twice.
                failure = error;
            }
            if (time.GetElapsedTime(start) >= options.RequestTimeout)
                throw failure ?? EtcdError.NoLeader.ToException();
            await Task.Delay(options.LeaderPoll, time, cancellation);
        }
    }

    private static ValueTask<T> AskLeaderAsync<TQuestion, T>(TQuestion question, IPeerClient link, ConsensusStatus now, CancellationToken cancellation)
        where TQuestion : struct, IQuestion<T> =>
        LeaderQuestion.AskAsync(now, asking => question.AskLeaderAsync(link, now.Leader, asking), cancellation);

    /// <summary>What this member answers when it leads, and the leader otherwise. A value: most are answered here and at once, and need no memory then.</summary>
    private interface IQuestion<T>
    {
        ValueTask<T> AskHereAsync(ulong term, CancellationToken cancellation);

        ValueTask<T> AskLeaderAsync(IPeerClient link, ulong leader, CancellationToken cancellation);
    }

    private readonly record struct Renewal(LeaseRouter Router, long Id, RenewalBatch Batch) : IQuestion<long>
    {
        public async ValueTask<long> AskHereAsync(ulong term, CancellationToken cancellation)
        {
            if (Batch.Confirmed is not { } confirmed || confirmed.Term != term || !Router.IsRecent(confirmed))
                Batch.Confirmed = confirmed = await Router.ConfirmAsync(cancellation);
            await CheckAsync();
            return await Router.RenewConfirmedAsync(Id, confirmed, cancellation);
        }

        public async ValueTask<long> AskLeaderAsync(IPeerClient link, ulong leader, CancellationToken cancellation)
        {
            await CheckAsync();
            return await link.RenewLeaseAsync(leader, Id, cancellation);
        }

        private ValueTask CheckAsync() => Batch.Guard is not { } guard ? ValueTask.CompletedTask : guard.CheckAsync(Batch.Context, LeaseAccess.Write, Router.KeysOf(Id));
    }

    private readonly record struct TimeQuestion(LeaseRouter Router, LeaseTimeToLiveRequest Request) : IQuestion<LeaseTimeToLiveResponse?>
    {
        public ValueTask<LeaseTimeToLiveResponse?> AskHereAsync(ulong term, CancellationToken cancellation) => Router.TimeToLiveHereAsync(Request, cancellation);

        public async ValueTask<LeaseTimeToLiveResponse?> AskLeaderAsync(IPeerClient link, ulong leader, CancellationToken cancellation)
        {
            LeaseTimeToLiveResponse? answer = await link.LeaseTimeToLiveAsync(leader, Request, cancellation);
            // Who may see the keys is judged by this member's state, which must not be older than the keys: a right that was
            // taken away before the key was attached would still count.
            if (answer is { Keys.Count: > 0 })
                await Router.ConfirmReadAsync(cancellation);
            return answer;
        }
    }
}
