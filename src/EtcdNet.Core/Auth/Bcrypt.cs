using System.Buffers;
using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text;
using EtcdNet.Protocol.Wire;
using Org.BouncyCastle.Crypto.Generators;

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

    // Salt and checksum are in Base64 without padding, and with other digits.
    private const string Digits = "./ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";
    private const string Base64UrlDigits = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

    /// <summary>Hashes a password with a new salt. This is slow by design.</summary>
    public static string Hash(string password, int cost)
    {
        byte[] salt = RandomNumberGenerator.GetBytes(SaltBytes);
        return $"{Kind}{cost:D2}${Encode(salt)}{Checksum(password, salt, cost)}";
    }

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
        byte[] salt = new byte[SaltBytes];
        // etcd treats all bcrypt variants ($2a$, $2b$ and so on) alike.
        return CostOf(hash) is >= CostMin and <= CostMax and int cost
            && !password.Contains('\0') && TryDecode(hash[SaltStart..ChecksumStart], salt)
            && CryptographicOperations.FixedTimeEquals(
                Encoding.ASCII.GetBytes(Checksum(password, salt, cost)), hash[ChecksumStart..]);
    }

    // OpenBsdBCrypt would also format the hash, but it accepts only passwords that are text.
    private static string Checksum(string password, byte[] salt, int cost)
    {
        byte[] key = [.. RawText.BytesOf(password).Take(PasswordBytesMax)];
        return Encode(BCrypt.Generate(key, salt, cost, addTerminator: true).AsSpan(0, ChecksumBytes));
    }

    private static string Encode(ReadOnlySpan<byte> bytes) =>
        Translate(Base64Url.EncodeToString(bytes), Base64UrlDigits, Digits);

    private static bool TryDecode(ReadOnlySpan<byte> text, Span<byte> bytes) =>
        Base64Url.DecodeFromChars(
            Translate(Encoding.Latin1.GetString(text), Digits, Base64UrlDigits), bytes, out _, out _)
        == OperationStatus.Done;

    // Any other character becomes one that is not a digit.
    private static string Translate(string text, string from, string to) =>
        string.Concat(text.Select(digit => from.IndexOf(digit) is >= 0 and int at ? to[at] : '?'));
}
