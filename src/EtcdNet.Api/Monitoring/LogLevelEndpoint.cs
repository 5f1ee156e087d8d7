using System.Text.Json;
using EtcdNet.Api.Gateway;
using EtcdNet.Api.Http;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Options;
using EtcdNet.Core.Auth;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Logging;
using EtcdNet.StateMachine.Errors;
using Microsoft.AspNetCore.Http;
using Serilog;
using Serilog.Core;

namespace EtcdNet.Api.Monitoring;

/// <summary>
/// Changes the log level at run time on <c>PUT /config/local/log</c> with <c>{"Level":"DEBUG"}</c>. etcd 3.4 has this
/// endpoint; later releases removed it. A restart restores <c>--log-level</c>.
/// </summary>
/// <remarks>
/// With authentication enabled, <c>Authorization</c> must hold a root user's token. Otherwise any client may call it,
/// except web pages, which are recognized by <c>Origin</c> and could reach it through a user's browser.
/// </remarks>
internal sealed class LogLevelEndpoint(LoggingLevelSwitch level, IAdminAuthorizer access, ILogger log)
{
    public const string Path = "/config/local/log";

    private const int BodyBytesMax = 4096;

    private readonly ILogger _log = log.ForContext<LogLevelEndpoint>();

    public async Task HandleAsync(HttpContext context)
    {
        if (context.Request.Method != HttpMethods.Put)
        {
            context.Response.Headers.Allow = HttpMethods.Put;
            HttpResponseWriter.Text(context, StatusCodes.Status405MethodNotAllowed, "Method Not Allowed\n");
            return;
        }
        if (await AuthorizeAsync(context).ConfigureAwait(false) is var (status, reason))
        {
            Reject(context, reason, status);
            return;
        }
        if (await ReadLevelAsync(context).ConfigureAwait(false) is not { } name)
        {
            Reject(context, "Invalid json body");
            return;
        }
        if (!ZapLevel.TryParse(Present(name.ToLowerInvariant()), out var wanted))
        {
            Reject(context, $"Invalid log level {name}");
            return;
        }
        level.MinimumLevel = wanted;
        _log.With(("level", ZapLevel.Name(wanted)), ("remote", context.Connection.RemoteIpAddress?.ToString() ?? "@"))
            .Warning("a client changed the log level");
        context.Response.StatusCode = StatusCodes.Status204NoContent;
    }

    /// <summary>Returns the status and reason if the request is not authorized; otherwise null.</summary>
    private async ValueTask<(int Status, string Reason)?> AuthorizeAsync(HttpContext context)
    {
        bool isOpen = !access.IsAuthEnabled;
        try
        {
            string? token = BearerToken.Of(context.Request.Headers.Authorization);
            var caller = new CallContext { Token = token, Cancellation = context.RequestAborted };
            await access.RequireAdminAsync(caller).ConfigureAwait(false);
        }
        catch (EtcdException refused)
        {
            return (GatewayStatus.Of(refused.Code), refused.Message);
        }
        return (isOpen || !access.IsAuthEnabled) && context.Request.Headers.Origin.Count > 0
            ? (StatusCodes.Status403Forbidden, "Web pages cannot change the log level without authentication")
            : null;
    }

    private static void Reject(HttpContext context, string reason, int status = StatusCodes.Status400BadRequest) =>
        HttpResponseWriter.Write(context, status, "application/json", $"{{\"message\":{JsonText.Quote(reason)}}}");

    /// <summary>Maps the level names of etcd 3.4 to the current ones.</summary>
    private static string Present(string level) => level switch
    {
        "trace" => "debug",
        "notice" => "info",
        "warning" => "warn",
        "critical" => "fatal",
        _ => level,
    };

    private static async ValueTask<string?> ReadLevelAsync(HttpContext context)
    {
        var body = new byte[BodyBytesMax];
        var length = await context.Request.Body.ReadAtLeastAsync(
            body, BodyBytesMax, throwOnEndOfStream: false, context.RequestAborted).ConfigureAwait(false);
        try
        {
            using var document = JsonDocument.Parse(body.AsMemory(0, length));
            return document.RootElement is { ValueKind: JsonValueKind.Object } root
                && root.TryGetProperty("Level", out var value)
                && value.ValueKind == JsonValueKind.String ? value.GetString() : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }
}
