namespace EtcdNet.Core.Auth;

/// <summary>
/// Extracts the token from an <c>Authorization</c> header. The <c>Bearer</c> prefix is optional and case-insensitive
/// (etcd 3.6.12 and later accept only that exact spelling).
/// </summary>
public static class BearerToken
{
    private const string Scheme = "Bearer ";

    /// <summary>Returns the token, or null if there is no header.</summary>
    public static string? Of(string? credentials) =>
        credentials is not null && credentials.StartsWith(Scheme, StringComparison.OrdinalIgnoreCase) ? credentials[Scheme.Length..].TrimStart(' ') : credentials;
}
