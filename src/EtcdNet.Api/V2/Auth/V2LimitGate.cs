using EtcdNet.Core.Policies;
using EtcdNet.Core.V2;
using Microsoft.AspNetCore.Http;
using Request = EtcdNet.Protocol.Etcdserverpb.Request;

namespace EtcdNet.Api.V2.Auth;

/// <summary>
/// Applies the client limits of the policy file to v2 requests. It runs after the permission check, which names the
/// client, and also counts denied requests.
/// </summary>
internal sealed class V2LimitGate(ClientLimiter limiter)
{
    /// <summary>Delays the rejection of a request whose password could not be checked.</summary>
    public Task PaceFailedLoginAsync(long bytes) => limiter.PaceFailedLoginAsync(bytes, timeLeft: null);

    /// <summary>Admits a request. Dispose the result when the response is complete.</summary>
    /// <param name="client">The client's verified name, if any.</param>
    /// <param name="permitted">A permitted request for a key; null for any other request.</param>
    /// <param name="bytes">The size of the request.</param>
    /// <exception cref="V2RejectedException">The client has exceeded a limit.</exception>
    public async ValueTask<V2Admission> EnterAsync(string? client, Request? permitted, long bytes)
    {
        ClientBudget budget = limiter.Enter(client);
        bool isWatch = permitted is { Wait: true, Quorum: false };
        Allowance? allowance = AllowanceOf(permitted, budget);
        if (allowance is Allowance.V2Refreshes)
            budget.Charge(Allowance.V2Refreshes, calls: 1, bytes);
        if (allowance is null && (budget.TryAdmit(bytes) ?? (isWatch ? budget.TryAddWatch() : null)) is { } error)
        {
            budget.Leave();
            await budget.PaceRejectionAsync(bytes, timeLeft: null).ConfigureAwait(false);
            throw new V2RejectedException(StatusCodes.Status429TooManyRequests, error.Message);
        }
        return new V2Admission(budget, allowance, isWatch, bytes);
    }

    // Refreshes and failed comparisons return the value, so they are exempt only within their allowance.
    private static Allowance? AllowanceOf(Request? request, ClientBudget budget) => request switch
    {
        { Method: "DELETE", PrevIndex: 0, PrevValue: "" } => Allowance.EmptyDeletions,
        { Method: "DELETE" } when budget.Allows(Allowance.DeletionReads) => Allowance.DeletionReads,
        // With prevExist=false, even a refresh creates a key.
        { HasPrevExist: true, PrevExist: false } => null,
        { Method: "PUT", Refresh: true } when budget.Allows(Allowance.V2Refreshes) => Allowance.V2Refreshes,
        _ => null,
    };
}
