using System.Buffers;
using System.Text;
using Library = BCrypt.Net.BCrypt;

namespace EtcdNet.Core.Auth;

/// <summary>Creates and verifies bcrypt password hashes that are interchangeable with etcd's.</summary>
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

    private static readonly SearchValues<byte> s_alphabet = SearchValues.Create("./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"u8);

    /// <summary>Hashes a password with a new salt. This is slow by design.</summary>
    public static string Hash(string password, int cost) => Library.HashPassword(password, cost);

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
        if (CostOf(hash) is not (>= CostMin and <= CostMax) || hash[SaltStart..].ContainsAnyExcept(s_alphabet) || password.Contains('\0'))
            return false;
        // etcd treats all bcrypt variants ($2a$, $2b$ and so on) alike.
        return Library.Verify(password, Kind + Encoding.ASCII.GetString(hash[Kind.Length..]));
    }
}
