using EtcdNet.Core.Auth;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Auth;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Leases;
using Google.Protobuf;

namespace EtcdNet.Core.Policies;

/// <summary>Proposes a Put or Txn unless it would exceed the quota of a prefix.</summary>
internal sealed class QuotaProposer(
    QuotaTracker tracker, QuotaLedger ledger, AuthGuard guard, LeaseStore leases, IProposer proposer,
    IReadIndexGate reads, TimeProvider time)
{
    // A write whose outcome is unknown may still be applied. If its space were released at once, a client with short
    // deadlines could exceed the quota.
    private static readonly TimeSpan s_unknownOutcomeHold = TimeSpan.FromSeconds(5);

    /// <exception cref="EtcdException">A quota is exceeded, or any error of a proposal.</exception>
    public ValueTask<IMessage> ProposeAsync(InternalRaftRequest request, CallContext call) =>
        tracker.Current is { } state && WriteGrowth.PrefixesOf(request, state.Usage.Prefixes) is { } affected
            ? ReserveAndProposeAsync(request, call, state, affected)
            : guard.ProposeAsync(proposer, request, call, CancellationToken.None);

    private async ValueTask<IMessage> ReserveAndProposeAsync(
        InternalRaftRequest request, CallContext call, QuotaState state, List<int> affected)
    {
        if (!state.Usage.IsCounted)
            await state.Settled.ConfigureAwait(false);
        if (!state.Usage.IsCounted)
            return await guard.ProposeAsync(proposer, request, call, CancellationToken.None).ConfigureAwait(false);
        if (guard.IsOn)
            await AuthorizeAsync(request, call).ConfigureAwait(false);
        QuotaLedger.Share[] shares = ledger.Reserve(request, affected, state.Quotas, state.Usage);
        bool isOutcomeUnknown = false;
        try
        {
            return await guard.ProposeAsync(proposer, request, call, CancellationToken.None).ConfigureAwait(false);
        }
        catch (EtcdException error) when (error.Code is GrpcStatus.DeadlineExceeded or GrpcStatus.Unavailable)
        {
            isOutcomeUnknown = true;
            throw;
        }
        finally
        {
            if (isOutcomeUnknown)
                _ = ReleaseLaterAsync(shares);
            else
                ledger.Release(shares);
        }
    }

    private async Task ReleaseLaterAsync(QuotaLedger.Share[] shares)
    {
        await Task.Delay(s_unknownOutcomeHold, time).ConfigureAwait(false);
        ledger.Release(shares);
    }

    /// <summary>
    /// Rejects an unauthorized write before it can reserve space or reveal a quota. It must not be proposed unchecked
    /// instead, because it may be authorized by the time it is applied.
    /// </summary>
    private async ValueTask AuthorizeAsync(InternalRaftRequest request, CallContext call)
    {
        for (bool isCurrent = false; ; isCurrent = true)
        {
            try
            {
                (AuthView auth, Caller caller) = await guard.AdmitAsync(call).ConfigureAwait(false);
                RequestPermissions.Check(auth, caller, leases, request);
                return;
            }
            catch (EtcdException error) when (!isCurrent && error.Code == GrpcStatus.PermissionDenied)
            {
                // This member may not have applied a recent grant yet.
                await reads.WaitAsync(call.Cancellation).ConfigureAwait(false);
            }
        }
    }
}
