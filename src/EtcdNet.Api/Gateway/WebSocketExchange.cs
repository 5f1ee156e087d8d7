using System.Buffers;
using System.IO.Pipelines;
using System.Net.WebSockets;
using System.Security.Cryptography;
using System.Text;
using System.Text.Unicode;
using EtcdNet.Protocol;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace EtcdNet.Api.Gateway;

/// <summary>
/// Carries one gateway request over a WebSocket (RFC 6455). The client's messages form the body, and each response line
/// is one text message. Browsers cannot set WebSocket headers, so a token may be sent as the subprotocols <c>Bearer,
/// TOKEN</c> or in the cookie <c>token</c>.
/// </summary>
internal sealed class WebSocketExchange : GatewayExchange
{
    private const string AcceptSuffix = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
    private const string BearerProtocol = "Bearer";
    private const string TokenCookie = "token";
    private const int ReceiveBytes = 4096;
    private const int CloseReasonBytesMax = 123;

    // Further input stays in the transport, whose buffers the memory budget counts.
    private static readonly PipeOptions s_bodyOptions = new(
        pauseWriterThreshold: ReceiveBytes, resumeWriterThreshold: ReceiveBytes / 2, useSynchronizationContext: false);

    private readonly WebSocketConnection _connection;
    private readonly WebSocket _socket;
    private readonly CancellationToken _aborted;
    private readonly Pipe _body = new(s_bodyOptions);

    private WebSocketExchange(WebSocketConnection connection, WebSocket socket, CancellationToken aborted)
    {
        _connection = connection;
        _socket = socket;
        _aborted = aborted;
    }

    public override PipeReader Body => _body.Reader;

    public override BodyFraming Framing => BodyFraming.Chunks;

    public override CancellationToken Aborted => _aborted;

    public override bool IsClosedByClient => _socket.CloseStatus is not null;

    public static bool IsUpgrade(HttpRequest request) =>
        ExtendedConnect(request.HttpContext) is not null
        || (HttpMethods.IsGet(request.Method)
            && request.HttpContext.Features.Get<IHttpUpgradeFeature>() is { IsUpgradableRequest: true }
            && request.Headers.Upgrade.ToString().Equals("websocket", StringComparison.OrdinalIgnoreCase)
            && request.Headers.SecWebSocketKey.Count == 1);

    /// <summary>Upgrades the connection and runs the request to completion.</summary>
    /// <param name="context">The upgrade request.</param>
    /// <param name="closeTimeout">How long the closing handshake may take.</param>
    /// <param name="run">Serves the request.</param>
    public static async Task RunAsync(HttpContext context, TimeSpan closeTimeout, Func<GatewayExchange, Task> run)
    {
        string? protocol = TakeToken(context.Request);
        if (protocol is not null)
            context.Response.Headers.SecWebSocketProtocol = protocol;
        var stream = new WebSocketConnection(await AcceptAsync(context).ConfigureAwait(false));
        using var socket = WebSocket.CreateFromStream(stream, new() { IsServer = true, SubProtocol = protocol });
        using var gone = CancellationTokenSource.CreateLinkedTokenSource(context.RequestAborted);
        var exchange = new WebSocketExchange(stream, socket, gone.Token);
        Task receive = exchange.ReceiveAsync(gone, closeTimeout);
        try
        {
            await run(exchange).ConfigureAwait(false);
            await exchange.CloseAsync(WebSocketCloseStatus.NormalClosure, reason: null).ConfigureAwait(false);
            // Discard input until the client has closed its side too. Closing a TCP connection with unread input resets
            // it, and the client would lose the end of the response.
            await exchange.Body.CompleteAsync().ConfigureAwait(false);
            gone.CancelAfter(closeTimeout);
            await receive.ConfigureAwait(false);
        }
        finally
        {
            await gone.CancelAsync().ConfigureAwait(false);
            await receive.ConfigureAwait(false);
        }
    }

    public override void Begin(GrpcStatus code, string message, long? length)
    {
        // The HTTP status and headers were sent with the upgrade. Errors are reported in a WebSocket message.
    }

    public override ValueTask<bool> SendAsync(ReadOnlyMemory<byte> json, bool endsMessage) =>
        _connection.SendTextAsync(
            endsMessage && json.Span is [.., (byte)'\n'] ? json[..^1] : json, endsMessage, _aborted);

    /// <summary>Closes the socket with status 1011 and leaves the current message without its final frame.</summary>
    public override ValueTask AbortAsync(string reason)
    {
        Span<byte> truncated = stackalloc byte[CloseReasonBytesMax];
        Utf8.FromUtf16(reason, truncated, out _, out int length);
        return CloseAsync(WebSocketCloseStatus.InternalServerError, Encoding.UTF8.GetString(truncated[..length]));
    }

    /// <summary>
    /// Returns the request's extended CONNECT feature if it opens a WebSocket over HTTP/2 (RFC 8441), or null. Kestrel
    /// advertises this mechanism, and browsers then use it instead of an HTTP/1.1 upgrade.
    /// </summary>
    private static IHttpExtendedConnectFeature? ExtendedConnect(HttpContext context) =>
        context.Features.Get<IHttpExtendedConnectFeature>() is { IsExtendedConnect: true } connect
        && connect.Protocol.Equals("websocket", StringComparison.OrdinalIgnoreCase) ? connect : null;

    private static async Task<Stream> AcceptAsync(HttpContext context)
    {
        if (ExtendedConnect(context) is { } connect)
            return await connect.AcceptAsync().ConfigureAwait(false);
        IHeaderDictionary headers = context.Response.Headers;
        headers.SecWebSocketAccept = Accept(context.Request.Headers.SecWebSocketKey.ToString());
        headers.Upgrade = "websocket";
        headers.Connection = "Upgrade";
        return await context.Features.Get<IHttpUpgradeFeature>()!.UpgradeAsync().ConfigureAwait(false);
    }

    /// <summary>Computes Sec-WebSocket-Accept. RFC 6455 section 4.2.2 requires SHA-1.</summary>
    private static string Accept(string key)
    {
#pragma warning disable CA5350
        return Convert.ToBase64String(SHA1.HashData(Encoding.ASCII.GetBytes(key.Trim() + AcceptSuffix)));
#pragma warning restore CA5350
    }

    /// <summary>Copies a token from the subprotocols or the cookie to the Authorization header.</summary>
    /// <returns>The subprotocol to accept, if any.</returns>
    private static string? TakeToken(HttpRequest request)
    {
        string? protocol = null;
        if (request.Headers.SecWebSocketProtocol.ToString().Split(',', StringSplitOptions.TrimEntries)
            is [var scheme, var token]
            && scheme.Equals(BearerProtocol, StringComparison.OrdinalIgnoreCase))
        {
            request.Headers.Authorization = $"{BearerProtocol} {token}";
            protocol = scheme;
        }
        if (request.Cookies[TokenCookie] is { Length: > 0 } cookie && IsSameOrigin(request))
            request.Headers.Authorization = $"{BearerProtocol} {cookie}";
        return protocol;
    }

    /// <summary>
    /// Checks for a same-origin request. Browsers send cookies whichever page opens the socket, so other origins must
    /// not use the token cookie. etcd has no such check.
    /// </summary>
    private static bool IsSameOrigin(HttpRequest request) =>
        request.Headers.Origin.Count == 0
        || (Uri.TryCreate(request.Headers.Origin.ToString(), UriKind.Absolute, out Uri? page)
            && page.Authority.Equals(request.Host.Value, StringComparison.OrdinalIgnoreCase));

    private async Task ReceiveAsync(CancellationTokenSource gone, TimeSpan closeTimeout)
    {
        try
        {
            while (true)
            {
                ValueWebSocketReceiveResult part = await _socket
                    .ReceiveAsync(_body.Writer.GetMemory(), gone.Token).ConfigureAwait(false);
                if (part.MessageType == WebSocketMessageType.Close)
                    break;
                _body.Writer.Advance(part.Count);
                if (part.EndOfMessage)
                    _body.Writer.Write("\n"u8);
                // Once the reader has completed, the pipe discards what is written.
                await _body.Writer.FlushAsync(gone.Token).ConfigureAwait(false);
            }
            // Acknowledge the close frame before the request is canceled, because canceling a send aborts the socket.
            gone.CancelAfter(closeTimeout);
            await CloseAsync(WebSocketCloseStatus.NormalClosure, reason: null).ConfigureAwait(false);
        }
        catch (Exception error) when (error is OperationCanceledException or WebSocketException or IOException)
        {
            // The request has ended, or the client disconnected without a close frame.
        }
        _body.Writer.Complete();
        await gone.CancelAsync().ConfigureAwait(false);
    }

    private async ValueTask CloseAsync(WebSocketCloseStatus status, string? reason)
    {
        try
        {
            if (_socket.State is WebSocketState.Open or WebSocketState.CloseReceived)
                await _socket.CloseOutputAsync(status, reason, _aborted).ConfigureAwait(false);
        }
        catch (Exception error) when (error is OperationCanceledException or WebSocketException or IOException)
        {
            // The client has disconnected.
        }
    }
}
