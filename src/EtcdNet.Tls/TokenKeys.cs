using EtcdNet.Configuration;
using EtcdNet.Core.Auth;
using Serilog;

namespace EtcdNet.Tls;

/// <summary>Reloads the JWT keys when their files change, in the same way as TLS certificates.</summary>
internal static class TokenKeys
{
    /// <summary>
    /// The time between checks of the key files, and so the maximum delay until a change takes effect. They are not
    /// checked on every request, because that would cost as much as verifying the request's token.
    /// </summary>
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    /// <summary>Returns the options with keys that are reloaded on change.</summary>
    /// <exception cref="ConfigurationException">
    /// The key files became invalid after the options were checked.
    /// </exception>
    public static TokenOptions Watch(TokenOptions options, TimeProvider time, ILogger log)
    {
        if (options.Jwt is not { } jwt)
            return options;
        try
        {
            var keys = new ReloadedFiles<JwtKeys>(jwt.KeyFiles, jwt.ReadKeys, log.ForContext(typeof(TokenKeys)), Interval, time);
            return options with { Jwt = jwt with { Keys = () => keys.Current } };
        }
        catch (FormatException error)
        {
            throw new ConfigurationException($"--auth-token: {error.Message}");
        }
    }
}
