using System.Buffers.Binary;
using EtcdNet.Core.Audit;
using EtcdNet.Core.Auth;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Consensus.Stalls;
using EtcdNet.Core.Leases;
using EtcdNet.Core.Watch;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Runtime;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Mvcc;
using Google.Protobuf;

namespace EtcdNet.Core.Services;

/// <summary>
/// Implements etcdserverpb.Lease. Grants and revocations go through the Raft log; the leader tracks expiry.
/// </summary>
/// <param name="proposer">Proposes grants and revocations.</param>
/// <param name="readIndex">Makes listing leases linearizable.</param>
/// <param name="expirer">This member's leases.</param>
/// <param name="router">Routes requests to the leader.</param>
/// <param name="history">Supplies the revision for headers.</param>
/// <param name="headers">Creates response headers.</param>
/// <param name="leader">Closes streams that require a leader when there is none.</param>
/// <param name="guard">Checks permissions; null allows everything.</param>
/// <param name="checkQuota">Called before a grant is proposed. Throws NoSpace if a quota is exhausted.</param>
/// <param name="lanes">Runs long listings.</param>
/// <param name="stopping">Cancelled when the server stops.</param>
public sealed class LeaseService(
    IProposer proposer, IReadIndexGate readIndex, LeaseExpirer expirer, LeaseRouter router, IHistory history,
    IHeaderSource headers, LeaderMonitor leader, ILeaseGuard? guard, Func<CallContext, ValueTask> checkQuota,
    WorkLanes lanes, CancellationToken stopping)
{
    private const int RedirectedWaitMs = 500;
    private const int BatchStep = 256;

    // The requests, the responses and their encoding.
    private const long BatchStepBytes = BatchStep * 256;

    /// <summary>
    /// The minimum TTL, in seconds. The log entry holds the granted TTL instead of the requested one, because other
    /// members may have a different minimum.
    /// </summary>
    internal long TtlMin { get; init; }

    /// <summary>Records the revocations; null for none.</summary>
    internal KeyAudit? Audit { get; init; }

    /// <summary>
    /// Grants a lease. If the ID is 0, the server picks a positive ID. A TTL below the minimum is raised.
    /// </summary>
    /// <exception cref="EtcdException">
    /// LeaseExist, LeaseTTLTooLarge, NoSpace, or any error of <c>IProposer.ProposeAsync</c>.
    /// </exception>
    public ValueTask<LeaseGrantResponse> LeaseGrantAsync(LeaseGrantRequest request, CallContext context) =>
        context.Budget is { } budget ? GrantWithinAsync(budget, request, context) : GrantAsync(request, context);

    private async ValueTask<LeaseGrantResponse> GrantWithinAsync(
        IClientBudget budget, LeaseGrantRequest request, CallContext context)
    {
        budget.ReserveLease();
        long id = 0;
        try
        {
            // Ignore cancellation, or a client could obtain uncounted leases by cancelling its calls.
            LeaseGrantResponse granted = await GrantAsync(request, context.Detach());
            id = granted.ID;
            return granted;
        }
        finally
        {
            budget.SettleLease(id);
        }
    }

    private async ValueTask<LeaseGrantResponse> GrantAsync(LeaseGrantRequest request, CallContext context)
    {
        await checkQuota(context);
        while (true)
        {
            long id = request.ID == 0 ? PickId() : request.ID;
            var proposal =
                new InternalRaftRequest { LeaseGrant = new() { ID = id, TTL = Math.Max(request.TTL, TtlMin) } };
            try
            {
                var answer = (LeaseGrantResponse)await ProposeAsync(proposal, context);
                answer.Header = Header(answer.Header);
                return answer;
            }
            catch (EtcdException taken) when (request.ID == 0 && taken.Message == EtcdError.LeaseExist.Message)
            {
                // The random ID is already in use, so pick another.
            }
        }
    }

    /// <summary>Revokes a lease and deletes its keys in one revision.</summary>
    /// <exception cref="EtcdException">
    /// LeaseNotFound, PermissionDenied, or any error of <c>IProposer.ProposeAsync</c>.
    /// </exception>
    public async ValueTask<LeaseRevokeResponse> LeaseRevokeAsync(LeaseRevokeRequest request, CallContext context)
    {
        var proposal = new InternalRaftRequest { LeaseRevoke = new LeaseRevokeRequest { ID = request.ID } };
        ValueTask<IMessage> outcome = ProposeAsync(proposal, context);
        var answer = (LeaseRevokeResponse)await (Audit?.WatchAsync(outcome, proposal, context) ?? outcome);
        answer.Header = Header(answer.Header);
        return answer;
    }

    /// <summary>
    /// Renews leases in request order until the client half-closes. The response for an unknown lease has TTL 0.
    /// </summary>
    /// <exception cref="EtcdException">NotLeader, NoLeader, Timeout, Stopped, PermissionDenied.</exception>
    public async Task LeaseKeepAliveAsync(
        IRequestStream<LeaseKeepAliveRequest> requests, IResponseStream<LeaseKeepAliveResponse> responses,
        CallContext context)
    {
        if (context.RequireLeader && !leader.HasLeader)
            throw context.NoLeaderError.ToException();
        var lost = new CancellationTokenSource(); // not disposed: the monitor may cancel it while the stream ends
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(context.Cancellation, stopping, lost.Token);
        using IDisposable? registration = context.RequireLeader ? leader.Register(lost.Cancel) : null;
        try
        {
            var inner = new InnerCall(context, ended.Token);
            Queue<LeaseKeepAliveRequest> following = [];
            List<LeaseKeepAliveResponse> answers = [];
            long reserved = 0;
            Func<int, bool> hasRoom = queued => TryExtendBatch(1 + queued, context, ref reserved);
            while (await requests.ReadAsync(following, hasRoom, ended.Token) is { } request)
            {
                var batch = new RenewalBatch(guard, inner, following);
                do
                {
                    // Read the header's revision before renewing. Otherwise the response could report a live lease at a
                    // revision at which it was already revoked.
                    ResponseHeader header = headers.Header(history.CurrentRevision);
                    ValueTask<long> renewal = router.RenewAsync(request.ID, batch, ended.Token);
                    // Send the buffered responses now, so that a renewal that waits or fails does not delay them.
                    if (!renewal.IsCompletedSuccessfully)
                        await SendAsync(answers, responses, ended.Token);
                    long ttl = await UnlessRedirectedAsync(renewal, ended, context);
                    answers.Add(new LeaseKeepAliveResponse { Header = header, ID = request.ID, TTL = ttl });
                    foreach (long forwarded in batch.Forwarded)
                        answers.Add(new() { Header = header, ID = following.Dequeue().ID, TTL = forwarded });
                    batch.Forwarded = ArraySegment<long>.Empty;
                }
                while (following.TryDequeue(out request));
                context.Memory.PinConnection();
                await SendAsync(answers, responses, ended.Token);
                if (reserved > 0)
                {
                    context.Memory.Release(reserved);
                    (reserved, following, answers) = (0, [], []);
                }
            }
        }
        catch (OperationCanceledException) when (stopping.IsCancellationRequested)
        {
            throw EtcdError.Stopped.ToException();
        }
        catch (OperationCanceledException)
            when (ended.IsCancellationRequested && !context.Cancellation.IsCancellationRequested
                && (context.Redirected.IsCancellationRequested || !lost.IsCancellationRequested))
        {
            throw MemberProgress.Error.ToException();
        }
        catch (OperationCanceledException) when (lost.IsCancellationRequested)
        {
            throw EtcdError.NoLeader.ToException();
        }
        catch (OperationCanceledException) when (context.Cancellation.IsCancellationRequested)
        {
            throw EtcdError.Canceled.ToException();
        }
    }

    /// <summary>Returns a lease's remaining time, rounded down to seconds, or -1 if the lease does not exist.</summary>
    /// <exception cref="EtcdException">NotLeader, NoLeader, Timeout, PermissionDenied.</exception>
    public async ValueTask<LeaseTimeToLiveResponse> LeaseTimeToLiveAsync(
        LeaseTimeToLiveRequest request, CallContext context)
    {
        if (guard is not null)
            await guard.CheckAsync(context, LeaseAccess.Read, []);
        if (request.Keys)
        {
            long bytes = expirer.Store.ListBytesOf(request.ID, ResponseMemory.ListItemBytes);
            await ResponseMemory.ReserveMessageAsync(context, bytes);
        }
        LeaseTimeToLiveResponse? answer = await router.TimeToLiveAsync(request, context.Cancellation);
        if (answer?.Keys.Count > LongWork.ShortItemsMax)
            await lanes.EnterAsync(answer.Keys.Count, context.Cancellation);
        if (answer is null)
            answer = new LeaseTimeToLiveResponse { ID = request.ID, TTL = -1 };
        else if (guard is not null && request.Keys)
            await guard.CheckAsync(context, LeaseAccess.Read, [.. answer.Keys.Select(static key => key.Memory)]);
        answer.Header = headers.Header(history.CurrentRevision);
        return answer;
    }

    /// <summary>Lists all leases, earliest expiry first.</summary>
    /// <exception cref="EtcdException">PermissionDenied, or a linearizable read error.</exception>
    public async ValueTask<LeaseLeasesResponse> LeaseLeasesAsync(LeaseLeasesRequest request, CallContext context)
    {
        ArgumentNullException.ThrowIfNull(request);
        await readIndex.WaitAsync(context.Cancellation);
        await ResponseMemory.ReserveMessageAsync(context, expirer.Store.Count * ResponseMemory.ListItemBytes);
        // Even a few leases can have many keys to authorize.
        await (lanes.For(expirer.Store.Count) ?? lanes.Medium).EnterAsync(context.Cancellation);
        long[] ids = [.. expirer.IdsByExpiry()];
        if (guard is not null)
            await guard.CheckAsync(context, LeaseAccess.Read, ids.SelectMany(expirer.Store.EnumerateKeys));
        var answer = new LeaseLeasesResponse { Header = headers.Header(history.CurrentRevision) };
        answer.Leases.AddRange(ids.Select(static id => new LeaseStatus { ID = id }));
        return answer;
    }

    /// <summary>Returns whether a batch may grow. Beyond its first step, it needs spare memory.</summary>
    private static bool TryExtendBatch(int size, CallContext context, ref long reserved)
    {
        if (size % BatchStep != 0)
            return true;
        if (size >= RenewalBatch.SizeMax || !context.Memory.TryReserveSpare(BatchStepBytes))
            return false;
        reserved += BatchStepBytes;
        return true;
    }

    /// <summary>
    /// Waits for a renewal, but only briefly once the stream is redirected. A stream whose renewals succeed stays open:
    /// forwarding them needs no disk, and its client may have no other endpoint.
    /// </summary>
    private static async ValueTask<long> UnlessRedirectedAsync(
        ValueTask<long> renewal, CancellationTokenSource ended, CallContext context)
    {
        if (renewal.IsCompleted)
            return await renewal;
        CancellationToken redirected = context.Redirected;
        long ttl;
        using (redirected.Register(
            static ended => ((CancellationTokenSource)ended!).CancelAfter(RedirectedWaitMs), ended))
            ttl = await renewal;
        if (redirected.IsCancellationRequested)
            ended.CancelAfter(Timeout.Infinite);
        return ttl;
    }

    private async ValueTask<IMessage> ProposeAsync(InternalRaftRequest proposal, CallContext context)
    {
        if (guard is not null)
            await guard.StampAsync(context, proposal);
        return await proposer.ProposeAsync(proposal, context.Cancellation);
    }

    /// <summary>Creates a full header from the state machine's header, which contains at most the revision.</summary>
    private ResponseHeader Header(ResponseHeader? applied) =>
        headers.Header(applied is { Revision: > 0 } ? applied.Revision : history.CurrentRevision);

    private long PickId()
    {
        Span<byte> random = stackalloc byte[16];
        while (true)
        {
            // Guid uses the OS random generator and needs no OpenSSL. All but six of its bits are random.
            Guid.NewGuid().TryWriteBytes(random);
            long id = BinaryPrimitives.ReadInt64LittleEndian(random[8..]) & long.MaxValue;
            if (id != 0 && !expirer.Store.Contains(id))
                return id;
        }
    }

    private static async ValueTask SendAsync(
        List<LeaseKeepAliveResponse> answers, IResponseStream<LeaseKeepAliveResponse> responses,
        CancellationToken cancellation)
    {
        if (answers.Count > 0)
            await responses.WriteAsync(answers, cancellation);
        answers.Clear();
    }
}
