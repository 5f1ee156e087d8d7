namespace EtcdNet.Core.Auth;

/// <summary>
/// The parsed value of <c>--auth-token</c>: <c>simple</c>, or <c>jwt</c> followed by the comma-separated options
/// <c>sign-method=</c>, <c>pub-key=FILE</c>, <c>priv-key=FILE</c> and <c>ttl=</c> (a Go duration).
/// </summary>
public sealed record TokenOptions
{
    /// <summary>The lifetime for <c>--auth-token-ttl 0</c>, as in etcd.</summary>
    public static readonly TimeSpan LifetimeDefault = TimeSpan.FromSeconds(300);

    /// <summary>The JWT settings, or null for simple tokens.</summary>
    public JwtOptions? Jwt { get; init; }

    /// <summary>How long an unused simple token stays valid.</summary>
    public TimeSpan SimpleLifetime { get; init; } = LifetimeDefault;

    /// <summary>Parses the flag and reads the key files that it names.</summary>
    /// <param name="text">The value of <c>--auth-token</c>.</param>
    /// <param name="simpleLifetimeSeconds">The value of <c>--auth-token-ttl</c>.</param>
    /// <param name="duration">Parses a Go duration, or returns null if it is invalid.</param>
    /// <exception cref="FormatException">
    /// The value or a key is invalid. The message does not quote what may be a misplaced secret.
    /// </exception>
    public static TokenOptions Parse(string text, long simpleLifetimeSeconds, Func<string, TimeSpan?> duration)
    {
        string[] parts = text.Split(',');
        var options = new Dictionary<string, string>(StringComparer.Ordinal);
        foreach (string part in parts.Skip(1))
        {
            string[] pair = part.Split('=');
            if (pair.Length != 2)
                throw new FormatException("invalid token option: it must be name=value");
            if (!options.TryAdd(pair[0], pair[1]))
                throw new FormatException($"invalid token option \"{pair[0]}\": it is given twice");
        }
        return parts[0] switch
        {
            "simple" => new TokenOptions
            {
                SimpleLifetime = simpleLifetimeSeconds == 0 ? LifetimeDefault : TimeSpan.FromSeconds(Math.Min(simpleLifetimeSeconds, int.MaxValue)),
            },
            "jwt" => new TokenOptions { Jwt = JwtOptions.Parse(options, duration) },
            _ => throw new FormatException("unknown token type: it must be simple or jwt"),
        };
    }
}
