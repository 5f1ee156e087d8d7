namespace EtcdNet.Server.Auth;

/// <summary>The token in an <c>Authorization</c> header. HTTP clients may name the scheme, in letters of any case (etcd from 3.6.12 on: <c>Bearer</c> only).</summary>
public static class BearerToken
{
    private const string Scheme = "Bearer ";

    /// <summary>The token; null when there is none.</summary>
    public static string? Of(string? credentials) =>
        credentials is not null && credentials.StartsWith(Scheme, StringComparison.OrdinalIgnoreCase) ? credentials[Scheme.Length..].TrimStart(' ') : credentials;
}
