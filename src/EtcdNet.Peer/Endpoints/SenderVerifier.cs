using System.Net;
using System.Runtime.CompilerServices;
using System.Text;
using EtcdNet.Peer.Transport;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Peer.Endpoints;

/// <summary>Why the sender of a request could not be verified.</summary>
/// <param name="Status">The HTTP status: 503 if a retry may succeed.</param>
/// <param name="Reason">The message for the caller and for the log.</param>
internal sealed record VerificationFailure(int Status, string Reason);

/// <summary>
/// Verifies that a request comes from the member that it names, by calling that member back at its registered peer
/// URLs (see <see cref="PendingRequests"/>). Headers and certificates do not prove this: member IDs are public, and
/// clients may have certificates from the same CA.
/// </summary>
internal sealed class SenderVerifier(PeerTransport transport)
{
    /// <summary>The most verifications in flight for one member. Further requests wait for a slot.</summary>
    public const int ConcurrencyMax = 2;

    private readonly ConditionalWeakTable<PeerLink, SemaphoreSlim> _slots = [];

    /// <summary>Returns null if the member confirms the request.</summary>
    /// <param name="context">The request.</param>
    /// <param name="user">The user that the request claims to be made for; empty for none.</param>
    public async Task<VerificationFailure?> VerifyAsync(HttpContext context, string user = "")
    {
        IHeaderDictionary headers = context.Request.Headers;
        if (!PeerHeaders.TryParseId(headers[PeerHeaders.From], out ulong from) || transport.Receiver.IsRemoved(from)
            || transport.FindMember(from) is not { Link: var link })
            return Forbidden("only members of the cluster may make this request");
        string nonce = headers[PeerHeaders.Nonce].ToString();
        if (nonce.Length != PendingRequests.NonceLength)
            return Forbidden($"the request has no proof that member {link.Name} sent it; upgrade that member");

        string digest = PendingRequests.Digest(nonce, context.Request.Path.Value!, user);
        SemaphoreSlim slots = _slots.GetValue(link, static _ => new SemaphoreSlim(ConcurrencyMax));
        using var watch = new IdleWatchdog(link.Options, context.RequestAborted);
        watch.Expect(link.Urls.All.Select(link.Options.ResponseTimeout).Append(link.Options.ForwardTimeout).Max());
        try
        {
            await slots.WaitAsync(watch.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            return Unavailable($"too many requests claim to come from member {link.Name}");
        }

        try
        {
            return await CallBackAsync(link, digest, nonce, watch.Token).ConfigureAwait(false);
        }
        finally
        {
            slots.Release();
        }
    }

    /// <summary>Calls all URLs at once, so that an unreachable one does not delay the result.</summary>
    private static async Task<VerificationFailure?> CallBackAsync(
        PeerLink link, string digest, string nonce, CancellationToken cancellation)
    {
        using var decided = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        Task<VerificationFailure?>[] calls =
            [.. link.Urls.All.Select(url => CallAsync(link, url, digest, nonce, decided.Token))];
        VerificationFailure? failure = Unavailable($"member {link.Name} has no peer URL");
        await foreach (Task<VerificationFailure?> call in Task.WhenEach(calls).ConfigureAwait(false))
        {
            failure = await call.ConfigureAwait(false);
            if (failure is not { Status: StatusCodes.Status503ServiceUnavailable })
                break;
        }

        await decided.CancelAsync().ConfigureAwait(false);
        await Task.WhenAll(calls).ConfigureAwait(false);
        return failure;
    }

    private static async Task<VerificationFailure?> CallAsync(
        PeerLink link, Uri url, string digest, string nonce, CancellationToken cancellation)
    {
        using HttpRequestMessage request = link.Request(HttpMethod.Get, url, PendingRequests.Path);
        request.Headers.Add(PeerHeaders.To, link.Name);
        request.Headers.Add(PeerHeaders.RequestDigest, digest);
        string reason;
        try
        {
            using HttpResponseMessage response = await link.Http.SendAsync(request, cancellation).ConfigureAwait(false);
            if (response.StatusCode == HttpStatusCode.Forbidden)
                return Forbidden($"member {link.Name} at {PeerUri.Text(url)} did not send this request");
            // Status 200 is not enough: a proxy or another service at the URL may return it for any path.
            byte[] body = await response.Content.ReadAsByteArrayAsync(cancellation).ConfigureAwait(false);
            if (response.StatusCode == HttpStatusCode.OK && body.SequenceEqual(Encoding.UTF8.GetBytes(nonce + "\n")))
                return null;
            reason = $"unexpected response with status {(int)response.StatusCode}";
        }
        catch (Exception error) when (error is HttpRequestException or IOException or ObjectDisposedException)
        {
            reason = PeerLink.Root(error);
        }
        catch (OperationCanceledException)
        {
            reason = "timed out";
        }

        return Unavailable($"cannot confirm the request with member {link.Name} at {PeerUri.Text(url)}: {reason}");
    }

    private static VerificationFailure Forbidden(string reason) => new(StatusCodes.Status403Forbidden, reason);

    private static VerificationFailure Unavailable(string reason) =>
        new(StatusCodes.Status503ServiceUnavailable, reason);
}
