using EtcdNet.Core.Calls;
using EtcdNet.Core.Policies;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.V3electionpb;
using EtcdNet.Protocol.V3lockpb;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Tls;
using EtcdNet.Transport;
using Google.Protobuf;
using Grpc.Core;

namespace EtcdNet.Api.Rpc;

/// <summary>Charges calls to the budget of their client, and rejects those that exceed it.</summary>
/// <param name="limiter">The budgets.</param>
/// <param name="verifiesCertificates">Whether client certificates are verified.</param>
internal sealed class LimitGate(ClientLimiter limiter, bool verifiesCertificates)
{
    /// <summary>
    /// Runs the handler of a <see cref="GrpcMethod.LargeUnary"/> method, which can be rejected without an exception.
    /// </summary>
    public async ValueTask<TResponse?> UnaryAsync<TRequest, TResponse>(
        TRequest request, GrpcCall call, CallContext context, Func<TRequest, CallContext, ValueTask<TResponse>> handler)
        where TRequest : class, IMessage
        where TResponse : class?
    {
        if (IsUnlimited(context))
            return await handler(request, context).ConfigureAwait(false);
        if (request is AuthenticateRequest)
            return await LogInAsync(request, context, handler).ConfigureAwait(false);
        ClientBudget budget = await EnterAsync(call, context).ConfigureAwait(false);
        if (request is AlarmRequest)
        {
            // Health checks list the alarms, so this call is never rejected. It is paced because it is replicated.
            Task delay = budget.PaceAsync(Allowance.Alarms, request.CalculateSize(), context.TimeLeft);
            budget.Leave();
            await DelayAsync(context, delay).ConfigureAwait(false);
            return await handler(request, context).ConfigureAwait(false);
        }
        // A deletion that can read loses its exemption with the allowance. Otherwise it would serve unlimited reads.
        if (ExemptRequests.IsDeletion(request)
            && (!ExemptRequests.MayRead(request) || budget.Allows(Allowance.DeletionReads)))
            return await DeleteAsync(request, context, budget, handler).ConfigureAwait(false);
        int size = request.CalculateSize();
        bool watches = request is LockRequest or CampaignRequest;
        EtcdError? error = budget.TryAdmit(size) ?? (watches ? budget.TryAddWatch() : null);
        bool holdsWatch = watches && error is null;
        TResponse? response = null;
        try
        {
            if (error is null)
            {
                response = await handler(request, context).ConfigureAwait(false);
                return response;
            }
        }
        catch (EtcdException exceeded) when (LimitErrors.IsLimit(exceeded))
        {
            error = new EtcdError(exceeded.Code, exceeded.Message);
        }
        finally
        {
            if (holdsWatch)
                budget.RemoveWatch();
            budget.Charge(response is IMessage message ? message.CalculateSize() : call.ResponseBytes);
            budget.Leave();
        }
        await budget.PaceRejectionAsync(size, context.TimeLeft).ConfigureAwait(false);
        call.Reject((StatusCode)error!.Code, error.Message);
        return null;
    }

    /// <summary>Runs the handler of a streaming method, and limits the rate of its responses.</summary>
    /// <param name="request">The request of a server stream; null for a bidirectional stream.</param>
    /// <param name="call">The call.</param>
    /// <param name="context">The context for the handler.</param>
    /// <param name="handler">Serves the stream.</param>
    public async Task StreamAsync<TResponse>(
        IMessage? request, GrpcCall call, CallContext context,
        Func<IResponseStream<TResponse>, CallContext, Task> handler)
        where TResponse : class, IMessage<TResponse>
    {
        var responses = new ResponseStream<TResponse>(call.Output);
        if (IsUnlimited(context))
        {
            await handler(responses, context).ConfigureAwait(false);
            return;
        }
        ClientBudget budget = await EnterAsync(call, context, isWatch: request is null).ConfigureAwait(false);
        bool holdsWatch = false;
        try
        {
            // A watch stream has no initial request. Its watches are admitted one by one.
            if (request is not null)
            {
                int size = request.CalculateSize();
                bool observes = request is LeaderRequest;
                if ((budget.TryAdmit(size) ?? (observes ? budget.TryAddWatch() : null)) is { } error)
                {
                    await budget.PaceRejectionAsync(size, context.TimeLeft).ConfigureAwait(false);
                    throw error.ToException();
                }
                holdsWatch = observes;
            }
            await handler(new ThrottledStream<TResponse>(responses, budget), context).ConfigureAwait(false);
        }
        finally
        {
            if (holdsWatch)
                budget.RemoveWatch();
            budget.Leave();
        }
    }

    /// <summary>
    /// Runs a deletion without rejecting it. A deletion that frees nothing still costs a Raft entry, so its response is
    /// delayed if the client sends too many.
    /// </summary>
    private static async ValueTask<TResponse> DeleteAsync<TRequest, TResponse>(
        TRequest request, CallContext context, ClientBudget budget,
        Func<TRequest, CallContext, ValueTask<TResponse>> handler)
        where TRequest : class, IMessage
        where TResponse : class?
    {
        long size = request.CalculateSize();
        IMessage? result = null;
        try
        {
            TResponse response = await handler(request, context).ConfigureAwait(false);
            result = response as IMessage;
            return response;
        }
        finally
        {
            Task delay = Task.CompletedTask;
            if (!ExemptRequests.HasFreed(result))
            {
                size += result?.CalculateSize() ?? 0;
                Allowance kind = ExemptRequests.MayRead(request) ? Allowance.DeletionReads : Allowance.EmptyDeletions;
                delay = budget.PaceAsync(kind, size, context.TimeLeft);
            }
            budget.Leave();
            await DelayAsync(context, delay).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Runs a login, which has no budget because its caller is not yet verified. Password hashing limits the rate of
    /// successful logins, but a login can fail without it, so failures are delayed.
    /// </summary>
    private async ValueTask<TResponse> LogInAsync<TRequest, TResponse>(
        TRequest request, CallContext context, Func<TRequest, CallContext, ValueTask<TResponse>> handler)
        where TRequest : class, IMessage
    {
        int size = request.CalculateSize();
        try
        {
            return await handler(request, context).ConfigureAwait(false);
        }
        catch (EtcdException)
        {
            await DelayAsync(context, limiter.PaceFailedLoginAsync(size, context.TimeLeft)).ConfigureAwait(false);
            throw;
        }
    }

    private static bool IsUnlimited(CallContext context) =>
        context is GrpcCallContext call && (call.Traits & RpcTraits.Unlimited) != 0;

    /// <summary>Waits for a delay, and keeps a delayed call out of the slow-request log.</summary>
    private static Task DelayAsync(CallContext context, Task delay)
    {
        if (!delay.IsCompleted && context is GrpcCallContext delayed)
            delayed.IsDelayed = true;
        return delay;
    }

    private async ValueTask<ClientBudget> EnterAsync(GrpcCall call, CallContext context, bool isWatch = false)
    {
        // Unlike authentication, limits also use the certificate of a call that came through a gateway. Otherwise a
        // client could avoid its limits by using one.
        string? name = verifiesCertificates && call.Connection?.ClientCertificate is { } certificate
            ? CertificateNames.CommonName(certificate)
            : null;
        ClientBudget budget = await limiter.EnterAsync(context, name, isWatch).ConfigureAwait(false);
        context.Budget = budget;
        return budget;
    }
}
