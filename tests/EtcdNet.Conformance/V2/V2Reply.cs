using System.Globalization;
using System.Text.Json.Nodes;

namespace EtcdNet.Conformance.V2;

/// <summary>A response of the v2 API.</summary>
/// <param name="Status">The HTTP status code.</param>
/// <param name="Headers">The response and content headers, by case-insensitive name.</param>
/// <param name="Body">The body, or the events that were read from a stream.</param>
internal sealed record V2Reply(int Status, IReadOnlyDictionary<string, string> Headers, string Body)
{
    /// <summary>The value of X-Etcd-Index, or 0 if the header is absent.</summary>
    public long Index => Header("X-Etcd-Index") is { } index ? long.Parse(index, CultureInfo.InvariantCulture) : 0;

    /// <summary>Whether the body is JSON.</summary>
    public bool IsJson => Header("Content-Type") == "application/json" && Body.Length > 0;

    /// <summary>The body, which must be a single JSON object.</summary>
    public JsonObject Json => JsonNode.Parse(Body)!.AsObject();

    /// <summary>The v2 error code, or 0 if the response has none.</summary>
    public int ErrorCode => IsJson ? (int?)Json["errorCode"] ?? 0 : 0;

    /// <summary>Copies the status and headers of a response without reading its body.</summary>
    public static V2Reply HeadOf(HttpResponseMessage response) => new(
        (int)response.StatusCode,
        response.Headers.NonValidated.Concat(response.Content.Headers.NonValidated)
            .ToDictionary(header => header.Key, header => header.Value.ToString(), StringComparer.OrdinalIgnoreCase),
        "");

    public string? Header(string name) => Headers.GetValueOrDefault(name);
}
