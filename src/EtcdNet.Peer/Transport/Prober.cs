using System.Net.Sockets;
using System.Security.Authentication;
using System.Text.Json;
using EtcdNet.Core.Metrics;
using EtcdNet.Peer.Wire;
using EtcdNet.Runtime;
using Prometheus;

namespace EtcdNet.Peer.Transport;

/// <summary>Measures the round-trip time to a peer, detects clock drift, and tests new connections.</summary>
internal sealed class Prober(PeerLink link, PeerMetrics metrics, HttpClient unpooled)
{
    /// <summary>The <see cref="PeerLink.DialResult"/> of a successful connection.</summary>
    public const string Connected = "ok";

    /// <summary>The number of probe intervals between new connections, as long as they succeed.</summary>
    private const int IntervalsPerDial = 3;

    /// <summary>
    /// The clock difference above which etcd logs a warning, because leases and logs become hard to compare.
    /// </summary>
    private static readonly TimeSpan ClockDifferenceMax = TimeSpan.FromSeconds(1);

    private readonly Histogram.Child _roundTrip = metrics.RoundTrip.WithLabels(link.Name);

    /// <summary>Probes until cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellation)
    {
        try
        {
            using var timer = new PeriodicTimer(link.Options.ProbeInterval, link.Options.Time);
            while (await timer.WaitForNextTickAsync(cancellation).ConfigureAwait(false))
                await ProbeAsync(cancellation).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // Stopped.
        }
    }

    /// <summary>
    /// Opens new connections until cancelled. The long-lived streams hide an expired certificate, a lost DNS record or
    /// a closed port until the next restart.
    /// </summary>
    public async Task DialAsync(CancellationToken cancellation)
    {
        try
        {
            using var timer = new PeriodicTimer(link.Options.ProbeInterval, link.Options.Time);
            for (long tick = 1; await timer.WaitForNextTickAsync(cancellation).ConfigureAwait(false); tick++)
            {
                if (tick % IntervalsPerDial == 0 || link.DialResult != Connected)
                    link.DialResult = await TryUrlsAsync(cancellation).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException)
        {
            // Stopped.
        }
    }

    private static string Classify(Exception error, Uri url) => error switch
    {
        SocketException { SocketErrorCode: SocketError.HostNotFound or SocketError.TryAgain or SocketError.NoData } =>
            "dns",
        // With TLS 1.3, a peer that rejects this member's certificate ends the connection after the handshake.
        AuthenticationException or IOException when url.Scheme == Uri.UriSchemeHttps => "tls",
        { InnerException: { } inner } => Classify(inner, url),
        _ => "connect",
    };

    private async Task<string> TryUrlsAsync(CancellationToken cancellation)
    {
        (Uri Url, Exception Error)? failure = null;
        foreach (Uri url in link.Urls.All)
        {
            try
            {
                using var watch = new IdleWatchdog(link.Options, cancellation);
                watch.Expect(link.Options.ResponseTimeout(url));
                using HttpRequestMessage request = link.Request(HttpMethod.Get, url, "/raft/probing");
                using HttpResponseMessage answer = await unpooled.SendAsync(request, watch.Token).ConfigureAwait(false);
                answer.EnsureSuccessStatusCode();
                return Connected;
            }
            catch (Exception e) when (e is HttpRequestException or IOException or OperationCanceledException)
            {
                cancellation.ThrowIfCancellationRequested();
                failure ??= (url, e);
            }
        }
        (Uri failed, Exception error) = failure!.Value;
        // Without a connection, the streams log the same failure.
        if (link.ActiveSince is not null)
            link.NoteFailure(failed, "test of a new connection", link.Options.Time.GetTimestamp(), error);
        return Classify(error, failed);
    }

    private async Task ProbeAsync(CancellationToken cancellation)
    {
        var (time, url) = (link.Options.Time, link.Urls.Current);
        try
        {
            using var watch = new IdleWatchdog(link.Options, cancellation);
            watch.Expect(link.Options.ResponseTimeout(url));
            using var request = link.Request(HttpMethod.Get, url, "/raft/probing");
            var started = time.GetTimestamp();
            using var answer = await link.Http.SendAsync(request, watch.Token).ConfigureAwait(false);
            var took = time.GetElapsedTime(started);
            if (!answer.IsSuccessStatusCode)
                return;
            _roundTrip.Observe(took);
            link.Options.Observer?.Probed(link.Id, took);
            await CompareClocksAsync(answer, took, watch.Token).ConfigureAwait(false);
        }
        catch (Exception e) when (e is HttpRequestException or IOException or OperationCanceledException or JsonException)
        {
            link.Options.Observer?.Probed(link.Id, null);
            if (!cancellation.IsCancellationRequested)
                link.Note(log => log.Warning("prober detected unhealthy status; no response from {PeerUrl}: {Reason}", PeerUri.Text(url), PeerLink.Root(e)));
        }
    }

    private async Task CompareClocksAsync(HttpResponseMessage answer, TimeSpan took, CancellationToken cancellation)
    {
        byte[] body = await answer.Content.ReadAsByteArrayAsync(cancellation).ConfigureAwait(false);
        if (JsonSerializer.Deserialize(body, PeerJson.Default.ProbeAnswer)?.Now is not { } now)
            return;
        var difference = WallClock.Between(now, WallClock.Now(link.Options.Time)) - took / 2;
        if (difference.Duration() > ClockDifferenceMax)
            link.Note(log => log.Warning("prober found high clock drift: {ClockDrift}", difference));
    }
}
