using System.Security.Cryptography.X509Certificates;
using EtcdNet.Core.Logging;
using EtcdNet.Peer.Transport;
using Serilog;

namespace EtcdNet.Tls;

/// <summary>
/// Closes the open connections that a changed revocation list rejects. It watches the file only while connections are
/// open, so it needs no disposal. Thread-safe.
/// </summary>
/// <remarks>
/// Changed CAs close nothing, because a bundle that is cut between two certificates looks complete and would reject
/// valid clients. A revocation list that is cut in this way rejects no one whom the complete list accepts.
/// </remarks>
internal sealed class RevocableConnections(ReloadedFiles<RevocationList> list, TimeProvider time, ILogger log)
{
    /// <summary>The time between two checks of the file.</summary>
    public static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(1);

    private readonly Dictionary<AbortableSslStream, (string Subject, string[] Serials)> _open = [];
    private readonly Lock _gate = new();
    private bool _isWatching;
    private ITimer? _timer;
    private RevocationList? _applied;

    /// <summary>
    /// Tracks a connection until it is disposed. Call this before the handshake consults the list, so that one of the
    /// two sees a concurrent change.
    /// </summary>
    public void Add(AbortableSslStream connection, X509Certificate2 certificate, X509Certificate2Collection sent)
    {
        string[] serials = [.. sent.Prepend(certificate).Select(RevocationList.SerialOf)];
        connection.Disposed = Remove;
        lock (_gate)
        {
            _open[connection] = (Refusal.Short(certificate.Subject), serials);
            if (!_isWatching)
                Schedule();
        }
    }

    private void Remove(AbortableSslStream connection)
    {
        lock (_gate)
            _open.Remove(connection);
    }

    // Each check schedules the next one, so that checks do not pile up on a file system that hangs.
    private void Schedule()
    {
        _timer?.Dispose();
        _isWatching = _open.Count > 0;
        _timer = _isWatching ? time.CreateTimer(_ => Check(), null, CheckInterval, Timeout.InfiniteTimeSpan) : null;
    }

    private void Check()
    {
        RevocationList current = list.Current;
        if (current != _applied)
            CloseRejected(current);
        lock (_gate)
        {
            _applied = current;
            Schedule();
        }
    }

    private void CloseRejected(RevocationList current)
    {
        var rejected = new List<(AbortableSslStream Connection, string Subject, string Serial)>();
        lock (_gate)
        {
            foreach ((AbortableSslStream connection, (string subject, string[] serials)) in _open)
            {
                if (serials.FirstOrDefault(current.Serials.Contains) is { } serial)
                    rejected.Add((connection, subject, serial));
            }
        }
        foreach ((AbortableSslStream connection, string subject, string serial) in rejected)
        {
            Remove(connection);
            connection.Abort();
            log.With(("remote-addr", connection.Remote), ("subject", subject), ("serial", serial))
                .Warning("closed connection with a revoked certificate");
        }
    }
}
