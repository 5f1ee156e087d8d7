using EtcdNet.Api.V2.Auth;
using EtcdNet.Core;
using EtcdNet.Core.Auth;
using EtcdNet.Core.Calls;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Tls;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace EtcdNet.Api.V2;

/// <summary>
/// Checks the credentials of a v2 request against v3 authentication. Membership is shared by both APIs, so v2 must not
/// be a way around the root role. It accepts a v3 user's password, a v3 token or a client certificate.
/// </summary>
internal sealed class AdminCredentials(RunningMember member, bool certificatesAreUsers)
{
    private const string Basic = "Basic ";

    /// <summary>
    /// Returns the call context with which to invoke v3 services as this client, or null if v3 authentication does not
    /// grant the client root access.
    /// </summary>
    public async ValueTask<CallContext?> AuthorizeAsync(HttpContext context)
    {
        var certificate = context.Features.Get<ITlsConnectionFeature>()?.ClientCertificate;
        string remote = V2Authorizer.RemoteOf(context);
        try
        {
            var call = new CallContext
            {
                Token = await TokenAsync(context, remote).ConfigureAwait(false),
                CertificateUser =
                    certificatesAreUsers && certificate is not null ? CertificateNames.CommonName(certificate) : null,
                Remote = remote,
                Cancellation = context.RequestAborted,
            };
            await member.Administration.RequireAdminAsync(call).ConfigureAwait(false);
            return call;
        }
        catch (EtcdException error)
        {
            if (error.Code is Protocol.GrpcStatus.Unavailable or Protocol.GrpcStatus.ResourceExhausted)
                throw V2Rejections.Unchecked(error);
            return null;
        }
    }

    private async ValueTask<string?> TokenAsync(HttpContext context, string remote)
    {
        string? header = context.Request.Headers.Authorization;
        if (header is null || !member.Administration.IsAuthEnabled)
            return null;
        if (!header.StartsWith(Basic, StringComparison.OrdinalIgnoreCase))
            return BearerToken.Of(header);
        if (V2BasicCredentials.Parse(header) is not var (name, password))
            throw EtcdError.InvalidAuthToken.ToException();
        AuthenticateResponse login = await member.Services.Auth.AuthenticateAsync(
            new AuthenticateRequest { Name = name, Password = password },
            new CallContext { Remote = remote, Cancellation = context.RequestAborted }).ConfigureAwait(false);
        return login.Token;
    }
}
