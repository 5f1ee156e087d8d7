using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Text;

namespace EtcdNet.Peer.Transport;

/// <summary>
/// The requests in flight that this member confirms as its own when their receiver calls back. Each request carries a
/// random nonce. The receiver sends a digest of the request, and this member returns the nonce. Thread-safe.
/// </summary>
internal sealed class PendingRequests
{
    /// <summary>The route on which a member confirms its requests.</summary>
    public const string Path = "/etcdnet/confirm";

    /// <summary>The number of hexadecimal digits in a nonce.</summary>
    public const int NonceLength = 64;

    private readonly ConcurrentDictionary<string, Registration> _requests = new(StringComparer.Ordinal);

    /// <summary>
    /// Returns the hash that identifies a request in its receiver's callback. It covers the path and the user, so that
    /// the nonce cannot be reused for another path or user.
    /// </summary>
    /// <param name="nonce">The request's nonce.</param>
    /// <param name="path">The request's path.</param>
    /// <param name="user">The user that the request is made for; empty for none.</param>
    public static string Digest(string nonce, string path, string user) => Convert.ToHexStringLower(
        SHA256.HashData(Encoding.UTF8.GetBytes($"{nonce}\n{Uri.EscapeDataString(path)}\n{user}")));

    /// <summary>
    /// Adds a nonce and the user to a request. This member confirms the request to its receiver's callback until the
    /// returned object is disposed.
    /// </summary>
    /// <param name="request">The request, which has not been sent yet.</param>
    /// <param name="receiver">The ID of the member that the request is sent to.</param>
    /// <param name="user">The user that the request is made for; empty for none.</param>
    public IDisposable Register(HttpRequestMessage request, ulong receiver, string user = "")
    {
        string nonce = RandomNumberGenerator.GetHexString(NonceLength, lowercase: true);
        Uri url = request.RequestUri!;
        request.Headers.Add(PeerHeaders.Nonce, nonce);
        if (user.Length > 0)
            request.Headers.Add(PeerHeaders.User, Uri.EscapeDataString(user));
        var registration = new Registration(this, Digest(nonce, url.AbsolutePath, user), nonce, receiver, url);
        _requests[registration.Key] = registration;
        return registration;
    }

    /// <summary>
    /// Returns the nonce of the pending request with this digest if it was sent to the given member, and otherwise
    /// null. This keeps a receiver from replaying the request to another member. It is enough that either the member's
    /// ID or one of its URLs matches the request's destination, because this member's member list may be out of date.
    /// </summary>
    public string? Confirm(string digest, ulong receiver, IEnumerable<string> receiverUrls) =>
        _requests.TryGetValue(digest, out Registration? request)
        && (request.Receiver == receiver || receiverUrls.Any(request.WasSentTo)) ? request.Nonce : null;

    private sealed record Registration(PendingRequests Owner, string Key, string Nonce, ulong Receiver, Uri Url)
        : IDisposable
    {
        public bool WasSentTo(string peerUrl) =>
            PeerUri.Parse(peerUrl) is { } parsed && PeerUri.Text(parsed) == PeerUri.Text(Url);

        public void Dispose() => Owner._requests.TryRemove(Key, out _);
    }
}
