using System.Globalization;
using System.Runtime.InteropServices;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace EtcdNet.StateMachine.Cluster;

/// <summary>
/// Reads and writes members in etcd's JSON format, which configuration changes and the peer protocol use.
/// </summary>
public static partial class MemberJson
{
    private const string MembersPath = "/0/members/";
    private const string AttributesSuffix = "/attributes";

    private static readonly Json s_json =
        new(new(Json.Default.Options) { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping });

    /// <summary>Parses the context field of a Raft configuration change. See <see cref="WriteContext"/>.</summary>
    /// <exception cref="JsonException">The context is not a member.</exception>
    public static (Member Member, bool IsPromote, int? LearnerLimit) ReadContext(ReadOnlyMemory<byte> json)
    {
        Body? body = JsonSerializer.Deserialize(json.Span, s_json.Body);
        return (MemberOf(body), body?.IsPromote == true, body?.EtcdnetMaxLearners);
    }

    /// <summary>Parses a member, or its attributes in the v2 store.</summary>
    /// <exception cref="JsonException">The string is not a member.</exception>
    public static Member Read(string json) => MemberOf(JsonSerializer.Deserialize(json, s_json.Body));

    /// <summary>Parses an array of members.</summary>
    /// <exception cref="JsonException">The bytes are not such an array.</exception>
    public static Member[] ReadList(ReadOnlySpan<byte> json) =>
        [.. JsonSerializer.Deserialize(json, s_json.BodyArray)?.Select(MemberOf) ?? throw new JsonException("no list")];

    /// <summary>Serializes the context field of a Raft configuration change.</summary>
    /// <param name="member">The member that the change is about.</param>
    /// <param name="isPromote">Whether the member is a learner that becomes a voter.</param>
    /// <param name="learnerLimit">
    /// The limit that decides whether a learner is added, so that the outcome does not depend on the flags of the
    /// member that applies the entry. etcd ignores it, and uses its own limit.
    /// </param>
    public static byte[] WriteContext(Member member, bool isPromote = false, int? learnerLimit = null) =>
        JsonSerializer.SerializeToUtf8Bytes(
            BodyOf(member) with { IsPromote = isPromote, EtcdnetMaxLearners = learnerLimit }, s_json.Body);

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
        return [.. document.RootElement.EnumerateArray().Select(static e => JsonMarshal.GetRawUtf8Value(e).ToArray())];
    }

    /// <summary>Serializes a member.</summary>
    public static byte[] Write(Member member) => JsonSerializer.SerializeToUtf8Bytes(BodyOf(member), s_json.Body);

    /// <summary>Writes an array of members.</summary>
    public static void WriteList(Utf8JsonWriter json, IEnumerable<Member> members) =>
        JsonSerializer.Serialize(json, [.. members.Select(BodyOf)], s_json.BodyArray);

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
    public static string WriteAttributes(string name, IReadOnlyList<string> clientUrls) => JsonSerializer.Serialize(
        BodyOf(new() { Name = name, ClientUrls = clientUrls }) with { Id = null, PeerURLs = null }, s_json.Body);

    /// <summary>Serializes a member's peer URLs and learner flag in the v2 store format.</summary>
    public static string WriteRaftAttributes(Member member) =>
        JsonSerializer.Serialize(BodyOf(member) with { Id = null, Name = null, ClientURLs = null }, s_json.Body);

    private static Body BodyOf(Member member) => new(
        member.Id, member.PeerUrls, member.IsLearner ? true : null, member.Name is "" ? null : member.Name,
        member.ClientUrls is [] ? null : member.ClientUrls);

    private static Member MemberOf(Body? body) => body is null ? throw new JsonException("a member is null") : new()
    {
        Id = body.Id ?? 0,
        PeerUrls = Urls(body.PeerURLs),
        IsLearner = body.IsLearner == true,
        Name = body.Name ?? "",
        ClientUrls = Urls(body.ClientURLs),
    };

    private static string[] Urls(IReadOnlyList<string?>? urls) => [.. urls?.Select(static url => url ?? "") ?? []];

    // The names and the order of these parameters are part of the log's format. Null values are omitted.
    private sealed record Body(
        ulong? Id, IReadOnlyList<string?>? PeerURLs, bool? IsLearner, string? Name, IReadOnlyList<string?>? ClientURLs,
        bool? IsPromote = null, int? EtcdnetMaxLearners = null);

    [JsonSourceGenerationOptions(
        PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
        DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
    [JsonSerializable(typeof(Body[]))]
    private sealed partial class Json : JsonSerializerContext;
}
