using EtcdNet.Peer.Transport;
using Microsoft.AspNetCore.Http;
using Serilog;
using Serilog.Events;

namespace EtcdNet.Peer.Endpoints;

/// <summary>
/// Logs rejected peer requests with the reason and advice for the operator. Any host that reaches the port can trigger
/// these lines, so at most one is written every ten seconds. The next line reports how many were omitted.
/// </summary>
internal sealed class PeerRejectionLogger(PeerTransportOptions options, ILogger log)
{
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(10);
    private readonly Lock _gate = new();
    private long? _written;
    private long _omitted;

    /// <summary>Logs a rejected request, unless the rate limit is reached.</summary>
    /// <param name="context">The request.</param>
    /// <param name="what">The kind of request.</param>
    /// <param name="reason">The error message of the response.</param>
    /// <param name="commonName">The name in the caller's certificate, if that was rejected.</param>
    public void Note(HttpContext context, string what, string reason, string? commonName = null)
    {
        if (!MayWrite(out long omitted))
            return;
        IHeaderDictionary headers = context.Request.Headers;
        ILogger line = log.ForContext("remote-addr", context.Connection.RemoteIpAddress?.ToString() ?? "");
        if (PeerHeaders.TryParseId(headers[PeerHeaders.From], out ulong from))
            line = line.ForContext("remote-peer-id", PeerHeaders.Hex(from));
        if (PeerHeaders.TryParseId(headers[PeerHeaders.ClusterId], out ulong cluster) && cluster != options.ClusterId)
            line = line.ForContext("remote-peer-cluster-id", PeerHeaders.Hex(cluster)).ForContext("cluster-id", PeerHeaders.Hex(options.ClusterId));
        if (commonName is not null)
            line = line.ForContext("common-name", commonName);
        if (omitted > 0)
            line = line.ForContext("omitted", omitted);
        // An unknown sender is normal while the members of a new cluster are still learning of each other.
        line.Write(reason == PeerHeaders.UnknownSender ? LogEventLevel.Information : LogEventLevel.Warning, "rejected {Request} from a peer: {Reason}", what, PeerRefusedException.Advice(reason) is { } advice ? $"{reason}: {advice}" : reason);
    }

    private bool MayWrite(out long omitted)
    {
        lock (_gate)
        {
            long now = options.Time.GetTimestamp();
            omitted = _omitted;
            if (_written is { } before && options.Time.GetElapsedTime(before, now) < s_interval)
            {
                _omitted++;
                return false;
            }

            (_written, _omitted) = (now, 0);
            return true;
        }
    }
}
