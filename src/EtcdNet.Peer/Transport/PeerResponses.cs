using System.Globalization;
using System.Text.Json;
using EtcdNet.Core.History;

namespace EtcdNet.Peer.Transport;

/// <summary>Reads the parts that several responses of peers have in common.</summary>
internal static class PeerResponses
{
    /// <summary>Returns the first value of a header, or null.</summary>
    public static string? Header(this HttpResponseMessage response, string name) =>
        response.Headers.TryGetValues(name, out IEnumerable<string>? values) ? values.FirstOrDefault() : null;

    /// <summary>Returns the cluster that the response names, or null.</summary>
    public static ulong? ClusterId(this HttpResponseMessage response) =>
        PeerHeaders.TryParseId(response.Header(PeerHeaders.ClusterId), out ulong id) ? id : null;

    /// <summary>Returns the cluster that a member list belongs to.</summary>
    public static ulong RequiredClusterId(this HttpResponseMessage response) =>
        response.ClusterId() ?? throw new JsonException($"the response has no {PeerHeaders.ClusterId}");

    /// <summary>Returns when the peer's history began without keys, or null if it does not say.</summary>
    public static EmptyBeginning? Beginning(this HttpResponseMessage response)
    {
        return Read(PeerHeaders.BeganEmptyAt) is { } seconds
            ? new EmptyBeginning(seconds, Read(PeerHeaders.BeganEmptyAtMs) ?? 0)
            : null;

        long? Read(string name) =>
            long.TryParse(response.Header(name), CultureInfo.InvariantCulture, out long number) ? number : null;
    }

    /// <summary>Whether an exception means that a JSON body is invalid or has an unexpected shape.</summary>
    public static bool IsMalformed(Exception error) =>
        error is JsonException or InvalidOperationException or FormatException;
}
