using EtcdNet.Hosting.Tls;
using EtcdNet.Server.V2;
using EtcdNet.StateMachine.Errors;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Serilog;

namespace EtcdNet.Hosting.Http.V2.Auth;

/// <summary>Authenticates v2 requests and checks their permissions. No error ever grants access.</summary>
/// <param name="service">The v2 store.</param>
/// <param name="clientCertAuth">Whether client certificates are verified and identify users.</param>
/// <param name="bcryptCost">The cost of new password hashes.</param>
/// <param name="log">The logger.</param>
internal sealed class V2Authorizer(V2Service service, bool clientCertAuth, int bcryptCost, ILogger log)
{
    private readonly V2AuthRecords _records = new(service);
    private bool _hasLoggedInvalidRecord;

    /// <summary>Hashes and verifies passwords.</summary>
    public V2Passwords Passwords { get; } = new(bcryptCost);

    /// <summary>The logger for auth events.</summary>
    public ILogger Log { get; } = log.ForContext<V2Authorizer>();

    /// <summary>
    /// Returns the client's access to a key, given without the /1 prefix. GET and HEAD require read permission, and
    /// all other methods require write permission.
    /// </summary>
    /// <exception cref="V2RejectedException">The permissions could not be checked.</exception>
    public async ValueTask<V2KeyAccess> KeyAccessAsync(HttpContext context, string key, bool recursive)
    {
        CancellationToken cancellation = context.RequestAborted;
        try
        {
            if (!await _records.IsEnabledAsync(cancellation).ConfigureAwait(false))
                return V2KeyAccess.Granted;
            // The store resolves "..", so "/app/../secret" would match the pattern "/app/*" but access "/secret".
            if (key.Contains("..", StringComparison.Ordinal) && Array.IndexOf(key.Split('/'), "..") >= 0)
                return V2KeyAccess.Denied;
            V2User? user = await AuthenticateAsync(context).ConfigureAwait(false);
            if (user is null && AuthorizationOf(context).Length > 0)
                return V2KeyAccess.Denied;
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
                    return V2KeyAccess.Granted;
            }
            if (allowsKey)
                return V2KeyAccess.DirectoryOnly;
            Log.Debug("denied v2 access to {Key} for {UserName}", key, user?.Name ?? V2Names.Guest);
            return V2KeyAccess.Denied;
        }
        catch (Exception error) when (error is EtcdException or V2AuthException)
        {
            throw Reject(error);
        }
    }

    /// <summary>Returns whether the client has the root role or authentication is disabled.</summary>
    /// <exception cref="V2RejectedException">The permissions could not be checked.</exception>
    public async ValueTask<bool> HasRootAccessAsync(HttpContext context)
    {
        try
        {
            return !await _records.IsEnabledAsync(context.RequestAborted).ConfigureAwait(false)
                || await AuthenticateAsync(context).ConfigureAwait(false) is { HasRootRole: true };
        }
        catch (Exception error) when (error is EtcdException or V2AuthException)
        {
            throw Reject(error);
        }
    }

    /// <summary>
    /// Returns the user of the request's password if a permission check has already verified it, and otherwise null.
    /// </summary>
    /// <exception cref="V2RejectedException">The user could not be read.</exception>
    public async ValueTask<string?> VerifiedUserAsync(HttpContext context)
    {
        try
        {
            return V2BasicCredentials.Parse(AuthorizationOf(context)) is { } basic
                && await _records.IsEnabledAsync(context.RequestAborted).ConfigureAwait(false)
                && await _records.UserAsync(basic.Name, context.RequestAborted).ConfigureAwait(false) is { } user
                && Passwords.IsVerified(basic.Password, user.Password) ? basic.Name : null;
        }
        catch (Exception error) when (error is EtcdException or V2AuthException)
        {
            throw Reject(error);
        }
    }

    /// <summary>
    /// Returns the common name of the client's verified certificate, or null. etcd also accepts the names of its
    /// issuers as users.
    /// </summary>
    public string? CertificateName(HttpContext context) =>
        clientCertAuth && context.Features.Get<ITlsConnectionFeature>()?.ClientCertificate is { } leaf
            ? CertificateNames.CommonName(leaf)
            : null;

    /// <summary>Returns the client's address and port.</summary>
    public static string RemoteOf(HttpContext context) =>
        $"{context.Connection.RemoteIpAddress}:{context.Connection.RemotePort}";

    private static string AuthorizationOf(HttpContext context) =>
        context.Request.Headers.Authorization is { Count: > 0 } values ? values[0] ?? "" : "";

    private async ValueTask<V2User?> AuthenticateAsync(HttpContext context)
    {
        string header = AuthorizationOf(context);
        if (header.Length > 0)
        {
            return V2BasicCredentials.Parse(header) is { } basic
                ? await VerifyAsync(context, basic.Name, basic.Password).ConfigureAwait(false)
                : null;
        }
        return CertificateName(context) is { } name
            ? await _records.UserAsync(name, context.RequestAborted).ConfigureAwait(false)
            : null;
    }

    private async ValueTask<V2User?> VerifyAsync(HttpContext context, string name, string password)
    {
        CancellationToken cancellation = context.RequestAborted;
        V2User? user = await _records.UserAsync(name, cancellation).ConfigureAwait(false);
        if (user is null || Passwords.IsVerified(password, user.Password))
            return user;
        string client = Server.Auth.Passwords.ClientOf(name, RemoteOf(context));
        if (!await Passwords.VerifyAsync(client, password, user.Password, cancellation).ConfigureAwait(false))
        {
            Log.Warning("incorrect password for v2 user {UserName}", name);
            return null;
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
