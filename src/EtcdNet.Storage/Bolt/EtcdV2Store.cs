using System.Globalization;
using System.Text.Json;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.StateMachine.V2;

namespace EtcdNet.Storage.Bolt;

/// <summary>
/// Encodes the v2 store that etcd up to 3.6 expects in a snapshot, and reads the membership from it. The members, the
/// removed members and the cluster version are below <c>/0</c>. <see cref="V2Store"/> holds the rest.
/// </summary>
public static class EtcdV2Store
{
    // Each directory level of a key takes two levels of JSON. etcd reads at most 10,000 levels.
    private const int DepthMax = 10_000;

    /// <summary>Encodes the v2 store of a state as JSON.</summary>
    public static byte[] Of(PinnedState state) => Of(state, state.ClusterVersion);

    /// <summary>Encodes the v2 store with the given cluster version. An empty version is omitted.</summary>
    public static byte[] Of(PinnedState state, string clusterVersion)
    {
        V2Store store = V2Store.Load(state.V2?.Store.Memory ?? default);
        // etcd 3.6 rejects even empty directories. While 3.5 members may exist, all members must keep the same tree.
        if (!store.HasUserData && Version.TryParse(state.ClusterVersion, out Version? agreed) && agreed.Minor >= 6)
        {
            ulong index = store.Index;
            store = new V2Store();
            store.ResetIndex(index);
        }
        // The membership nodes are written with index 1, so the store's index must be at least that.
        if (store.Index == 0)
            store.ResetIndex(1);
        return EtcdJson.Write(output => store.Save(
            output, json => WriteDirectory(json, "/0", () => WriteCluster(json, state, clusterVersion))));
    }

    /// <summary>
    /// Reads the membership from a v2 store that etcd wrote. Up to etcd 3.5, it takes precedence over the membership in
    /// the database.
    /// </summary>
    /// <returns>Null if the store has no membership, which is possible since etcd 3.6.</returns>
    /// <exception cref="InvalidDataException">The store is corrupt.</exception>
    public static EtcdMembership? Read(ReadOnlyMemory<byte> json)
    {
        if (json.IsEmpty)
            return null;
        try
        {
            using JsonDocument document = JsonDocument.Parse(json, new JsonDocumentOptions { MaxDepth = DepthMax });
            return document.RootElement.TryGetProperty("Root", out JsonElement root) ? ReadMembership(root) : null;
        }
        catch (Exception e)
            when (e is JsonException or InvalidOperationException or FormatException or OverflowException)
        {
            throw new InvalidDataException($"the v2 store of the snapshot is damaged: {e.Message}", e);
        }
    }

    private static EtcdMembership? ReadMembership(JsonElement root) => Child(Child(root, "0"), "members") is { } members
            ? new EtcdMembership(
                [.. Children(members).Select(static node => ReadMember(node.Name, node.Value))],
                [.. Children(Child(Child(root, "0"), "removed_members")).Select(static node => ParseId(node.Name))],
                Text(Child(Child(root, "0"), "version")))
            : null;

    private static Member ReadMember(string id, JsonElement node)
    {
        Member member = MemberJson.Read(Text(Child(node, "raftAttributes"))) with { Id = ParseId(id) };
        // A member without attributes has not started yet.
        if (Text(Child(node, "attributes")) is not { Length: > 0 } attributes)
            return member;
        Member named = MemberJson.Read(attributes);
        return member with { Name = named.Name, ClientUrls = named.ClientUrls };
    }

    private static JsonElement.ObjectEnumerator Children(JsonElement? node) =>
        node is { } known && known.TryGetProperty("Children", out JsonElement children) && children.ValueKind == JsonValueKind.Object ? children.EnumerateObject() : default;

    private static JsonElement? Child(JsonElement? node, string name) =>
        Children(node).Where(child => child.Name == name).Select(static child => (JsonElement?)child.Value).FirstOrDefault();

    private static string Text(JsonElement? node) => node is { } known && known.TryGetProperty("Value", out JsonElement value) ? value.GetString() ?? "" : "";

    private static ulong ParseId(string hex) => ulong.Parse(hex, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture);

    private static void WriteCluster(Utf8JsonWriter json, PinnedState state, string clusterVersion)
    {
        json.WritePropertyName("members");
        WriteDirectory(json, "/0/members", () =>
        {
            foreach (Member member in state.Members)
            {
                json.WritePropertyName(Hex(member.Id));
                WriteMember(json, $"/0/members/{Hex(member.Id)}", member);
            }
        });
        json.WritePropertyName("removed_members");
        WriteDirectory(json, "/0/removed_members", () =>
        {
            foreach (ulong id in state.Removed)
                WriteValue(json, "/0/removed_members", Hex(id), "");
        });
        if (clusterVersion.Length > 0)
            WriteValue(json, "/0", "version", clusterVersion);
    }

    private static void WriteMember(Utf8JsonWriter json, string path, Member member) => WriteDirectory(json, path, () =>
    {
        WriteValue(json, path, "raftAttributes", MemberJson.WriteRaftAttributes(member));
        // A member that has not started yet has no attributes.
        if (member.Name.Length > 0 || member.ClientUrls.Count > 0)
            WriteValue(json, path, "attributes", MemberJson.WriteAttributes(member.Name, member.ClientUrls));
    });

    private static void WriteDirectory(Utf8JsonWriter json, string path, Action writeChildren)
    {
        BeginNode(json, path, "");
        json.WriteStartObject("Children");
        writeChildren();
        json.WriteEndObject();
        json.WriteEndObject();
    }

    private static void WriteValue(Utf8JsonWriter json, string directory, string name, string value)
    {
        json.WritePropertyName(name);
        BeginNode(json, $"{directory}/{name}", value);
        json.WriteNull("Children");
        json.WriteEndObject();
    }

    private static void BeginNode(Utf8JsonWriter json, string path, string value)
    {
        json.WriteStartObject();
        json.WriteString("Path", path);
        json.WriteNumber("CreatedIndex", 1);
        json.WriteNumber("ModifiedIndex", 1);
        json.WriteString("ExpireTime", "0001-01-01T00:00:00Z");
        json.WriteString("Value", value);
    }

    private static string Hex(ulong id) => id.ToString("x", CultureInfo.InvariantCulture);
}
