using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;
using EtcdNet.Core.Membership;
using EtcdNet.Peer.Endpoints;
using EtcdNet.Peer.Transport;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdnetpb;
using Google.Protobuf;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Peer.Bootstrap;

/// <summary>
/// Exchanges join cards (<c>POST /etcdnet/join</c>). With a token, the request and the response carry an HMAC over a
/// nonce and the card. Without one, both ends need a certificate, which the TLS settings must verify.
/// </summary>
public sealed class JoinChannel : IDisposable
{
    /// <summary>The route on the peer port.</summary>
    public const string Path = "/etcdnet/join";

    private const string ProofHeader = "X-Etcdnet-Join-Proof";
    private const string Unproven = "the members do not have the same --etcdnet-join-token-file";
    private const int CardBytesMax = 256 << 10;

    private readonly HttpClient _http;
    private readonly Func<string?> _token;

    /// <param name="handler">Opens the connections.</param>
    /// <param name="timeout">The timeout of a request.</param>
    /// <param name="token">Returns the current token, or null if certificates are used instead.</param>
    public JoinChannel(SocketsHttpHandler handler, TimeSpan timeout, Func<string?> token)
    {
        // A name may soon resolve to another member.
        (handler.PooledConnectionLifetime, handler.AllowAutoRedirect) = (TimeSpan.FromSeconds(5), false);
        _http = new HttpClient(handler) { Timeout = timeout, MaxResponseContentBufferSize = CardBytesMax };
        _token = token;
    }

    /// <summary>Sends a card to all URLs at once, and waits for every outcome.</summary>
    public Task<JoinResponse[]> ExchangeAsync(IEnumerable<string> urls, JoinCard own, CancellationToken cancellation) =>
        Task.WhenAll(urls.Select(async url =>
        {
            try
            {
                return new JoinResponse(url, await ExchangeAsync(url, own, cancellation).ConfigureAwait(false));
            }
            catch (Exception error) when (error is HttpRequestException or IOException or OperationCanceledException)
            {
                cancellation.ThrowIfCancellationRequested();
                return new JoinResponse(
                    url, null, error is OperationCanceledException ? "request timed out" : PeerLink.Root(error))
                {
                    IsUnreachable = error.InnerException
                        is TimeoutException or SocketException { SocketErrorCode: not SocketError.ConnectionRefused },
                };
            }
        }));

    /// <summary>Authenticates a request for <see cref="Path"/>, and responds with this member's card, if any.</summary>
    public async Task HandleAsync(HttpContext context, Func<JoinCard, CancellationToken, Task<JoinCard?>> respond)
    {
        HttpRequest request = context.Request;
        string nonce = request.Headers[PeerHeaders.Nonce].ToString();
        try
        {
            if (!HttpMethods.IsPost(request.Method) || request.ContentLength is not <= CardBytesMax)
                throw new IOException("the request must post a card");
            using var received = new MemoryStream();
            await request.Body.CopyToAsync(received, 4096, context.RequestAborted).ConfigureAwait(false);
            (byte[] body, string? token) = (received.ToArray(), _token());
            string proof = Prove(token, "request " + nonce, body);
            if (!AreEqual(proof, request.Headers[ProofHeader])
                || (token is null && context.Connection.ClientCertificate is null))
            {
                await PlainText.WriteAsync(context, StatusCodes.Status403Forbidden, Unproven).ConfigureAwait(false);
                return;
            }
            if (await respond(Parse(body), context.RequestAborted).ConfigureAwait(false) is not { } own)
            {
                context.Response.StatusCode = StatusCodes.Status503ServiceUnavailable;
                return;
            }
            body = own.ToByteArray();
            context.Response.Headers[ProofHeader] = Prove(token, "response " + proof, body);
            (context.Response.ContentType, context.Response.ContentLength) = ("application/protobuf", body.Length);
            await context.Response.Body.WriteAsync(body, context.RequestAborted).ConfigureAwait(false);
        }
        catch (Exception error) when (error is IOException or OperationCanceledException)
        {
            if (!context.Response.HasStarted)
                context.Response.StatusCode = StatusCodes.Status400BadRequest;
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _http.Dispose();

    private async Task<JoinCard> ExchangeAsync(string url, JoinCard own, CancellationToken cancellation)
    {
        (byte[] body, string? token) = (own.ToByteArray(), _token());
        if (token is null && (EtcdUrl.TryParseList(url, out var parsed) is not null || !parsed[0].IsTls))
            throw new IOException("a peer URL without TLS needs --etcdnet-join-token-file");
        string nonce = RandomNumberGenerator.GetHexString(32), proof = Prove(token, "request " + nonce, body);
        using var request = new HttpRequestMessage(HttpMethod.Post, new Uri(PeerUri.ParseUsable(url), Path))
        {
            Content = new ByteArrayContent(body),
            Headers = { { PeerHeaders.Nonce, nonce }, { ProofHeader, proof } },
        };
        using HttpResponseMessage response = await _http.SendAsync(request, cancellation).ConfigureAwait(false);
        if (response.StatusCode == HttpStatusCode.NotFound)
            throw new IOException("this is not the peer URL of a member with --etcdnet-join");
        if (response.StatusCode == HttpStatusCode.ServiceUnavailable)
            throw new IOException("the member there is starting, waiting or removed, or this is its client URL");
        if (response.StatusCode is not (HttpStatusCode.OK or HttpStatusCode.Forbidden))
            throw new IOException($"HTTP status {(int)response.StatusCode}");
        body = await response.Content.ReadAsByteArrayAsync(cancellation).ConfigureAwait(false);
        return AreEqual(Prove(token, "response " + proof, body), response.Header(ProofHeader))
            ? Parse(body)
            : throw new IOException(Unproven);
    }

    // The URLs can end up in a Raft entry, which every member must be able to apply.
    private static JoinCard Parse(byte[] body) =>
        JoinCard.Parser.ParseFrom(body) is { Member: not { Record: null } } card
        && EtcdUrl.TryParseList(card.PeerUrls, out IReadOnlyList<EtcdUrl> urls) is null
        && urls.Select(static url => url.Text).SequenceEqual(card.PeerUrls)
            ? card
            : throw new IOException("the card is invalid");

    private static string Prove(string? token, string purpose, byte[] body) => token is null
        ? "certificate"
        : Convert.ToHexString(HMACSHA256.HashData(
            Encoding.UTF8.GetBytes(token), (byte[])[.. Encoding.UTF8.GetBytes(purpose + "\n"), .. body]));

    private static bool AreEqual(string expected, string? given) =>
        CryptographicOperations.FixedTimeEquals(Encoding.UTF8.GetBytes(expected), Encoding.UTF8.GetBytes(given ?? ""));
}
