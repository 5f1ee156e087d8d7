using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Text;
using EtcdNet.Core.Auth;
using EtcdNet.Protocol.Wire;

namespace EtcdNet.Api.V2.Auth;

/// <summary>
/// Hashes and verifies passwords. Every v2 request carries its password, so successful verifications are cached.
/// Otherwise bcrypt would limit the request rate, and password guessing would starve legitimate clients.
/// </summary>
internal sealed class V2Passwords(int cost)
{
    // About 16,000 entries, or fewer with long user names.
    private const int CachedCharactersMax = 1_300_000;

    // One hasher per bcrypt cost. Static, so that all listeners of the process share its limit on concurrent hashing.
    private static readonly ConcurrentDictionary<int, Passwords> s_workers = new();

    private readonly byte[] _key = RandomNumberGenerator.GetBytes(32);

    // Maps a client and a stored hash to the HMAC of the password. A new password has a new hash, so entries never
    // become stale.
    private readonly ConcurrentDictionary<string, byte[]> _verified = new();
    private int _addedCharacters;

    private Passwords Workers => s_workers.GetOrAdd(cost, static value => new Passwords(value));

    /// <summary>Hashes a new password.</summary>
    public Task<string> HashAsync(string password, CancellationToken cancellation) =>
        Workers.HashAsync(password, cancellation);

    /// <summary>
    /// Returns whether this client has already verified this password against this hash. A wrong password removes the
    /// client's entry. Otherwise the response time would let it test passwords without the cost of bcrypt.
    /// </summary>
    public bool IsVerified(string client, string password, string hash)
    {
        string entry = EntryOf(client, hash);
        if (!_verified.TryGetValue(entry, out byte[]? known))
            return false;
        if (CryptographicOperations.FixedTimeEquals(known, Mac(password)))
            return true;
        _verified.TryRemove(entry, out _);
        return false;
    }

    /// <summary>Verifies a password with bcrypt and caches a match.</summary>
    public async Task<bool> VerifyAsync(string client, string password, string hash, CancellationToken cancellation)
    {
        byte[] bytes = Encoding.UTF8.GetBytes(hash);
        // After a cache miss, all concurrent requests of a client wait here. Most then find the password cached.
        if (!await Workers.VerifyAsync(client, password, bytes, cancellation, () => IsVerified(client, password, hash))
            .ConfigureAwait(false))
            return false;
        string entry = EntryOf(client, hash);
        if (!_verified.ContainsKey(entry) && Interlocked.Add(ref _addedCharacters, entry.Length) > CachedCharactersMax)
        {
            Volatile.Write(ref _addedCharacters, entry.Length);
            _verified.Clear();
        }
        _verified[entry] = Mac(password);
        return true;
    }

    private static string EntryOf(string client, string hash) => $"{hash}\n{client}";

    private byte[] Mac(string password) => HMACSHA256.HashData(_key, RawText.BytesOf(password).Span);
}
