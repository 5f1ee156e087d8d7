using System.Buffers;
using System.Text;
using Library = BCrypt.Net.BCrypt;

namespace EtcdNet.Server.Auth;

/// <summary>Password hashes of the form that etcd writes; etcd and this can check each other's.</summary>
internal static class Bcrypt
{
    /// <summary>Lowest cost (two to the power of it rounds).</summary>
    public const int CostMin = 4;

    /// <summary>Highest cost. Nobody waits for such a hash: it takes more than a day.</summary>
    public const int CostMax = 31;

    /// <summary>Bytes of a password that count; longer ones are refused when they are set.</summary>
    public const int PasswordBytesMax = 72;

    // $2a$, cost, $, then 22 characters of salt and 31 of the sum.
    private const string Kind = "$2a$";
    private const int HashLength = 60;
    private const int SaltStart = 7;

    private static readonly SearchValues<byte> s_alphabet = SearchValues.Create("./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"u8);

    /// <summary>The hash of a password with a salt of its own. Takes long, by design.</summary>
    public static string Hash(string password, int cost) => Library.HashPassword(password, cost);

    /// <summary>The cost that a hash was made with; null for what is no bcrypt hash.</summary>
    public static int? CostOf(ReadOnlySpan<byte> hash) =>
        hash.Length == HashLength && hash.StartsWith("$2"u8) && hash[3] == '$' && hash[6] == '$' && char.IsAsciiDigit((char)hash[4]) && char.IsAsciiDigit((char)hash[5])
            ? ((hash[4] - '0') * 10) + (hash[5] - '0')
            : null;

    /// <summary>Returns a short password for which <see cref="Verify"/> has the same result.</summary>
    public static string Shorten(string password) =>
        password.Length <= PasswordBytesMax + 1 ? password
        : password.Contains('\0') ? "\0"
        : password[..(char.IsHighSurrogate(password[PasswordBytesMax]) ? PasswordBytesMax + 2 : PasswordBytesMax + 1)];

    /// <summary>
    /// True when the hash is that of the password; false also for what is no bcrypt hash, and for a password with a zero byte: bcrypt
    /// repeats a password with a zero between, so that such a one may have the hash of a shorter one.
    /// </summary>
    public static bool Verify(string password, ReadOnlySpan<byte> hash)
    {
        // The library throws at what is no hash, in several ways.
        if (CostOf(hash) is not (>= CostMin and <= CostMax) || hash[SaltStart..].ContainsAnyExcept(s_alphabet) || password.Contains('\0'))
            return false;
        // To etcd all letters of the kind mean the same.
        return Library.Verify(password, Kind + Encoding.ASCII.GetString(hash[Kind.Length..]));
    }
}
