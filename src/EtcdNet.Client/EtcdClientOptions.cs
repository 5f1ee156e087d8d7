using System.Diagnostics.CodeAnalysis;
using EtcdNet.Protocol;

namespace EtcdNet.Client;

/// <summary>The settings of an <see cref="EtcdClient"/>, which copies them when it is created.</summary>
public sealed class EtcdClientOptions
{
    private static readonly TimeSpan s_timeoutMax = TimeSpan.FromDays(1);

    /// <summary>
    /// Client URLs or <c>host:port</c> pairs, in the order of preference. A pair uses TLS if a TLS file is set.
    /// </summary>
    public IList<string> Endpoints { get; set; } = [];

    /// <summary>The user to log in as. It requires <see cref="Password"/>.</summary>
    public string? User { get; set; }

    /// <summary>The password of <see cref="User"/>.</summary>
    public string? Password { get; set; }

    /// <summary>The client certificate and its intermediates (PEM). Reconnecting reads the TLS files again.</summary>
    public string? CertificateFile { get; set; }

    /// <summary>The private key of <see cref="CertificateFile"/> (PEM).</summary>
    public string? KeyFile { get; set; }

    /// <summary>The root CAs of the members' certificates (PEM). The default is the system's CAs.</summary>
    public string? TrustedCaFile { get; set; }

    /// <summary>How long a member has to answer a connection attempt or a check. The default is 2 s.</summary>
    public TimeSpan DialTimeout { get; set; } = TimeSpan.FromSeconds(2);

    /// <summary>
    /// How long a call waits for a member to accept it, and then how long for the response. The default is 10 s.
    /// </summary>
    public TimeSpan RequestTimeout { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// The clock of the client's timeouts, pauses and lease renewals, which a test can replace. Connection attempts,
    /// HTTP/2 pings and the deadlines of <see cref="EtcdClient.Calls"/> always use the system's clock.
    /// </summary>
    public TimeProvider TimeProvider { get; set; } = TimeProvider.System;

    /// <summary>
    /// Reads <c>ETCDCTL_ENDPOINTS</c> (by default <c>127.0.0.1:2379</c>), <c>ETCDCTL_CACERT</c>, <c>ETCDCTL_CERT</c>,
    /// <c>ETCDCTL_KEY</c>, <c>ETCDCTL_USER</c>, <c>ETCDCTL_PASSWORD</c> and <c>ETCDCTL_INSECURE_TRANSPORT</c>.
    /// </summary>
    /// <exception cref="NotSupportedException">A variable asks for DNS discovery or for unverified TLS.</exception>
    public static EtcdClientOptions FromEnvironment() => From(Environment.GetEnvironmentVariable);

    internal static EtcdClientOptions From(Func<string, string?> environment)
    {
        if (Read("DISCOVERY_SRV") is not null)
            throw new NotSupportedException("ETCDCTL_DISCOVERY_SRV is not supported: set ETCDCTL_ENDPOINTS instead");
        if (Read("INSECURE_SKIP_TLS_VERIFY")?.ToLowerInvariant() is not (null or "0" or "f" or "false"))
            throw new NotSupportedException("ETCDCTL_INSECURE_SKIP_TLS_VERIFY is not supported: set ETCDCTL_CACERT");
        bool isTls = Read("INSECURE_TRANSPORT")?.ToLowerInvariant() is not (null or "1" or "t" or "true");
        string[] endpoints = (Read("ENDPOINTS") ?? "127.0.0.1:2379")
            .Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);
        string?[] login = Read("PASSWORD") is { } password ? [Read("USER"), password]
            : [.. Read("USER")?.Split(':', 2) ?? []];
        return new()
        {
            Endpoints = [.. endpoints.Select(text => isTls ? EndpointAddress.Complete(text, isTls) : text)],
            User = login.ElementAtOrDefault(0),
            Password = login.ElementAtOrDefault(1),
            CertificateFile = Read("CERT"),
            KeyFile = Read("KEY"),
            TrustedCaFile = Read("CACERT"),
        };

        string? Read(string name) => environment("ETCDCTL_" + name) is { Length: > 0 } value ? value : null;
    }

    /// <exception cref="ArgumentException">The options are invalid.</exception>
    internal PackageSettings ToSettings()
    {
        Require(Endpoints is { Count: > 0 }, "Endpoints lists no members");
        Require(string.IsNullOrEmpty(User) == string.IsNullOrEmpty(Password), "User and Password must be set together");
        Require(string.IsNullOrEmpty(CertificateFile) == string.IsNullOrEmpty(KeyFile),
            "CertificateFile and KeyFile must be set together");
        Require(Array.TrueForAll([DialTimeout, RequestTimeout], static time => time.Ticks > 0 && time <= s_timeoutMax),
            "DialTimeout and RequestTimeout must be positive, and at most one day");
        Require(TimeProvider is not null, "TimeProvider must not be null");
        if (EtcdUrl.FindUser(Endpoints) is { } error)
            throw new ArgumentException($"Endpoints: {error}");
        return new(CertificateFile, KeyFile, TrustedCaFile)
        {
            Endpoints = [.. Endpoints.Select(Parse).Distinct()],
            DialTimeout = DialTimeout,
            RequestTimeout = RequestTimeout,
            Time = TimeProvider,
            // Members close a connection that pings more than once in 5 s.
            PingDelay = TimeSpan.FromSeconds(6),
            PingTimeout = DialTimeout.TotalSeconds > 1 ? DialTimeout : TimeSpan.FromSeconds(1),
            Login = string.IsNullOrEmpty(User) ? null : (User, Password!),
            ChecksMembers = true,
        };
    }

    private static void Require([DoesNotReturnIf(false)] bool condition, string message)
    {
        if (!condition)
            throw new ArgumentException(message);
    }

    private EtcdUrl Parse(string text)
    {
        bool hasFiles = !string.IsNullOrEmpty(CertificateFile + TrustedCaFile);
        // In "https://a:2379,b:2379", a failover must not send the password to b in cleartext.
        bool isTls = hasFiles
            || Endpoints.Any(static other => EndpointAddress.TryParse(other, false, out var one) is null && one.IsTls);
        if (EndpointAddress.TryParse(text, isTls, out EtcdUrl url) is { } error)
            throw new ArgumentException($"Endpoints: {error}");
        Require(url.IsTls || !hasFiles, $"Endpoints: {url} would not use the TLS files. Use https://");
        return url;
    }
}
