using System.Net;
using EtcdNet.Core.History;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.StateMachine.Cluster;
using Google.Protobuf;

namespace EtcdNet.Peer.Transport;

/// <summary>
/// Exchanges history cards with peers (<c>POST /etcdnet/history</c>). A peer that lacks the route or belongs to another
/// cluster is asked for its member list instead.
/// </summary>
/// <param name="transport">Provides the links to the peers.</param>
public sealed class HistoryClient(PeerTransport transport) : IHistoryChannel
{
    /// <summary>The route on the peer port.</summary>
    internal const string Path = "/etcdnet/history";

    /// <summary>The response of a member that cannot describe itself yet.</summary>
    internal const string NotReady = "this member is still starting";

    /// <inheritdoc/>
    public IReadOnlyCollection<ulong> Peers => transport.PeerIds;

    /// <inheritdoc/>
    public void Introduce(ulong member, IEnumerable<string> peerUrls) =>
        transport.AddRemote(member, string.Join(',', peerUrls));

    /// <inheritdoc/>
    public bool IsConnected(ulong peer) => transport.ActiveSince(peer) is not null;

    /// <inheritdoc/>
    public async Task<HistoryCard?> ExchangeAsync(ulong peer, HistoryCard own, CancellationToken cancellation)
    {
        if (transport.FindPeer(peer) is not { Link: var link })
            return null;
        // The peer counts as unreachable only if all of its URLs fail.
        UrlPicker urls = link.Urls;
        foreach (Uri url in urls.All.OrderBy(url => url != urls.Current))
        {
            long began = link.Options.Time.GetTimestamp();
            using var watch = new IdleWatchdog(link.Options, cancellation);
            watch.Expect(link.Options.ResponseTimeout(url));
            try
            {
                return await ExchangeAsync(link, url, own, watch.Token).ConfigureAwait(false);
            }
            catch (Exception error) when (error is HttpRequestException or IOException or OperationCanceledException
                or PeerRefusedException || PeerResponses.IsMalformed(error))
            {
                cancellation.ThrowIfCancellationRequested();
                Report(link, url, began, own, error);
                urls.Failed(url);
            }
        }
        return null;
    }

    private static async Task<HistoryCard> ExchangeAsync(
        PeerLink link, Uri url, HistoryCard own, CancellationToken cancellation)
    {
        long began = link.Options.Time.GetTimestamp();
        using HttpRequestMessage request = link.Request(HttpMethod.Post, url, Path);
        request.Headers.TryAddWithoutValidation(PeerHeaders.To, link.Name);
        request.Content = new ByteArrayContent(own.ToByteArray());
        using HttpResponseMessage response = await link.Http.SendAsync(request, cancellation).ConfigureAwait(false);
        if (response.StatusCode == HttpStatusCode.ServiceUnavailable
            && (await response.Content.ReadAsStringAsync(cancellation).ConfigureAwait(false)).TrimEnd() == NotReady)
            throw new PeerNotReadyException();
        bool isOtherCluster = response.ClusterId() is { } cluster && cluster != own.Record.ClusterId;
        if (!isOtherCluster && response.StatusCode != HttpStatusCode.NotFound)
        {
            await PeerLink.CheckAsync(response, HttpStatusCode.OK, cancellation).ConfigureAwait(false);
            byte[] body = await response.Content.ReadAsByteArrayAsync(cancellation).ConfigureAwait(false);
            return HistoryCard.Parser.ParseFrom(body) is { Record: { } record } card && record.MemberId == link.Id
                ? card
                : throw new PeerRefusedException("the response does not describe the peer");
        }
        return await AskMemberListAsync(link, url, began, own, cancellation).ConfigureAwait(false);
    }

    private static async Task<HistoryCard> AskMemberListAsync(
        PeerLink link, Uri url, long began, HistoryCard own, CancellationToken cancellation)
    {
        using HttpRequestMessage request = link.Request(HttpMethod.Get, url, "/members");
        using HttpResponseMessage response = await link.Http.SendAsync(request, cancellation).ConfigureAwait(false);
        await PeerLink.CheckAsync(response, HttpStatusCode.OK, cancellation).ConfigureAwait(false);
        ulong cluster = response.RequiredClusterId();
        if (cluster != own.Record.ClusterId)
        {
            string advice = PeerRefusedException.Advice(PeerHeaders.ClusterMismatch)!;
            Report(link, url, began, own, new PeerRefusedException($"{PeerHeaders.ClusterMismatch}: {advice}"));
        }
        var members = MemberJson.ReadList(
            await response.Content.ReadAsByteArrayAsync(cancellation).ConfigureAwait(false));
        // An empty list comes from a peer that has not applied its log yet, and proves nothing.
        if (cluster == own.Record.ClusterId && members.Length == 0)
            throw new PeerNotReadyException();
        return HistoryCards.FromMemberList(cluster, link.Id, members);
    }

    // An admitted member also dials Raft streams, which report the same failures.
    private static void Report(PeerLink link, Uri url, long began, HistoryCard own, Exception error)
    {
        if (own.Record.IsAdmitted)
            return;
        link.NoteFailure(url, "history handshake", began, error);
        if (error is PeerRefusedException { IsRemoved: true })
            link.Receiver.RemovedFromCluster();
    }
}
