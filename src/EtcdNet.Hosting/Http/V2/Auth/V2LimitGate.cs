using EtcdNet.Server.Policies;
using EtcdNet.Server.V2;
using Microsoft.AspNetCore.Http;
using Request = EtcdNet.Protocol.Etcdserverpb.Request;

namespace EtcdNet.Hosting.Http.V2.Auth;

/// <summary>
/// Applies the client limits of the policy file to v2 requests. Call it only after a permission check, whatever its
/// result. Otherwise the client name in a rejection would let callers test passwords without the cost of bcrypt.
/// </summary>
internal sealed class V2LimitGate(ClientLimiter limiter, V2Authorizer authorizer)
{
    // v2 users are managed separately, by anyone until v2 authentication is enabled. Without the prefix, a client could
    // use the budget of a v3 user or a certificate by creating a v2 user with that name.
    private const string UserPrefix = "v2:";

    /// <summary>Admits an administrative request, which counts toward the request rate.</summary>
    /// <exception cref="V2RejectedException">The client has exceeded a limit.</exception>
    public async ValueTask AdmitAsync(HttpContext context) =>
        (await EnterAsync(context, bytes: 0, allowance: null, isWatch: false).ConfigureAwait(false)).Dispose();

    /// <summary>Admits a request for a key. Dispose the result when the response is complete.</summary>
    /// <exception cref="V2RejectedException">The client has exceeded a limit.</exception>
    public ValueTask<V2Admission> EnterAsync(HttpContext context, Request request, V2KeyAccess access) =>
        access == V2KeyAccess.Denied
            ? EnterAsync(context, request.CalculateSize(), allowance: null, isWatch: false)
            : EnterAsync(context, request.CalculateSize(), AllowanceOf(request), request.Wait && !request.Quorum);

    private static Allowance? AllowanceOf(Request request) => request switch
    {
        { Method: "DELETE" } => Allowance.V2Deletions,
        // With prevExist=false, a refresh creates a key.
        { Method: "PUT", Refresh: true } and not { HasPrevExist: true, PrevExist: false } => Allowance.V2Refreshes,
        _ => null,
    };

    private async ValueTask<V2Admission> EnterAsync(HttpContext context, long bytes, Allowance? allowance, bool isWatch)
    {
        string? user = await authorizer.VerifiedUserAsync(context).ConfigureAwait(false);
        ClientBudget budget = limiter.Enter(user is null ? authorizer.CertificateName(context) : UserPrefix + user);
        if (allowance is { } kind)
        {
            await budget.PaceAsync(kind, bytes, timeLeft: null).ConfigureAwait(false);
        }
        else if ((budget.TryAdmit(bytes) ?? (isWatch ? budget.TryAddWatch() : null)) is { } error)
        {
            budget.Leave();
            await budget.PaceRejectionAsync(bytes, timeLeft: null).ConfigureAwait(false);
            throw new V2RejectedException(StatusCodes.Status429TooManyRequests, error.Message);
        }
        return new V2Admission(budget, allowance, isWatch);
    }
}
