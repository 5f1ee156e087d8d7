using System.Net;
using EtcdNet.AspNetCore.Logging;
using Serilog;

namespace EtcdNet.AspNetCore.Tls;

/// <summary>
/// Logs rejected connections with the certificate and the reason. Any client can trigger these lines, so there are at
/// most <see cref="LinesMax"/> per <see cref="Window"/>, each of a few kilobytes at most. An address that was logged
/// for the same reason in the previous window gets only one line in the current one. Each line reports how many were
/// omitted since the previous line.
/// </summary>
/// <param name="message">The log message, which is etcd's if it has one.</param>
/// <param name="time">The clock.</param>
/// <param name="log">The destination log.</param>
internal sealed class RejectionLogger(string message, TimeProvider time, ILogger log)
{
    /// <summary>The maximum number of lines per window.</summary>
    public const int LinesMax = 20;

    /// <summary>The length of a rate-limiting window.</summary>
    public static readonly TimeSpan Window = TimeSpan.FromSeconds(10);

    private readonly Lock _gate = new();
    private long _windowStart = time.GetTimestamp();
    private int _lines;
    private long _omitted;
    private HashSet<(string Remote, string Reason)> _before = [];
    private HashSet<(string Remote, string Reason)> _now = [];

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

    private ILogger? BeginLine(EndPoint? remote, string reason)
    {
        if (!MayWrite(((remote as IPEndPoint)?.Address.ToString() ?? "", reason), out long omitted))
            return null;
        ILogger line = log.With(("remote-addr", remote?.ToString() ?? ""));
        return omitted > 0 ? line.With(("omitted", omitted)) : line;
    }

    private bool MayWrite((string Remote, string Reason) cause, out long omitted)
    {
        lock (_gate)
        {
            long now = time.GetTimestamp();
            TimeSpan elapsed = time.GetElapsedTime(_windowStart, now);
            if (elapsed >= Window)
                (_windowStart, _lines, _before, _now) = (now, 0, elapsed < 2 * Window ? _now : [], []);
            omitted = _omitted;
            if (_lines >= LinesMax || (_before.Contains(cause) && _now.Contains(cause)))
            {
                _omitted++;
                return false;
            }
            _lines++;
            _now.Add(cause);
            _omitted = 0;
            return true;
        }
    }
}
