using System.Text.Json.Serialization;

namespace EtcdNet.Peer.Wire;

/// <summary>
/// The serializers of the peer port's documents. Names are case-insensitive, as in etcd, and unknown ones are ignored.
/// A constructor parameter without a default value is a required field.
/// </summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, PropertyNameCaseInsensitive = true,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull, RespectRequiredConstructorParameters = true,
    RespectNullableAnnotations = true)]
[JsonSerializable(typeof(bool?))]
[JsonSerializable(typeof(HashQuestion))]
[JsonSerializable(typeof(HashAnswer))]
[JsonSerializable(typeof(PeerReport.Body))]
[JsonSerializable(typeof(PeerVersion))]
[JsonSerializable(typeof(ProbeAnswer))]
[JsonSerializable(typeof(SummaryList))]
internal sealed partial class PeerJson : JsonSerializerContext;

/// <summary>The response of <c>/raft/probing</c>.</summary>
internal sealed record ProbeAnswer(DateTimeOffset? Now = null);
