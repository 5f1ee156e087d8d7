using EtcdNet.Configuration.Flags;
using EtcdNet.Configuration.Options;
using EtcdNet.Protocol;

namespace EtcdNet.Configuration;

/// <summary>Reads client flags with the semantics of etcd's clients.</summary>
/// <param name="values">The flag values.</param>
/// <param name="prefix">The prefix of the flag names.</param>
internal sealed class ClientReader(FlagValues values, string prefix)
{
    /// <summary>
    /// Whether endpoints without a scheme use TLS. As in etcd's clients, they do if <c>insecure-transport</c> is off or
    /// any TLS flag is set.
    /// </summary>
    public bool WantsTls =>
        !values.Bool(prefix + "insecure-transport") || values.Bool(prefix + "insecure-skip-tls-verify")
        || Text("cert").Length + Text("key").Length + Text("cacert").Length > 0;

    /// <summary>Returns the client options.</summary>
    /// <param name="requestTimeout">The name of the request timeout flag, without the prefix.</param>
    /// <exception cref="ConfigurationException">The flags are invalid or inconsistent.</exception>
    public ClientOptions Read(string requestTimeout)
    {
        if (EtcdUrl.FindUser(values.List(prefix + "endpoints")) is { } error)
            throw new ConfigurationException($"--{prefix}endpoints: {error}");
        (string user, string password) = Credentials();
        var options = new ClientOptions
        {
            FlagPrefix = prefix,
            Endpoints = [.. values.List(prefix + "endpoints").Distinct(StringComparer.Ordinal).Select(Endpoint)],
            DialTimeout = NotNegative("dial-timeout"),
            RequestTimeout = NotNegative(requestTimeout),
            KeepAliveTime = NotNegative("keepalive-time"),
            KeepAliveTimeout = NotNegative("keepalive-timeout"),
            SkipVerify = values.Bool(prefix + "insecure-skip-tls-verify"),
            CertFile = Text("cert"),
            KeyFile = Text("key"),
            TrustedCaFile = Text("cacert"),
            User = user,
            Password = password,
        };
        if (options.RequestTimeout == TimeSpan.Zero)
            throw new ConfigurationException($"--{prefix}{requestTimeout} must be >0 (set to 0s)");
        if (options.CertFile.Length > 0 != options.KeyFile.Length > 0)
            throw new ConfigurationException($"KeyFile and CertFile must both be present[key: {options.KeyFile}, cert: {options.CertFile}]: set both --{prefix}cert and --{prefix}key");
        return options;
    }

    private string Text(string name) => values.Text(prefix + name);

    private EtcdUrl Endpoint(string text) => EndpointAddress.TryParse(text, WantsTls, out EtcdUrl url) is { } error
        ? throw new ConfigurationException($"--{prefix}endpoints: {error}")
        : url;

    private (string User, string Password) Credentials()
    {
        (string user, string password) = (Text("user"), Text("password"));
        int colon = password.Length > 0 ? -1 : user.IndexOf(':', StringComparison.Ordinal);
        return colon < 0 ? (user, password) : (user[..colon], user[(colon + 1)..]);
    }

    private TimeSpan NotNegative(string name) => values.Duration(prefix + name) is var value && value >= TimeSpan.Zero
        ? value : throw new ConfigurationException($"--{prefix}{name} must be >=0 (set to {GoValue.FormatDuration(value)})");
}
