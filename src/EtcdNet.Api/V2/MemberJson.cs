using System.Text;
using System.Text.Json;
using EtcdNet.Api.Http;
using EtcdNet.StateMachine.Cluster;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Api.V2;

/// <summary>Reads and writes the bodies of /v2/members.</summary>
internal static class MemberJson
{
    private const int BodyBytesMax = 64 << 10;

    public static string Format(Member member) => new StringBuilder()
        .Append($"{{\"id\":\"{member.Id:x}\",\"name\":").AppendQuoted(member.Name)
        .Append(",\"peerURLs\":").AppendArray(member.PeerUrls)
        .Append(",\"clientURLs\":").AppendArray(member.ClientUrls)
        .Append('}').ToString();

    /// <summary>Returns the peer URLs in the request, or responds with an error and returns null.</summary>
    public static async ValueTask<string[]?> ReadPeerUrlsAsync(HttpContext context)
    {
        string type = context.Request.ContentType ?? "";
        if (type.Split(';') is [var withoutParameters, _, ..])
            type = withoutParameters.Trim().ToLowerInvariant();
        int status = StatusCodes.Status400BadRequest;
        string? error;
        string[] urls = [];
        using var body = new RequestBody(context, BodyBytesMax) { Copies = RequestBody.DocumentCopies };
        if (type != V2Responses.Json)
        {
            status = StatusCodes.Status415UnsupportedMediaType;
            error = $"Bad Content-Type {type}, accept application/json";
        }
        else if (await body.TryReadAllAsync(context.RequestAborted).ConfigureAwait(false))
            error = TryParse(body.Buffered, out urls);
        else
            (status, error) = (StatusCodes.Status413PayloadTooLarge, "request body too large");
        if (error is null)
            return urls;
        await V2Responses.WriteErrorAsync(context, status, error).ConfigureAwait(false);
        return null;
    }

    /// <summary>Returns the error, or null if the body is valid.</summary>
    private static string? TryParse(ReadOnlyMemory<byte> body, out string[] urls)
    {
        urls = [];
        try
        {
            using var document = JsonDocument.Parse(body);
            foreach (JsonProperty property in document.RootElement.EnumerateObject())
            {
                if (property.Name.Equals("peerURLs", StringComparison.OrdinalIgnoreCase)
                    && property.Value.ValueKind != JsonValueKind.Null)
                    urls = [.. property.Value.EnumerateArray().Select(static url => url.GetString() ?? "")];
            }
        }
        catch (Exception error) when (error is JsonException or InvalidOperationException)
        {
            return "the body must be a JSON object with an array of strings in \"peerURLs\"";
        }
        if (urls.Length == 0)
            return "no valid URLs given";
        if (EtcdUrl.TryParseList(urls, out IReadOnlyList<EtcdUrl> parsed) is { } invalid)
            return invalid;
        urls = [.. parsed.Select(static url => url.Text).Order(StringComparer.Ordinal)];
        return null;
    }
}
