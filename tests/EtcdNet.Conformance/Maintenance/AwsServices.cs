using EtcdNet.Host.Tests.Backups;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Conformance.Maintenance;

/// <summary>Mocks of the services that issue credentials: STS, SSO, and the container endpoint.</summary>
internal static class AwsServices
{
    public const string Secret = "issued-secret";
    public const string SessionToken = "issued-session-token";
    public const string IdentityToken = "the.identity.token";

    public const string CredentialsJson = $$"""
        { "Version": 1, "Code": "Success", "AccessKeyId": "key", "SecretAccessKey": "{{Secret}}",
          "Token": "{{SessionToken}}", "SessionToken": "{{SessionToken}}", "Expiration": "2099-01-01T00:00:00Z" }
        """;

    private const string SsoJson = $$"""
        { "roleCredentials": { "accessKeyId": "key", "secretAccessKey": "{{Secret}}",
          "sessionToken": "{{SessionToken}}", "expiration": 4070908800000 } }
        """;

    /// <summary>Starts all services on one loopback port. Each checks the proof of identity that it requires.</summary>
    public static async Task<S3Store> StartAsync()
    {
        S3Store server = await S3Store.StartAsync();
        server.Before = async context => await ResponseAsync(context.Request) is { } body
            ? await S3Store.RespondAsync(context, body)
            : await S3Store.RespondAsync(
                context,
                "<ErrorResponse><Error><Code>AccessDenied</Code><Message>Not trusted</Message></Error></ErrorResponse>",
                403);
        return server;
    }

    private static async Task<string?> ResponseAsync(HttpRequest request)
    {
        if (request.HasFormContentType)
        {
            IFormCollection form = await request.ReadFormAsync();
            bool isTrusted = form["Action"] == "AssumeRole"
                ? request.Headers.Authorization.ToString().Contains("Credential=source/", StringComparison.Ordinal)
                : form["WebIdentityToken"] == IdentityToken;
            return isTrusted ? StsResponse(form["Action"].ToString()) : null;
        }
        return request.Path.Value!.TrimEnd('/') switch
        {
            "/container" when request.Headers.Authorization == IdentityToken => CredentialsJson,
            "/federation/credentials" when request.Headers["x-amz-sso_bearer_token"] == IdentityToken => SsoJson,
            _ => null,
        };
    }

    private static string StsResponse(string action) => $"""
        <{action}Response><{action}Result><Credentials>
        <AccessKeyId>key</AccessKeyId><SecretAccessKey>{Secret}</SecretAccessKey>
        <SessionToken>{SessionToken}</SessionToken><Expiration>2099-01-01T00:00:00Z</Expiration>
        </Credentials></{action}Result></{action}Response>
        """;
}
