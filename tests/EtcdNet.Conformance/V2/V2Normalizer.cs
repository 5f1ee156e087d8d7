using System.Globalization;
using System.Text.Json.Nodes;

namespace EtcdNet.Conformance.V2;

/// <summary>Formats a response for comparison, without the parts that differ between two runs of etcd.</summary>
internal static class V2Normalizer
{
    /// <summary>TTLs are rounded to this many seconds, so compared requests must use multiples of it.</summary>
    public const int TtlUnit = 100_000;

    private static readonly string[] _comparedHeaders = ["Content-Type", "X-Etcd-Index", "Allow", "Location"];
    private static readonly string[] _presentHeaders = ["X-Etcd-Cluster-Id", "X-Raft-Index", "X-Raft-Term"];

    public static string Format(V2Reply reply, bool isSorted)
    {
        var headers = _comparedHeaders.Where(name => reply.Header(name) is not null)
            .Select(name => $"{name}: {reply.Header(name)}")
            .Concat(_presentHeaders.Where(name => reply.Header(name) is not null));
        var body = FormatBody(reply, isSorted).Replace("\n", "\\n", StringComparison.Ordinal);
        return $"{reply.Status} [{string.Join("; ", headers)}] {body}";
    }

    public static string FormatBody(V2Reply reply, bool isSorted) => reply.IsJson
        ? string.Join('\n', reply.Body.Split('\n').Select(line => FormatLine(line, isSorted)))
        : reply.Body;

    private static string FormatLine(string line, bool isSorted)
    {
        if (line.Length == 0)
            return line;
        var json = JsonNode.Parse(line)!;
        Normalize(json["node"], isSorted);
        Normalize(json["prevNode"], isSorted);
        return json.ToJsonString();
    }

    private static void Normalize(JsonNode? node, bool isSorted)
    {
        if (node is null)
            return;
        if ((long?)node["ttl"] is { } ttl)
            node["ttl"] = Round(ttl);
        if ((string?)node["expiration"] is { } expiration)
        {
            var left = DateTimeOffset.Parse(expiration, CultureInfo.InvariantCulture) - DateTimeOffset.UtcNow;
            node["expiration"] = Round(left.TotalSeconds);
        }

        if (node["nodes"] is not JsonArray children)
            return;
        foreach (var child in children)
            Normalize(child, isSorted);
        if (isSorted)
            return;
        var ordered = children.OrderBy(child => (string?)child!["key"], StringComparer.Ordinal).ToList();
        children.Clear();
        foreach (var child in ordered)
            children.Add(child);
    }

    private static long Round(double seconds) => (long)Math.Round(seconds / TtlUnit) * TtlUnit;
}
