namespace EtcdNet.Core.Auth;

/// <summary>Settings for signing and verifying JWTs.</summary>
public sealed record JwtOptions
{
    /// <summary>The token lifetime if <c>ttl=</c> is not set.</summary>
    public static readonly TimeSpan LifetimeDefault = TimeSpan.FromMinutes(5);

    private static readonly string[] Methods =
        ["RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "HS256", "HS384", "HS512", Ed25519Key.Algorithm];

    private readonly string _publicKeyFile;
    private readonly string _privateKeyFile;

    private JwtOptions(string method, TimeSpan lifetime, string publicKeyFile, string privateKeyFile)
    {
        (Method, Lifetime, _publicKeyFile, _privateKeyFile) = (method, lifetime, publicKeyFile, privateKeyFile);
        JwtKeys keys = ReadKeys();
        Keys = () => keys;
    }

    /// <summary>The signing algorithm (RFC 7518). Tokens that use another algorithm are rejected.</summary>
    public string Method { get; }

    /// <summary>How long a token is valid.</summary>
    public TimeSpan Lifetime { get; }

    /// <summary>The files that hold the keys.</summary>
    public IEnumerable<string> KeyFiles => new[] { _publicKeyFile, _privateKeyFile }.Where(static path => path.Length > 0);

    /// <summary>
    /// Returns the current keys. Called for every token, from any thread. By default it returns the keys that were
    /// loaded at startup; a host that reloads the files replaces it.
    /// </summary>
    public Func<JwtKeys> Keys { get; init; }

    /// <summary>Reads the key files.</summary>
    /// <exception cref="FormatException">A key is missing, unreadable or invalid.</exception>
    public JwtKeys ReadKeys() => JwtKeys.Read(Method, _publicKeyFile, _privateKeyFile);

    /// <exception cref="FormatException">An option or a key is invalid.</exception>
    internal static JwtOptions Parse(Dictionary<string, string> options, Func<string, TimeSpan?> duration)
    {
        string[] unknown = [.. options.Keys.Except(["sign-method", "pub-key", "priv-key", "ttl"])];
        if (unknown.Length > 0)
            throw new FormatException($"unknown JWT options: {string.Join(", ", unknown)}");
        string method = options.GetValueOrDefault("sign-method", "");
        if (!Methods.Contains(method))
            throw new FormatException($"JWT sign-method \"{method}\" is not one of {string.Join(", ", Methods)}");
        TimeSpan lifetime = LifetimeDefault;
        if (options.GetValueOrDefault("ttl", "") is { Length: > 0 } ttl)
            lifetime = duration(ttl) is { } given && given > TimeSpan.Zero ? given : throw new FormatException($"JWT ttl \"{ttl}\" is not a positive duration");
        return new JwtOptions(method, lifetime, options.GetValueOrDefault("pub-key", ""), options.GetValueOrDefault("priv-key", ""));
    }
}
