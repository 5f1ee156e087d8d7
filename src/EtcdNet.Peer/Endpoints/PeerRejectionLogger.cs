using EtcdNet.Core.Logging;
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
    private readonly LogThrottle _throttle = new(options.Time, linesMax: 1);

    /// <summary>Logs a rejected request, unless the rate limit is reached.</summary>
    /// <param name="context">The request.</param>
    /// <param name="what">The kind of request.</param>
    /// <param name="reason">The error message of the response.</param>
    /// <param name="commonName">The name in the caller's certificate, if that was rejected.</param>
    public void Note(HttpContext context, string what, string reason, string? commonName = null)
    {
        if (_throttle.Admit(log) is not { } line)
            return;
        IHeaderDictionary headers = context.Request.Headers;
        line = line.ForContext("remote-addr", context.Connection.RemoteIpAddress?.ToString() ?? "");
        if (PeerHeaders.TryParseId(headers[PeerHeaders.From], out ulong from))
            line = line.ForContext("remote-peer-id", PeerHeaders.Hex(from));
        if (PeerHeaders.TryParseId(headers[PeerHeaders.ClusterId], out ulong cluster) && cluster != options.ClusterId)
            line = line.ForContext("remote-peer-cluster-id", PeerHeaders.Hex(cluster)).ForContext("cluster-id", PeerHeaders.Hex(options.ClusterId));
        if (commonName is not null)
            line = line.ForContext("common-name", commonName);
        // An unknown sender is normal while the members of a new cluster are still learning of each other.
        line.Write(reason == PeerHeaders.UnknownSender ? LogEventLevel.Information : LogEventLevel.Warning, "rejected {Request} from a peer: {Reason}", what, PeerRefusedException.Advice(reason) is { } advice ? $"{reason}: {advice}" : reason);
    }
}
