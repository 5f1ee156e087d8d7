using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text.Json;
using EtcdNet.Runtime;
using EtcdNet.StateMachine.Auth;
using EtcdNet.StateMachine.Errors;
using Microsoft.IdentityModel.JsonWebTokens;
using Microsoft.IdentityModel.Tokens;

namespace EtcdNet.Core.Auth;

/// <summary>
/// Issues and validates JWTs (RFC 7519) with the claims <c>username</c>, <c>revision</c> and <c>exp</c>. Members keep
/// only a cache of verified signatures. A token issued before a change to users or permissions is rejected as stale,
/// and the client logs in again.
/// </summary>
public sealed class JwtTokens(JwtOptions options, TimeProvider time) : ITokenProvider
{
    private const string UserClaim = "username";
    private const string RevisionClaim = "revision";
    private const string ExpiryClaim = "exp";
    private const string NotBeforeClaim = "nbf";
    private const int CachedTokensMax = 1024;
    private const int CachedTokenLengthMax = 1024;

    // Verifying a signature takes far longer than most requests. A token's hash code selects its slot.
    private readonly VerifiedToken?[] _verified = new VerifiedToken?[CachedTokensMax];
    private readonly JsonWebTokenHandler _handler = new() { SetDefaultTimesOnTokenCreation = false };

    /// <inheritdoc/>
    public string NewPrefix() => "";

    /// <inheritdoc/>
    public string Issue(string user, ulong revision, string applied)
    {
        SigningCredentials signer = options.Keys().Signer
            ?? throw new EtcdException(Protocol.GrpcStatus.Unknown, "auth: token signing attempted with verify-only key");
        return _handler.CreateToken(new SecurityTokenDescriptor
        {
            Claims = new Dictionary<string, object> { [UserClaim] = user, [RevisionClaim] = (long)revision },
            Expires = (WallClock.Now(time) + options.Lifetime).UtcDateTime,
            SigningCredentials = signer,
        });
    }

    /// <inheritdoc/>
    public async ValueTask<Caller?> IdentifyAsync(string token, ulong revision, CancellationToken cancellation)
    {
        JwtKeys keys = options.Keys();
        int slot = (int)((uint)token.GetHashCode(StringComparison.Ordinal) % CachedTokensMax);
        if (Volatile.Read(ref _verified[slot]) is not { } verified || !verified.Is(token, keys))
        {
            TokenValidationResult result = await _handler.ValidateTokenAsync(token, keys.Rules).ConfigureAwait(false);
            if (!result.IsValid || result.SecurityToken is not JsonWebToken valid
                || Read(token, keys, valid.EncodedPayload) is not { } read)
                return null;
            verified = read;
            if (token.Length <= CachedTokenLengthMax)
                Volatile.Write(ref _verified[slot], verified);
        }
        double now = WallClock.Between(DateTimeOffset.UnixEpoch, WallClock.Now(time)).TotalSeconds;
        return now >= verified.Expires || now < verified.Begins ? null : verified.Caller;
    }

    /// <summary>
    /// Reads the claims of a token whose signature is valid. As in etcd, a claim of the wrong type invalidates the
    /// token.
    /// </summary>
    private static VerifiedToken? Read(string token, JwtKeys keys, string payload)
    {
        try
        {
            using var document = JsonDocument.Parse(Base64UrlEncoder.DecodeBytes(payload));
            JsonElement claims = document.RootElement;
            if (!TryReadTime(claims, ExpiryClaim, out double? expires)
                || !TryReadTime(claims, NotBeforeClaim, out double? begins))
                return null;
            if (!claims.TryGetProperty(UserClaim, out JsonElement user) || user.ValueKind != JsonValueKind.String || user.GetString() is not { Length: > 0 } name)
                return null;
            // A fractional revision is truncated.
            return claims.TryGetProperty(RevisionClaim, out JsonElement made) && made.ValueKind == JsonValueKind.Number && made.GetDouble() is >= 0 and <= long.MaxValue and var number
                ? new VerifiedToken(token, keys, new Caller(name, (ulong)number), begins, expires)
                : null;
        }
        catch (Exception error) when (error is JsonException or FormatException or InvalidOperationException)
        {
            return null;
        }
    }

    /// <summary>
    /// Reads a claim as Unix seconds, or as null if it is absent or zero. Returns false if it is not a valid time.
    /// </summary>
    private static bool TryReadTime(JsonElement claims, string name, out double? seconds)
    {
        seconds = null;
        if (!claims.TryGetProperty(name, out JsonElement claim))
            return true;
        if (claim.ValueKind != JsonValueKind.Number || Math.Abs(claim.GetDouble()) > long.MaxValue)
            return false;
        seconds = claim.GetDouble() is var given && given == 0 ? null : given;
        return true;
    }

    /// <summary>A token with the keys that verified it, so that a reload of the keys invalidates the entry.</summary>
    private sealed record VerifiedToken(string Token, JwtKeys Keys, Caller Caller, double? Begins, double? Expires)
    {
        public bool Is(string token, JwtKeys keys) => ReferenceEquals(keys, Keys)
            && CryptographicOperations.FixedTimeEquals(
                MemoryMarshal.AsBytes(token.AsSpan()), MemoryMarshal.AsBytes(Token.AsSpan()));
    }
}
