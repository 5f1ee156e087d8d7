using System.Net.Http.Headers;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using EtcdNet.Peer.Wire;

namespace EtcdNet.Peer.Transport;

/// <summary>Sends requests with JSON responses to a peer.</summary>
internal static class PeerJsonRequest
{
    private static readonly MediaTypeHeaderValue Json = new("application/json");

    /// <summary>Returns the peer's versions, or null if it does not report them.</summary>
    public static ValueTask<PeerVersion?> AskVersionAsync(PeerLink? link, CancellationToken cancellation) =>
        AskAsync(link, "/version", PeerJson.Default.PeerVersion, cancellation);

    /// <summary>
    /// Returns the parsed response, or the default value if the link is null, or if the request fails, times out or
    /// gets an invalid response. The default timeout is the one for a response from the peer's current URL.
    /// </summary>
    public static async ValueTask<T?> AskAsync<T>(
        PeerLink? link, string path, JsonTypeInfo<T> type, CancellationToken cancellation,
        TimeSpan? timeout = null, byte[]? question = null)
    {
        if (link is null)
            return default;
        using var watch = new IdleWatchdog(link.Options, cancellation);
        watch.Expect(timeout ?? link.Options.ResponseTimeout(link.Urls.Current));
        try
        {
            using var request = link.Request(HttpMethod.Get, link.Urls.Current, path);
            if (question is not null)
                request.Content = new ByteArrayContent(question) { Headers = { ContentType = Json } };
            using var answer = await link.Http.SendAsync(request, watch.Token).ConfigureAwait(false);
            if (!answer.IsSuccessStatusCode)
                return default;
            byte[] body = await answer.Content.ReadAsByteArrayAsync(watch.Token).ConfigureAwait(false);
            return JsonSerializer.Deserialize(body, type);
        }
        catch (Exception e) when (e is HttpRequestException or IOException || PeerResponses.IsMalformed(e)
            || (e is OperationCanceledException && !cancellation.IsCancellationRequested))
        {
            return default;
        }
    }
}
