using System.Text.Json;
using EtcdNet.Peer.Transport;
using EtcdNet.Peer.Wire;
using EtcdNet.StateMachine.Cluster;

namespace EtcdNet.Peer.Bootstrap;

/// <summary>The description of a running cluster, as one of its members reports it.</summary>
/// <param name="ClusterId">The cluster ID.</param>
/// <param name="Members">The members.</param>
/// <param name="ServerVersion">The version of the responding member, or null if unknown.</param>
/// <param name="ClusterVersion">The agreed cluster version, or null if there is none yet.</param>
public sealed record RunningCluster(
    ulong ClusterId, IReadOnlyList<Member> Members, string? ServerVersion, string? ClusterVersion)
{
    /// <summary>The peer URL that responded.</summary>
    public string Url { get; init; } = "";

    /// <summary>When its history began without keys; 0 if it was restored or is older, and null if unknown.</summary>
    public long? BeganEmptyAt { get; init; }

    /// <summary>
    /// The member that responded, or a placeholder with only that URL if no listed member has <c>Url</c>.
    /// </summary>
    public Member Answering =>
        Members.FirstOrDefault(member => member.PeerUrls.Contains(Url)) ?? new Member { PeerUrls = [Url] };
}

/// <summary>Fetches the member list and versions from a cluster before this member joins it.</summary>
public sealed class ClusterInfoClient : IDisposable
{
    private readonly HttpClient _http;

    /// <param name="timeout">The timeout for each request.</param>
    /// <param name="handler">Opens the connections, with TLS if needed; null for plain HTTP.</param>
    public ClusterInfoClient(TimeSpan timeout, SocketsHttpHandler? handler = null) =>
        _http = new HttpClient(handler ?? BoundDialer.NewHandler(null)) { Timeout = timeout };

    /// <summary>
    /// Queries all URLs concurrently and returns the valid responses. It waits for all of them, because a member that
    /// lags or has just started knows less than the others.
    /// </summary>
    /// <param name="urls">The peer URLs.</param>
    /// <param name="refused">Receives the URL and the reason of each failure.</param>
    /// <param name="cancellation">Cancels the requests.</param>
    public async Task<IReadOnlyList<RunningCluster>> AskAsync(
        IEnumerable<string> urls, Action<string, string> refused, CancellationToken cancellation)
    {
        var answers = await Task.WhenAll(urls.Select(url => AskOneAsync(url, refused, cancellation)))
            .ConfigureAwait(false);
        return [.. answers.OfType<RunningCluster>().Where(static cluster => cluster.Members.Count > 0)];
    }

    /// <inheritdoc/>
    public void Dispose() => _http.Dispose();

    private async Task<RunningCluster?> AskOneAsync(
        string url, Action<string, string> refused, CancellationToken cancellation)
    {
        RunningCluster? members = await GetAsync("/members", (response, body) =>
            new(response.RequiredClusterId(), MemberJson.ReadList(body), null, null)
            {
                Url = url,
                BeganEmptyAt = response.Beginning()?.Seconds,
            }).ConfigureAwait(false);
        if (members is null)
            return null;
        // Keep the member list even if the version request fails. The list may show that this member has run before, in
        // which case starting with an empty log could make it vote twice in a term.
        return await GetAsync("/version", (_, body) => WithVersions(members, body)).ConfigureAwait(false) ?? members;

        async Task<RunningCluster?> GetAsync(string path, Func<HttpResponseMessage, byte[], RunningCluster> read)
        {
            try
            {
                var target = new Uri(PeerUri.ParseUsable(url), path);
                using HttpResponseMessage response = await _http.GetAsync(target, cancellation).ConfigureAwait(false);
                response.EnsureSuccessStatusCode();
                return read(response, await response.Content.ReadAsByteArrayAsync(cancellation).ConfigureAwait(false));
            }
            catch (Exception e) when (e is HttpRequestException || PeerResponses.IsMalformed(e))
            {
                refused(url, PeerLink.Root(e));
                return null;
            }
            catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
            {
                refused(url, "request timed out");
                return null;
            }
        }
    }

    private static RunningCluster WithVersions(RunningCluster cluster, byte[] body)
    {
        PeerVersion? version = JsonSerializer.Deserialize(body, PeerJson.Default.PeerVersion);
        return cluster with { ServerVersion = version?.Etcdserver, ClusterVersion = version?.Etcdcluster };
    }
}
