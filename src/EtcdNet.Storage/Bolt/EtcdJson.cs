using System.Buffers;
using System.Text.Encodings.Web;
using System.Text.Json;
using EtcdNet.Protocol.Raftpb;
using EtcdNet.StateMachine.Cluster;
using Google.Protobuf.Collections;

namespace EtcdNet.Storage.Bolt;

/// <summary>Encodes and decodes the JSON values in etcd's database.</summary>
internal static class EtcdJson
{
    private static readonly JsonWriterOptions s_options = new()
    {
        Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
        // Each directory level of a v2 key takes two levels of JSON, so long paths would exceed the default limit.
        MaxDepth = int.MaxValue,
    };

    /// <summary>Encodes a cluster member.</summary>
    public static byte[] Member(Member member) => Write(json => MemberJson.Write(json, member));

    /// <summary>Encodes a Raft configuration.</summary>
    public static byte[] ConfState(ConfState state) => Write(json =>
    {
        json.WriteStartObject();
        WriteIds(json, "voters", state.Voters);
        WriteIds(json, "learners", state.Learners);
        WriteIds(json, "voters_outgoing", state.VotersOutgoing);
        WriteIds(json, "learners_next", state.LearnersNext);
        json.WriteBoolean("auto_leave", state.AutoLeave);
        json.WriteEndObject();
    });

    /// <summary>Decodes a Raft configuration.</summary>
    /// <exception cref="JsonException">The JSON is malformed.</exception>
    public static ConfState ReadConfState(ReadOnlyMemory<byte> json)
    {
        using JsonDocument document = JsonDocument.Parse(json);
        JsonElement root = document.RootElement;
        var state = new ConfState { AutoLeave = root.TryGetProperty("auto_leave", out JsonElement leave) && leave.ValueKind == JsonValueKind.True };
        state.Voters.AddRange(Ids(root, "voters"));
        state.Learners.AddRange(Ids(root, "learners"));
        state.VotersOutgoing.AddRange(Ids(root, "voters_outgoing"));
        state.LearnersNext.AddRange(Ids(root, "learners_next"));
        return state;
    }

    /// <summary>Returns the target version of a downgrade, or null if no downgrade is in progress.</summary>
    /// <exception cref="JsonException">The JSON is malformed.</exception>
    public static string? ReadDowngrade(ReadOnlyMemory<byte> json)
    {
        using JsonDocument document = JsonDocument.Parse(json);
        bool enabled = document.RootElement.TryGetProperty("enabled", out JsonElement value) && value.ValueKind == JsonValueKind.True;
        return enabled && document.RootElement.TryGetProperty("target-version", out JsonElement target) ? target.GetString() : null;
    }

    /// <summary>Encodes a downgrade that is in progress.</summary>
    public static byte[] Downgrade(string target) => Write(json =>
    {
        json.WriteStartObject();
        json.WriteString("target-version", target);
        json.WriteBoolean("enabled", true);
        json.WriteEndObject();
    });

    private static IEnumerable<ulong> Ids(JsonElement json, string name) =>
        json.TryGetProperty(name, out JsonElement ids) && ids.ValueKind == JsonValueKind.Array ? ids.EnumerateArray().Select(static id => id.GetUInt64()) : [];

    private static void WriteIds(Utf8JsonWriter json, string name, RepeatedField<ulong> ids)
    {
        if (ids.Count == 0)
            return;
        json.WriteStartArray(name);
        foreach (ulong id in ids)
            json.WriteNumberValue(id);
        json.WriteEndArray();
    }

    /// <summary>Runs a callback that writes one JSON document, and returns the document's bytes.</summary>
    public static byte[] Write(Action<Utf8JsonWriter> write)
    {
        var bytes = new ArrayBufferWriter<byte>();
        using (var json = new Utf8JsonWriter(bytes, s_options))
            write(json);
        return bytes.WrittenSpan.ToArray();
    }
}
