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
        return GoBase64.TryDecode(RawText.BytesOf(header[Scheme.Length..].Trim()).Span, out ReadOnlyMemory<byte> bytes)
            && RawText.Of(bytes.Span).Split(':', 2) is [var name, var password] && RawText.IsUtf8(name)
                ? (name, password)
                : null;
    }
}
