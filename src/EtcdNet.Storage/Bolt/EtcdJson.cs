using System.Buffers;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Serialization;
using EtcdNet.Protocol.Raftpb;
using Google.Protobuf.Collections;

namespace EtcdNet.Storage.Bolt;

/// <summary>Encodes and decodes the JSON values in etcd's database.</summary>
internal static partial class EtcdJson
{
    private static readonly JsonWriterOptions s_options = new()
    {
        Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
        // Each directory level of a v2 key takes two levels of JSON, so long paths would exceed the default limit.
        MaxDepth = int.MaxValue,
    };

    /// <summary>Encodes a Raft configuration.</summary>
    public static byte[] ConfState(ConfState state) => JsonSerializer.SerializeToUtf8Bytes(
        new(Ids(state.Voters), Ids(state.Learners), Ids(state.VotersOutgoing), Ids(state.LearnersNext),
            state.AutoLeave), Json.Default.ConfStateBody);

    /// <summary>Decodes a Raft configuration.</summary>
    /// <exception cref="JsonException">The JSON is malformed.</exception>
    public static ConfState ReadConfState(ReadOnlyMemory<byte> json)
    {
        ConfStateBody body = JsonSerializer.Deserialize(json.Span, Json.Default.ConfStateBody);
        return new ConfState
        {
            Voters = { body.Voters ?? [] },
            Learners = { body.Learners ?? [] },
            VotersOutgoing = { body.VotersOutgoing ?? [] },
            LearnersNext = { body.LearnersNext ?? [] },
            AutoLeave = body.AutoLeave,
        };
    }

    /// <summary>Returns the target version of a downgrade, or null if no downgrade is in progress.</summary>
    /// <exception cref="JsonException">The JSON is malformed.</exception>
    public static string? ReadDowngrade(ReadOnlyMemory<byte> json) =>
        JsonSerializer.Deserialize(json.Span, Json.Default.DowngradeBody) is (var target, true) ? target : null;

    /// <summary>Encodes a downgrade that is in progress.</summary>
    public static byte[] Downgrade(string target) =>
        JsonSerializer.SerializeToUtf8Bytes(new(target, Enabled: true), Json.Default.DowngradeBody);

    /// <summary>Runs a callback that writes one JSON document, and returns the document's bytes.</summary>
    public static byte[] Write(Action<Utf8JsonWriter> write)
    {
        var bytes = new ArrayBufferWriter<byte>();
        using (var json = new Utf8JsonWriter(bytes, s_options))
            write(json);
        return bytes.WrittenSpan.ToArray();
    }

    private static ulong[]? Ids(RepeatedField<ulong> ids) => ids.Count == 0 ? null : [.. ids];

    private record struct ConfStateBody(
        ulong[]? Voters, ulong[]? Learners, ulong[]? VotersOutgoing, ulong[]? LearnersNext, bool AutoLeave);

    private record struct DowngradeBody([property: JsonPropertyName("target-version")] string? Target, bool Enabled);

    [JsonSourceGenerationOptions(
        PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower,
        DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
    [JsonSerializable(typeof(ConfStateBody))]
    [JsonSerializable(typeof(DowngradeBody))]
    private sealed partial class Json : JsonSerializerContext;
}
