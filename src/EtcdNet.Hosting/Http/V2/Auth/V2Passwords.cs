using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Text;
using EtcdNet.Server.Auth;

namespace EtcdNet.Hosting.Http.V2.Auth;

/// <summary>
/// Hashes and verifies passwords. Every v2 request carries its password, so successful verifications are cached.
/// Otherwise bcrypt would limit the request rate, and password guessing would starve legitimate clients.
/// </summary>
internal sealed class V2Passwords(int cost)
{
    private const int CachedMax = 4096;

    // One hasher per bcrypt cost. Static, so that all listeners of the process share its limit on concurrent hashing.
    private static readonly ConcurrentDictionary<int, Passwords> s_workers = new();

    private readonly byte[] _key = RandomNumberGenerator.GetBytes(32);

    // Maps a stored hash to the HMAC of its password. A new password has a new hash, so entries never become stale.
    private readonly ConcurrentDictionary<string, byte[]> _verified = new();

    private Passwords Workers => s_workers.GetOrAdd(cost, static value => new Passwords(value));

    /// <summary>Hashes a new password.</summary>
    public Task<string> HashAsync(string password, CancellationToken cancellation) =>
        Workers.HashAsync(password, cancellation);

    /// <summary>Returns whether this password was already verified against this hash.</summary>
    public bool IsVerified(string password, string hash) =>
        _verified.TryGetValue(hash, out byte[]? known) && CryptographicOperations.FixedTimeEquals(known, Mac(password));

    /// <summary>Verifies a password with bcrypt and caches a match.</summary>
    public async Task<bool> VerifyAsync(string client, string password, string hash, CancellationToken cancellation)
    {
        byte[] bytes = Encoding.UTF8.GetBytes(hash);
        if (!await Workers.VerifyAsync(client, password, bytes, cancellation).ConfigureAwait(false))
            return false;
        if (_verified.Count >= CachedMax)
            _verified.Clear();
        _verified[hash] = Mac(password);
        return true;
    }

    private byte[] Mac(string password) => HMACSHA256.HashData(_key, Encoding.UTF8.GetBytes(password));
}
