using System.Net;
using System.Text;
using EtcdNet.Peer.Wire;
using EtcdNet.Runtime;

namespace EtcdNet.Peer.Transport;

/// <summary>Asks other members for their reports, and measures their clocks. Thread-safe.</summary>
/// <param name="transport">Provides the links to the members.</param>
public sealed class PeerReportClient(PeerTransport transport)
{
    private const int ReasonBytesMax = 300;

    /// <summary>Asks one member. Failures, including the timeout, are described in the result.</summary>
    /// <param name="member">The member's ID.</param>
    /// <param name="timeout">The time limit for all requests to the member together.</param>
    /// <param name="cancellation">Ends the requests early, as the timeout does.</param>
    public async Task<PeerObservation> ObserveAsync(ulong member, TimeSpan timeout, CancellationToken cancellation)
    {
        if (transport.FindMember(member) is not { Link: var link })
            return new PeerObservation(false, "this member has no connection to it");
        using var watch = new IdleWatchdog(link.Options, cancellation);
        watch.Expect(timeout);
        Uri url = link.Urls.Current;
        var result = new PeerObservation(false, $"no response from {PeerUri.Text(url)} in time");
        try
        {
            PeerObservation? reported = await AskReportAsync(link, url, watch.Token).ConfigureAwait(false);
            result = reported ?? WithoutReport("it");
            if (reported is null
                && await PeerJsonRequest.AskVersionAsync(link, watch.Token).ConfigureAwait(false) is { } version)
                result = WithVersion(version);
            return await AddClockAsync(link, result, timeout, watch.Token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is HttpRequestException or IOException)
        {
            return new PeerObservation(false, $"cannot reach {PeerUri.Text(url)}: {PeerLink.Root(error)}");
        }
        catch (Exception error) when (error is OperationCanceledException or ObjectDisposedException)
        {
            return result;
        }
    }

    /// <summary>Returns null if the member does not have the route: it runs etcd or an older EtcdNet.</summary>
    private async Task<PeerObservation?> AskReportAsync(PeerLink link, Uri url, CancellationToken cancellation)
    {
        using HttpRequestMessage request = link.Request(HttpMethod.Get, url, PeerReport.Path);
        using IDisposable pending = transport.Pending.Register(request, link.Id);
        using HttpResponseMessage response = await link.Http.SendAsync(request, cancellation).ConfigureAwait(false);
        if (response.StatusCode == HttpStatusCode.NotFound)
            return null;
        byte[] body = await response.Content.ReadAsByteArrayAsync(cancellation).ConfigureAwait(false);
        if (response.StatusCode != HttpStatusCode.OK)
        {
            string reason = Encoding.UTF8.GetString(body, 0, Math.Min(body.Length, ReasonBytesMax)).Trim();
            // A gateway error comes from a proxy in front of the member, and a failed precondition from another
            // cluster. In both cases the member itself did not respond.
            bool isMember = response.StatusCode is not
                (HttpStatusCode.BadGateway or HttpStatusCode.GatewayTimeout or HttpStatusCode.PreconditionFailed);
            return new PeerObservation(isMember, $"{PeerUri.Text(url)} returned {(int)response.StatusCode}: {reason}")
            {
                IsOtherServer = response.StatusCode == HttpStatusCode.PreconditionFailed,
            };
        }
        if (PeerReport.Parse(body) is not { } report)
            return new PeerObservation(true, $"{PeerUri.Text(url)} returned a malformed report");
        return report.Status.Header.MemberId == link.Id
            ? new PeerObservation(true, null) { Report = report, EtcdNetVersion = report.Version }
            : new PeerObservation(false, $"{PeerUri.Text(url)} belongs to another member") { IsOtherServer = true };
    }

    private static PeerObservation WithVersion(PeerVersion version)
    {
        (string? etcd, string? etcdNet) = (version.Etcdserver, version.Etcdnet);
        string subject = etcdNet is not null ? $"EtcdNet {etcdNet}" : etcd is not null ? $"etcd {etcd}" : "it";
        return WithoutReport(subject) with { EtcdVersion = etcd, EtcdNetVersion = etcdNet };
    }

    private static PeerObservation WithoutReport(string subject) =>
        new(true, $"{subject} does not report its state to other members; run `etcdnet status` to see it");

    // The clock has its own request, because confirming a report adds a round trip and so widens the uncertainty.
    // etcd has this route too.
    private static async Task<PeerObservation> AddClockAsync(
        PeerLink link, PeerObservation result, TimeSpan timeout, CancellationToken cancellation)
    {
        if (!result.IsReachable)
            return result;
        TimeProvider time = link.Options.Time;
        DateTimeOffset sent = WallClock.Now(time);
        long started = time.GetTimestamp();
        ProbeAnswer? answer = await PeerJsonRequest.AskAsync(
            link, "/raft/probing", PeerJson.Default.ProbeAnswer, cancellation, timeout).ConfigureAwait(false);
        TimeSpan half = time.GetElapsedTime(started) / 2;
        return answer?.Now is { } remote
            ? result with { ClockOffset = WallClock.Between(sent, remote) - half, ClockUncertainty = half }
            : result;
    }
}
