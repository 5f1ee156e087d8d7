using EtcdNet.Protocol.Wire;

namespace EtcdNet.Api.V2.Auth;

/// <summary>Parses the Authorization header of HTTP basic authentication.</summary>
internal static class V2BasicCredentials
{
    private const string Scheme = "Basic ";

    /// <summary>
    /// Returns the credentials, or null if the header is malformed or has another scheme. The password is
    /// <see cref="RawText"/>.
    /// </summary>
    public static (string Name, string Password)? Parse(string header)
    {
        if (!header.StartsWith(Scheme, StringComparison.OrdinalIgnoreCase))
            return null;
        byte[] bytes = new byte[header.Length];
        return Convert.TryFromBase64Chars(header.AsSpan(Scheme.Length), bytes, out int length)
            && RawText.Of(bytes.AsSpan(0, length)).Split(':', 2) is [var name, var password] && RawText.IsUtf8(name)
                ? (name, password)
                : null;
    }
}
