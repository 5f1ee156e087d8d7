using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;

namespace EtcdNet.StateMachine.Cluster;

/// <summary>
/// Reads and writes members in etcd's JSON format, which configuration changes and the peer protocol use.
/// </summary>
public static class MemberJson
{
    private const string MembersPath = "/0/members/";
    private const string AttributesSuffix = "/attributes";
    private const string LearnerLimitName = "etcdnetMaxLearners";

    private static readonly JsonWriterOptions s_options =
        new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    /// <summary>Parses the context field of a Raft configuration change. See <see cref="WriteContext"/>.</summary>
    /// <exception cref="JsonException">The context is not valid JSON.</exception>
    public static (Member Member, bool IsPromote, int? LearnerLimit) ReadContext(ReadOnlyMemory<byte> json)
    {
        using JsonDocument document = JsonDocument.Parse(json);
        JsonElement root = document.RootElement;
        return (Read(root),
            root.TryGetProperty("isPromote", out JsonElement promote) && promote.ValueKind == JsonValueKind.True,
            root.TryGetProperty(LearnerLimitName, out JsonElement limit) ? limit.GetInt32() : null);
    }

    /// <summary>Parses a member from a JSON string.</summary>
    /// <exception cref="JsonException">The string is not valid JSON.</exception>
    public static Member Read(string json)
    {
        using JsonDocument document = JsonDocument.Parse(json);
        return Read(document.RootElement);
    }

    /// <summary>Reads a member from a JSON object.</summary>
    public static Member Read(JsonElement json) => new()
    {
        Id = json.TryGetProperty("id", out JsonElement id) ? id.GetUInt64() : 0,
        PeerUrls = Strings(json, "peerURLs"),
        IsLearner = json.TryGetProperty("isLearner", out JsonElement learner)
            && learner.ValueKind == JsonValueKind.True,
        Name = json.TryGetProperty("name", out JsonElement name) ? name.GetString() ?? "" : "",
        ClientUrls = Strings(json, "clientURLs"),
    };

    /// <summary>Serializes the context field of a Raft configuration change.</summary>
    /// <param name="member">The member that the change is about.</param>
    /// <param name="isPromote">Whether the member is a learner that becomes a voter.</param>
    /// <param name="learnerLimit">
    /// The limit that decides whether a learner is added, so that the outcome does not depend on the flags of the
    /// member that applies the entry. etcd ignores it, and uses its own limit.
    /// </param>
    public static byte[] WriteContext(Member member, bool isPromote = false, int? learnerLimit = null)
    {
        var bytes = new ArrayBufferWriter<byte>();
        using (var json = new Utf8JsonWriter(bytes, s_options))
        {
            json.WriteStartObject();
            WriteFields(json, member);
            json.WriteBoolean("isPromote", isPromote);
            if (learnerLimit is { } limit)
                json.WriteNumber(LearnerLimitName, limit);
            json.WriteEndObject();
        }
        return bytes.WrittenSpan.ToArray();
    }

    /// <summary>
    /// Parses the context of a multi-member change: an array with one context per change, in order. This format is
    /// specific to EtcdNet, because etcd never proposes such changes.
    /// </summary>
    /// <exception cref="JsonException">The context is not a JSON array.</exception>
    public static IReadOnlyList<byte[]> ReadContexts(ReadOnlyMemory<byte> json)
    {
        using JsonDocument document = JsonDocument.Parse(json);
        if (document.RootElement.ValueKind != JsonValueKind.Array)
            throw new JsonException("the context of several changes must be an array");
        return [.. document.RootElement.EnumerateArray().Select(Bytes)];
    }

    /// <summary>Writes a member as a JSON object.</summary>
    public static void Write(Utf8JsonWriter json, Member member)
    {
        json.WriteStartObject();
        WriteFields(json, member);
        json.WriteEndObject();
    }

    /// <summary>Returns the v2 store path that holds a member's name and client URLs.</summary>
    public static string AttributesPath(ulong id) =>
        string.Create(CultureInfo.InvariantCulture, $"{MembersPath}{id:x}{AttributesSuffix}");

    /// <summary>Returns the member ID in a v2 attributes path, or null for any other path.</summary>
    public static ulong? ReadAttributesPath(string path) =>
        path.Length > MembersPath.Length + AttributesSuffix.Length
        && path.StartsWith(MembersPath, StringComparison.Ordinal)
        && path.EndsWith(AttributesSuffix, StringComparison.Ordinal)
        && ulong.TryParse(path.AsSpan()[MembersPath.Length..^AttributesSuffix.Length], NumberStyles.AllowHexSpecifier,
            CultureInfo.InvariantCulture, out ulong id)
            ? id
            : null;

    /// <summary>Serializes a member's name and client URLs in the v2 store format.</summary>
    public static string WriteAttributes(string name, IReadOnlyList<string> clientUrls) => WriteText(json =>
    {
        if (name.Length > 0)
            json.WriteString("name", name);
        if (clientUrls.Count > 0)
            WriteStrings(json, "clientURLs", clientUrls);
    });

    /// <summary>Serializes a member's peer URLs and learner flag in the v2 store format.</summary>
    public static string WriteRaftAttributes(Member member) => WriteText(json =>
    {
        WriteStrings(json, "peerURLs", member.PeerUrls);
        if (member.IsLearner)
            json.WriteBoolean("isLearner", true);
    });

    private static byte[] Bytes(JsonElement item)
    {
        var bytes = new ArrayBufferWriter<byte>();
        using (var json = new Utf8JsonWriter(bytes))
            item.WriteTo(json);
        return bytes.WrittenSpan.ToArray();
    }

    private static string WriteText(Action<Utf8JsonWriter> write)
    {
        var bytes = new ArrayBufferWriter<byte>();
        using (var json = new Utf8JsonWriter(bytes, s_options))
        {
            json.WriteStartObject();
            write(json);
            json.WriteEndObject();
        }
        return Encoding.UTF8.GetString(bytes.WrittenSpan);
    }

    private static void WriteFields(Utf8JsonWriter json, Member member)
    {
        json.WriteNumber("id", member.Id);
        WriteStrings(json, "peerURLs", member.PeerUrls);
        if (member.IsLearner)
            json.WriteBoolean("isLearner", true);
        if (member.Name.Length > 0)
            json.WriteString("name", member.Name);
        if (member.ClientUrls.Count > 0)
            WriteStrings(json, "clientURLs", member.ClientUrls);
    }

    private static void WriteStrings(Utf8JsonWriter json, string name, IReadOnlyList<string> values)
    {
        json.WriteStartArray(name);
        foreach (string value in values)
            json.WriteStringValue(value);
        json.WriteEndArray();
    }

    private static string[] Strings(JsonElement json, string name) =>
        json.TryGetProperty(name, out JsonElement array) && array.ValueKind == JsonValueKind.Array
            ? [.. array.EnumerateArray().Select(static item => item.GetString() ?? "")]
            : [];
}
