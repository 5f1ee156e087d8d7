using System.Net.Security;
using EtcdNet.Core.Logging;
using Serilog;

namespace EtcdNet.Configuration.Options;

/// <summary>The cipher suites that Go and etcd support. Go and .NET use the same names for them.</summary>
internal static class CipherSuites
{
    /// <summary>The TLS 1.3 suites. As in Go, they are always enabled.</summary>
    private static readonly TlsCipherSuite[] s_ofTls13 =
        [TlsCipherSuite.TLS_AES_128_GCM_SHA256, TlsCipherSuite.TLS_AES_256_GCM_SHA384, TlsCipherSuite.TLS_CHACHA20_POLY1305_SHA256];

    private static readonly HashSet<TlsCipherSuite> s_ofTls12 =
    [
        TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,
        TlsCipherSuite.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256, TlsCipherSuite.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
        TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256, TlsCipherSuite.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
        TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA, TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA, TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256,
        TlsCipherSuite.TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA, TlsCipherSuite.TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA, TlsCipherSuite.TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256,
        TlsCipherSuite.TLS_RSA_WITH_AES_128_CBC_SHA, TlsCipherSuite.TLS_RSA_WITH_AES_256_CBC_SHA, TlsCipherSuite.TLS_RSA_WITH_AES_128_CBC_SHA256,
        TlsCipherSuite.TLS_RSA_WITH_AES_128_GCM_SHA256, TlsCipherSuite.TLS_RSA_WITH_AES_256_GCM_SHA384,
        TlsCipherSuite.TLS_RSA_WITH_3DES_EDE_CBC_SHA, TlsCipherSuite.TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA,
        TlsCipherSuite.TLS_RSA_WITH_RC4_128_SHA, TlsCipherSuite.TLS_ECDHE_RSA_WITH_RC4_128_SHA, TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_RC4_128_SHA,
    ];

    /// <summary>Validates the configured cipher suites. The errors have etcd's wording.</summary>
    /// <exception cref="ConfigurationException">A name is unknown, or a suite that HTTP/2 needs is missing.</exception>
    public static void Check(IReadOnlyList<string> names, bool forHttp2)
    {
        TlsCipherSuite[] suites = [.. names.Select(Parse)];
        if (forHttp2 && suites.Length > 0 && !suites.Any(static suite => suite is TlsCipherSuite.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256 or TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256))
            throw new ConfigurationException("http2: TLSConfig.CipherSuites is missing an HTTP/2-required AES_128_GCM_SHA256 cipher (need at least one of TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256 or TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256)");
    }

    /// <summary>
    /// Returns the policy for the configured suites, or null for the platform's defaults. Logs a warning for suites
    /// that the platform lacks.
    /// </summary>
    public static CipherSuitesPolicy? Policy(IReadOnlyList<string> names, ILogger log)
    {
        if (names.Count == 0)
            return null;
        TlsCipherSuite[] wanted = [.. names.Select(Parse).Except(s_ofTls13)];
        if (OperatingSystem.IsWindows())
            throw new PlatformNotSupportedException("cipher suites cannot be chosen on Windows");
        var policy = new CipherSuitesPolicy([.. wanted, .. s_ofTls13]);
        string[] missing = [.. wanted.Except(policy.AllowedCipherSuites).Select(static suite => suite.ToString())];
        if (missing.Length > 0)
            log.With(("cipher-suites", missing)).Warning("OpenSSL on this machine does not have some of the cipher suites; connections cannot use them");
        return policy;
    }

    private static TlsCipherSuite Parse(string name)
    {
        // Go also accepts these legacy names.
        string full = name is "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305" or "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305" ? $"{name}_SHA256" : name;
        return char.IsLetter(full[0]) && Enum.TryParse(full, out TlsCipherSuite suite) && suite.ToString() == full && (s_ofTls12.Contains(suite) || s_ofTls13.Contains(suite))
            ? suite
            : throw new ConfigurationException($"unexpected TLS cipher suite \"{name}\"");
    }
}
