using System.Net.Http.Headers;
using System.Text.Json;

namespace EtcdNet.Peer.Transport;

/// <summary>Sends requests with JSON responses to a peer.</summary>
internal static class PeerJsonRequest
{
    private static readonly MediaTypeHeaderValue Json = new("application/json");

    /// <summary>
    /// Requests and parses the member's <c>/version</c>. Returns <c>default</c> if there is no valid response.
    /// </summary>
    public static ValueTask<T?> AskVersionAsync<T>(
        PeerLink link, Func<JsonElement, T?> read, CancellationToken cancellation) =>
        AskAsync(link, "/version", null, link.Options.ResponseTimeout(link.Urls.Current), read, cancellation);

    /// <summary>
    /// Returns the parsed response, or the default value if the request fails, times out or gets an invalid response.
    /// </summary>
    public static async ValueTask<T?> AskAsync<T>(
        PeerLink link, string path, byte[]? question, TimeSpan limit, Func<JsonElement, T?> read, CancellationToken cancellation)
    {
        using var watch = new IdleWatchdog(link.Options, cancellation);
        watch.Expect(limit);
        try
        {
            using var request = link.Request(HttpMethod.Get, link.Urls.Current, path);
            if (question is not null)
                request.Content = new ByteArrayContent(question) { Headers = { ContentType = Json } };
            using var answer = await link.Http.SendAsync(request, watch.Token).ConfigureAwait(false);
            if (!answer.IsSuccessStatusCode)
                return default;
            using var json = JsonDocument.Parse(await answer.Content.ReadAsByteArrayAsync(watch.Token).ConfigureAwait(false));
            return read(json.RootElement);
        }
        catch (Exception e) when (e is HttpRequestException or IOException or JsonException or InvalidOperationException or FormatException)
        {
            return default;
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            return default;
        }
    }
}
