using EtcdNet.Core.History;
using EtcdNet.Peer.Transport;
using EtcdNet.StateMachine.Cluster;

namespace EtcdNet.Peer.Endpoints.Access;

/// <summary>The response of a member of this cluster to <c>GET /members</c>.</summary>
/// <param name="Key">The <see cref="PeerCertificate.Key"/> with which it calls; null if it does not say.</param>
/// <param name="Members">Its member list; empty if it withholds the list.</param>
/// <param name="Beginning">When its history began without keys; the default value if it does not say.</param>
internal sealed record SurveyResponse(string? Key, IReadOnlyList<Member> Members, EmptyBeginning Beginning = default);

/// <summary>
/// Asks peer URLs for their member list and their key. Any client can cause these requests, so callers share the
/// request to a URL while it is in flight or recent.
/// </summary>
internal sealed class MemberSurvey(PeerTransport transport)
{
    private static readonly TimeSpan s_reuseTime = TimeSpan.FromMilliseconds(250);

    private readonly PeerTransportOptions _options = transport.Options;
    private readonly Dictionary<string, (long Began, Task<SurveyResponse?> Response)> _requests = [];

    /// <summary>Returns null unless a member of this cluster responds at the URL.</summary>
    public Task<SurveyResponse?> AskAsync(string url)
    {
        lock (_requests)
        {
            foreach ((string asked, (long began, Task response)) in _requests)
            {
                if (response.IsCompleted && _options.Time.GetElapsedTime(began) >= s_reuseTime)
                    _requests.Remove(asked);
            }
            if (!_requests.TryGetValue(url, out var request))
                _requests[url] = request = (_options.Time.GetTimestamp(), Task.Run(() => GetAsync(url)));
            return request.Response;
        }
    }

    private async Task<SurveyResponse?> GetAsync(string url)
    {
        try
        {
            var target = new Uri(PeerUri.ParseUsable(url), PeerGate.MembersPath);
            using var limit = new CancellationTokenSource(_options.ResponseTimeout(target), _options.Time);
            using HttpResponseMessage response =
                await transport.Unpooled.GetAsync(target, limit.Token).ConfigureAwait(false);
            byte[] body = await response.Content.ReadAsByteArrayAsync(limit.Token).ConfigureAwait(false);
            if (response.ClusterId() != _options.ClusterId)
                return null;
            Member[] members = response.IsSuccessStatusCode ? MemberJson.ReadList(body) : [];
            return new SurveyResponse(response.Header(PeerHeaders.Key), members, response.Beginning() ?? default);
        }
        catch (Exception error) when (error is HttpRequestException or IOException or OperationCanceledException
            || PeerResponses.IsMalformed(error))
        {
            return null;
        }
    }
}
