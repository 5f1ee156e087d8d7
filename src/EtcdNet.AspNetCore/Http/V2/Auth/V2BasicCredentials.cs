using System.Text;
using System.Text.Unicode;

namespace EtcdNet.AspNetCore.Http.V2.Auth;

/// <summary>Parses the Authorization header of HTTP basic authentication.</summary>
internal static class V2BasicCredentials
{
    private const string Scheme = "Basic ";

    /// <summary>Returns the credentials, or null if the header is malformed or has another scheme.</summary>
    public static (string Name, string Password)? Parse(string header)
    {
        if (!header.StartsWith(Scheme, StringComparison.OrdinalIgnoreCase))
            return null;
        byte[] bytes = new byte[header.Length];
        if (!Convert.TryFromBase64Chars(header.AsSpan(Scheme.Length), bytes, out int length)
            || !Utf8.IsValid(bytes.AsSpan(0, length)))
        {
            return null;
        }
        string[] parts = Encoding.UTF8.GetString(bytes, 0, length).Split(':', 2);
        return parts.Length == 2 ? (parts[0], parts[1]) : null;
    }
}
