using System.Text.Json;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;

namespace EtcdNet.Peer.Wire;

/// <summary>What a member reports about itself to a peer. It contains no keys.</summary>
/// <param name="Status">The member's status.</param>
/// <param name="Metrics">Selected metric families, in the Prometheus text format.</param>
/// <param name="Version">The EtcdNet version.</param>
/// <param name="RequiresClientCertificate">Whether every client URL requires a certificate.</param>
public sealed record PeerReport(StatusResponse Status, string Metrics, string Version, bool RequiresClientCertificate)
{
    /// <summary>The maximum size of <see cref="Metrics"/>, which keeps a report within the response limit.</summary>
    public const int MetricsBytesMax = 512 << 10;

    /// <summary>The route on the peer port.</summary>
    internal const string Path = "/etcdnet/report";

    private const string ReplicaIndexName = "replicaAppliedIndex";

    /// <inheritdoc cref="Core.Consensus.Peers.MemberCondition.SpaceShortage"/>
    public string? SpaceShortage { get; init; }

    /// <summary>Whether the member serves the v2 API; null if its version does not report that.</summary>
    public bool? ServesV2 { get; init; }

    /// <summary>Whether authentication is enabled; false if the member's version does not report that.</summary>
    public bool IsAuthEnabled { get; init; }

    /// <summary>The member's settings and files; null if its version does not report them.</summary>
    public SettingsResponse? Settings { get; init; }

    /// <summary>Whether the member is a replica.</summary>
    public bool IsReplica { get; init; }

    /// <summary>Parses a report. Returns null if it is malformed. Unknown fields are ignored.</summary>
    internal static PeerReport? Parse(byte[] body)
    {
        try
        {
            using var document = JsonDocument.Parse(body);
            JsonElement json = document.RootElement;
            StatusResponse status = StatusResponse.Parser.ParseFrom(json.GetProperty("status").GetBytesFromBase64());
            bool isReplica = json.TryGetProperty(ReplicaIndexName, out JsonElement applied);
            if (isReplica)
                status.RaftAppliedIndex = applied.GetUInt64();
            return status.Header is null ? null : new PeerReport(
                status, json.GetProperty("metrics").GetString() ?? "", json.GetProperty("etcdnet").GetString() ?? "",
                json.GetProperty("requiresClientCertificate").GetBoolean())
            {
                IsReplica = isReplica,
                SpaceShortage = json.TryGetProperty("spaceShortage", out JsonElement space) ? space.GetString() : null,
                ServesV2 = json.TryGetProperty("servesV2", out JsonElement v2) ? v2.GetBoolean() : null,
                IsAuthEnabled = json.TryGetProperty("authEnabled", out JsonElement auth) && auth.GetBoolean(),
                Settings = json.TryGetProperty("settings", out JsonElement settings)
                    ? SettingsResponse.Parser.ParseFrom(settings.GetBytesFromBase64())
                    : null,
            };
        }
        catch (Exception error) when (error is JsonException or KeyNotFoundException or InvalidOperationException
            or FormatException or InvalidProtocolBufferException)
        {
            return null;
        }
    }

    internal void WriteTo(Utf8JsonWriter json)
    {
        json.WriteStartObject();
        if (IsReplica)
            json.WriteNumber(ReplicaIndexName, Status.RaftAppliedIndex);
        json.WriteBase64String("status", Status.ToByteArray());
        json.WriteString("metrics", Metrics);
        json.WriteString("etcdnet", Version);
        json.WriteBoolean("requiresClientCertificate", RequiresClientCertificate);
        json.WriteString("spaceShortage", SpaceShortage);
        if (ServesV2 is { } servesV2)
            json.WriteBoolean("servesV2", servesV2);
        json.WriteBoolean("authEnabled", IsAuthEnabled);
        if (Settings is not null)
            json.WriteBase64String("settings", Settings.ToByteArray());
        json.WriteEndObject();
    }
}
