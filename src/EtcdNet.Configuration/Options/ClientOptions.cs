namespace EtcdNet.Configuration.Options;

/// <summary>The settings for connecting to an etcd cluster as a client.</summary>
public record ClientOptions
{
    /// <summary>The prefix of the flags that these settings come from: <c>discovery-</c> or empty.</summary>
    public required string FlagPrefix { get; init; }

    /// <summary>The client URLs in the order given. The scheme determines whether TLS is used.</summary>
    public required IReadOnlyList<EtcdUrl> Endpoints { get; init; }

    /// <summary>The connect timeout; zero for none.</summary>
    public required TimeSpan DialTimeout { get; init; }

    /// <summary>The timeout of a request on an open connection.</summary>
    public required TimeSpan RequestTimeout { get; init; }

    /// <summary>The idle time after which a keepalive ping is sent; zero disables pings.</summary>
    public required TimeSpan KeepAliveTime { get; init; }

    /// <summary>How long to wait for a ping response.</summary>
    public required TimeSpan KeepAliveTimeout { get; init; }

    /// <summary>The size above which a response fails its call; null for no limit.</summary>
    public int? ResponseBytesMax { get; init; }

    /// <summary>Accept any server certificate.</summary>
    public required bool SkipVerify { get; init; }

    /// <summary>The name that server certificates must cover; null for the host of each endpoint.</summary>
    public string? ServerName { get; init; }

    /// <summary>The client certificate file (PEM); empty for none.</summary>
    public required string CertFile { get; init; }

    /// <summary>The private key file of the client certificate (PEM).</summary>
    public required string KeyFile { get; init; }

    /// <summary>The trusted CA file (PEM); empty to use the system's CAs.</summary>
    public required string TrustedCaFile { get; init; }

    /// <summary>User to authenticate as; empty for none.</summary>
    public required string User { get; init; }

    /// <summary>Password of the user.</summary>
    public required string Password { get; init; }

    /// <summary>Whether the client logs in with a user and a password.</summary>
    internal bool LogsIn => User.Length > 0 && Password.Length > 0;
}
