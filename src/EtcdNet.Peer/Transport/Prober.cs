using System.Text.Json;
using EtcdNet.Server.Metrics;
using Prometheus;

namespace EtcdNet.Peer.Transport;

/// <summary>Measures the round-trip time to a peer and detects clock drift.</summary>
internal sealed class Prober(PeerLink link, PeerMetrics metrics)
{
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
        using var json = JsonDocument.Parse(await answer.Content.ReadAsByteArrayAsync(cancellation).ConfigureAwait(false));
        if (!json.RootElement.TryGetProperty("Now", out var value) || !value.TryGetDateTimeOffset(out var now))
            return;
        var difference = link.Options.Time.GetUtcNow() - took / 2 - now;
        if (difference.Duration() > ClockDifferenceMax)
            link.Note(log => log.Warning("prober found high clock drift: {ClockDrift}", difference));
    }
}
