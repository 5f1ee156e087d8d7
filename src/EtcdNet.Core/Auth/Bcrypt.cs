using System.Buffers;
using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using System.Text;
using EtcdNet.Protocol.Wire;
using Library = BCrypt.Net.BCrypt;

namespace EtcdNet.Core.Auth;

/// <summary>
/// Creates and verifies bcrypt password hashes that are interchangeable with etcd's. Passwords are
/// <see cref="RawText"/>.
/// </summary>
internal static class Bcrypt
{
    /// <summary>The lowest cost. A hash takes 2^cost rounds.</summary>
    public const int CostMin = 4;

    /// <summary>The highest cost. Such a hash takes more than a day to compute.</summary>
    public const int CostMax = 31;

    /// <summary>The number of password bytes that bcrypt uses. Setting a longer password is rejected.</summary>
    public const int PasswordBytesMax = 72;

    // Format: $2a$, cost, $, 22 characters of salt, 31 characters of checksum.
    private const string Kind = "$2a$";
    private const int HashLength = 60;
    private const int SaltStart = 7;
    private const int ChecksumStart = 29;
    private const int SaltBytes = 16;
    private const int ChecksumBytes = 23;

    private static readonly SearchValues<byte> s_alphabet = SearchValues.Create("./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"u8);

    /// <summary>Hashes a password with a new salt. This is slow by design.</summary>
    public static string Hash(string password, int cost) => Hash(password, Library.GenerateSalt(cost), cost);

    /// <summary>Returns the cost of a hash, or null if it is not a bcrypt hash.</summary>
    public static int? CostOf(ReadOnlySpan<byte> hash) =>
        hash.Length == HashLength && hash.StartsWith("$2"u8) && hash[3] == '$' && hash[6] == '$' && char.IsAsciiDigit((char)hash[4]) && char.IsAsciiDigit((char)hash[5])
            ? ((hash[4] - '0') * 10) + (hash[5] - '0')
            : null;

    /// <summary>
    /// Shortens a very long password, to save memory, without changing the result of <see cref="Verify"/>.
    /// </summary>
    public static string Shorten(string password) =>
        password.Length <= PasswordBytesMax + 1 ? password
        : password.Contains('\0') ? "\0"
        : password[..(char.IsHighSurrogate(password[PasswordBytesMax]) ? PasswordBytesMax + 2 : PasswordBytesMax + 1)];

    /// <summary>
    /// Returns whether a password matches a hash. Returns false for a malformed hash and for a password that contains a
    /// zero byte: bcrypt repeats the password with zero separators, so such a password can collide with a shorter one.
    /// </summary>
    public static bool Verify(string password, ReadOnlySpan<byte> hash)
    {
        // Reject malformed hashes here, because the bcrypt library throws several kinds of exception for them.
        if (CostOf(hash) is not (>= CostMin and <= CostMax and int cost)
            || hash[SaltStart..].ContainsAnyExcept(s_alphabet) || password.Contains('\0'))
            return false;
        // etcd treats all bcrypt variants ($2a$, $2b$ and so on) alike.
        string computed = Hash(password, Kind + Encoding.ASCII.GetString(hash[Kind.Length..ChecksumStart]), cost);
        return CryptographicOperations.FixedTimeEquals(
            Encoding.ASCII.GetBytes(computed[Kind.Length..]), hash[Kind.Length..]);
    }

    // The library's public methods hash only text, so other bytes go to the internal method behind them.
    private static string Hash(string password, string prefix, int cost)
    {
        if (RawText.IsUtf8(password))
            return Library.HashPassword(password, prefix);
        byte[] salt = DecodeBase64(null, prefix[SaltStart..], SaltBytes);
        byte[] checksum = CryptRaw(new Library(), [.. RawText.BytesOf(password).Span, 0], salt, cost);
        return prefix + new string(EncodeBase64(null, checksum, ChecksumBytes));
    }

    [UnsafeAccessor(UnsafeAccessorKind.Method)]
    private static extern byte[] CryptRaw(Library library, ReadOnlySpan<byte> key, ReadOnlySpan<byte> salt, int cost);

    [UnsafeAccessor(UnsafeAccessorKind.StaticMethod)]
    private static extern byte[] DecodeBase64(Library? library, string text, int bytes);

    [UnsafeAccessor(UnsafeAccessorKind.StaticMethod)]
    private static extern char[] EncodeBase64(Library? library, byte[] bytes, int count);
}
