using EtcdNet.Core.Logging;
using EtcdNet.Core.V2;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Tls;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Serilog;
using Request = EtcdNet.Protocol.Etcdserverpb.Request;

namespace EtcdNet.Api.V2.Auth;

/// <summary>Authenticates v2 requests and checks their permissions. No error ever grants access.</summary>
/// <param name="service">The v2 store.</param>
/// <param name="clientCertAuth">Whether client certificates are verified and identify users.</param>
/// <param name="bcryptCost">The cost of new password hashes.</param>
/// <param name="log">The logger.</param>
internal sealed class V2Authorizer(V2Service service, bool clientCertAuth, int bcryptCost, ILogger log)
{
    private readonly V2AuthRecords _records = new(service);
    private readonly LogThrottle _failedLogins = new(TimeProvider.System);
    private bool _hasLoggedInvalidRecord;

    /// <summary>Hashes and verifies passwords.</summary>
    public V2Passwords Passwords { get; } = new(bcryptCost);

    /// <summary>The client limits; null without a policy file.</summary>
    public required V2LimitGate? Limits { get; init; }

    /// <summary>The logger for auth events.</summary>
    public ILogger Log { get; } = log.ForContext<V2Authorizer>();

    /// <summary>
    /// Returns the client's access to a key, given without the /1 prefix. GET and HEAD require read permission, and
    /// all other methods require write permission. Also returns the authenticated user, if any. Pass it as
    /// <c>verified</c> to check the same request again, so that an unchanged password needs no second verification.
    /// </summary>
    /// <exception cref="V2RejectedException">The permissions could not be checked.</exception>
    public async ValueTask<(V2KeyAccess Access, V2User? User)> KeyAccessAsync(
        HttpContext context, string key, bool recursive, V2User? verified = null)
    {
        CancellationToken cancellation = context.RequestAborted;
        try
        {
            if (!await _records.IsEnabledAsync(cancellation).ConfigureAwait(false))
                return (V2KeyAccess.Granted, null);
            // The store resolves "..", so "/app/../secret" would match the pattern "/app/*" but access "/secret".
            if (key.Contains("..", StringComparison.Ordinal) && Array.IndexOf(key.Split('/'), "..") >= 0)
                return (V2KeyAccess.Denied, null);
            V2User? user = await AuthenticateAsync(context, verified).ConfigureAwait(false);
            if (user is null && AuthorizationOf(context).Length > 0)
                return (V2KeyAccess.Denied, null);
            bool write = context.Request.Method is not ("GET" or "HEAD");
            string[] roles = user is null ? [V2Names.Guest] : user.Roles ?? [];
            string plainKey = key == "/" ? key : key.TrimEnd('/');
            bool allowsKey = false, allowsPlainKey = false;
            foreach (string name in roles)
            {
                if (await _records.RoleAsync(name, cancellation).ConfigureAwait(false) is not { } role)
                    continue;
                // Recursive access requires a prefix pattern such as "/app/*". etcd exempts guests from this rule, but
                // this server does not.
                allowsKey |= role.Allows(key, write, recursive);
                allowsPlainKey |= role.Allows(plainKey, write, recursive: false);
                if (allowsKey && allowsPlainKey)
                    return (V2KeyAccess.Granted, user);
            }
            if (allowsKey)
                return (V2KeyAccess.DirectoryOnly, user);
            Log.Debug("denied v2 access to {Key} for {UserName}", key, user?.Name ?? V2Names.Guest);
            return (V2KeyAccess.Denied, user);
        }
        catch (Exception error) when (error is EtcdException or V2AuthException)
        {
            throw Reject(error);
        }
    }

    /// <summary>Admits a request under the client limits, after a permission check has identified its user.</summary>
    /// <exception cref="V2RejectedException">The client has exceeded a limit.</exception>
    public ValueTask<V2Admission> AdmitAsync(HttpContext context, V2User? user, Request? permitted, long bytes) =>
        Limits?.EnterAsync(PolicyName(context, user), permitted, bytes) ?? default;

    /// <summary>
    /// Admits an administrative request under the client limits, and returns whether the client has the root role or
    /// authentication is disabled.
    /// </summary>
    /// <exception cref="V2RejectedException">The permissions could not be checked, or a limit is exceeded.</exception>
    public async ValueTask<bool> HasRootAccessAsync(HttpContext context)
    {
        try
        {
            bool isEnabled = await _records.IsEnabledAsync(context.RequestAborted).ConfigureAwait(false);
            V2User? user = isEnabled ? await AuthenticateAsync(context).ConfigureAwait(false) : null;
            bool isRoot = !isEnabled || user is { HasRootRole: true };
            long bytes = isRoot ? DeclaredBytes(context) : 0;
            (await AdmitAsync(context, user, permitted: null, bytes).ConfigureAwait(false)).Dispose();
            return isRoot;
        }
        catch (Exception error) when (error is EtcdException or V2AuthException)
        {
            throw Reject(error);
        }
    }

    /// <summary>Returns the client's address and port.</summary>
    public static string RemoteOf(HttpContext context) =>
        $"{context.Connection.RemoteIpAddress}:{context.Connection.RemotePort}";

    // Only the client's own certificate identifies a user. etcd also accepts the names of its issuers.
    private string? CertificateName(HttpContext context) =>
        clientCertAuth && context.Features.Get<ITlsConnectionFeature>()?.ClientCertificate is { } leaf
            ? CertificateNames.CommonName(leaf)
            : null;

    // v2 users are managed separately, by anyone until v2 authentication is enabled. Without the prefix, a client could
    // use the budget of a v3 user or a certificate by creating a v2 user with that name.
    private string? PolicyName(HttpContext context, V2User? user) =>
        user is not null && AuthorizationOf(context).Length > 0 ? $"v2:{user.Name}" : CertificateName(context);

    // The length is capped, because a client can declare any length without sending the body.
    private long DeclaredBytes(HttpContext context) =>
        Math.Min(context.Request.ContentLength ?? 0, service.RequestBytesMax);

    private static string AuthorizationOf(HttpContext context) =>
        context.Request.Headers.Authorization is { Count: > 0 } values ? values[0] ?? "" : "";

    private async ValueTask<V2User?> AuthenticateAsync(HttpContext context, V2User? verified = null)
    {
        string header = AuthorizationOf(context);
        if (header.Length > 0)
        {
            return V2BasicCredentials.Parse(header) is { } basic
                ? await VerifyAsync(context, basic.Name, basic.Password, verified).ConfigureAwait(false)
                : null;
        }
        return CertificateName(context) is { } name
            ? await _records.UserAsync(name, context.RequestAborted).ConfigureAwait(false)
            : null;
    }

    private async ValueTask<V2User?> VerifyAsync(HttpContext context, string name, string password, V2User? verified)
    {
        CancellationToken cancellation = context.RequestAborted;
        V2User? user = await _records.UserAsync(name, cancellation).ConfigureAwait(false);
        if (user is null || (verified is not null && verified.Password == user.Password))
            return user;
        string client = Core.Auth.Passwords.ClientOf(name, RemoteOf(context));
        if (Passwords.IsVerified(client, password, user.Password))
            return user;
        try
        {
            if (!await Passwords.VerifyAsync(client, password, user.Password, cancellation).ConfigureAwait(false))
            {
                _failedLogins.Admit(Log, client)?.Warning("incorrect password for v2 user {UserName}", name);
                return null;
            }
        }
        catch (EtcdException) when (Limits is not null)
        {
            await Limits.PaceFailedLoginAsync(DeclaredBytes(context)).ConfigureAwait(false);
            throw;
        }
        // Read the user again. Verification can wait for seconds, during which the password or the roles may change.
        V2User? current = await _records.UserAsync(name, cancellation).ConfigureAwait(false);
        return current?.Password == user.Password ? current : null;
    }

    private V2RejectedException Reject(Exception error)
    {
        if (error is EtcdException failure)
            return V2Rejections.Unchecked(failure);
        if (!Interlocked.Exchange(ref _hasLoggedInvalidRecord, true))
            Log.Warning("rejecting v2 requests whose permissions cannot be checked: {Reason}", error.Message);
        return new V2RejectedException(StatusCodes.Status503ServiceUnavailable, "auth: A stored record is invalid.");
    }
}
