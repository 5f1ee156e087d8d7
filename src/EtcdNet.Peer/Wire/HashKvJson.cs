using System.Globalization;
using System.Text;
using System.Text.Json;
using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Protocol.Etcdserverpb;

namespace EtcdNet.Peer.Wire;

/// <summary>
/// The request and response of <c>/members/hashkv</c> in Go's JSON format: numbers are unquoted, zero values are
/// omitted and names are case-insensitive.
/// </summary>
internal static class HashKvJson
{
    /// <exception cref="JsonException">The body is not an object, or the revision is not an integer.</exception>
    public static long ReadRevision(byte[] body)
    {
        using var json = JsonDocument.Parse(body);
        if (json.RootElement.ValueKind == JsonValueKind.Null)
            return 0;
        if (json.RootElement.ValueKind != JsonValueKind.Object)
            throw new JsonException("not an object");
        long revision = 0;
        foreach (var property in json.RootElement.EnumerateObject())
        {
            if (!property.Name.Equals("revision", StringComparison.OrdinalIgnoreCase) || property.Value.ValueKind == JsonValueKind.Null)
                continue;
            if (property.Value.ValueKind != JsonValueKind.Number || !property.Value.TryGetInt64(out revision))
                throw new JsonException("the revision is not a whole number");
        }

        return revision;
    }

    /// <summary>Creates the request body for a revision (0: the current one).</summary>
    public static byte[] Question(long revision) => Encoding.ASCII.GetBytes(string.Create(CultureInfo.InvariantCulture, $$"""{"revision":{{revision}}}"""));

    /// <summary>Parses a response. Returns null if it has no header or is for another revision.</summary>
    /// <exception cref="FormatException">A number is out of range.</exception>
    /// <exception cref="InvalidOperationException">A value has the wrong JSON type.</exception>
    public static MemberHash? ReadAnswer(JsonElement answer, long asked)
    {
        if (!answer.TryGetProperty("header", out var header))
            return null;
        // etcd 3.6 and later report the revision that they hashed.
        if (asked != 0 && answer.TryGetProperty("hash_revision", out var hashed) && hashed.GetInt64() != asked)
            return null;
        var current = header.TryGetProperty("revision", out var revision) ? revision.GetInt64() : 0;
        var hash = answer.TryGetProperty("hash", out var number) ? number.GetUInt32() : 0;
        return new MemberHash(hash, answer.TryGetProperty("compact_revision", out var compacted) ? compacted.GetInt64() : 0, current);
    }

    public static void Write(Utf8JsonWriter json, HashKVResponse answer)
    {
        json.WriteStartObject();
        json.WriteStartObject("header");
        WriteNumber("revision", answer.Header.Revision);
        json.WriteEndObject();
        WriteNumber("hash", answer.Hash);
        WriteNumber("compact_revision", answer.CompactRevision);
        WriteNumber("hash_revision", answer.HashRevision);
        json.WriteEndObject();

        void WriteNumber(string name, long value)
        {
            if (value != 0)
                json.WriteNumber(name, value);
        }
    }
}
