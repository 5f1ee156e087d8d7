using System.Net;
using EtcdNet.Core.Logging;
using Serilog;

namespace EtcdNet.Tls;

/// <summary>
/// Logs rejected connections with the certificate and the reason. Any client can trigger these lines, so they are
/// throttled by address and reason, and each has a few kilobytes at most.
/// </summary>
/// <param name="message">The log message, which is etcd's if it has one.</param>
/// <param name="time">The clock.</param>
/// <param name="log">The destination log.</param>
internal sealed class RejectionLogger(string message, TimeProvider time, ILogger log)
{
    private readonly LogThrottle _throttle = new(time);

    /// <summary>Logs a rejected connection with its SNI server name, unless the rate limit is reached.</summary>
    public void Write(EndPoint? remote, string? serverName, Refusal refusal)
    {
        if (BeginLine(remote, refusal.Reason) is not { } line)
            return;
        line = line.With(("server-name", Refusal.Short(serverName ?? "")));
        if (refusal.HasCertificate)
        {
            line = line.With(
                ("subject", refusal.Subject), ("issuer", refusal.Issuer), ("serial", refusal.Serial), ("ip-addresses", refusal.Addresses), ("dns-names", refusal.Hosts));
        }
        line.With(("error", refusal.Reason)).Warning(message);
    }

    /// <summary>Logs a rejection that does not concern TLS, unless the rate limit is reached.</summary>
    public void Write(EndPoint? remote, string reason) =>
        BeginLine(remote, reason)?.With(("error", reason)).Warning(message);

    private ILogger? BeginLine(EndPoint? remote, string reason) =>
        _throttle.Admit(log, $"{(remote as IPEndPoint)?.Address} {reason}")
            ?.With(("remote-addr", remote?.ToString() ?? ""));
}
