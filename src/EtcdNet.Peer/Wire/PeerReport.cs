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
            if (JsonSerializer.Deserialize(body, PeerJson.Default.Body) is not { } json)
                return null;
            StatusResponse status = StatusResponse.Parser.ParseFrom(json.Status);
            status.RaftAppliedIndex = json.ReplicaAppliedIndex ?? status.RaftAppliedIndex;
            return status.Header is null ? null : new PeerReport(
                status, json.Metrics, json.Etcdnet, json.RequiresClientCertificate)
            {
                IsReplica = json.ReplicaAppliedIndex is not null,
                SpaceShortage = json.SpaceShortage,
                ServesV2 = json.ServesV2,
                IsAuthEnabled = json.AuthEnabled,
                Settings = json.Settings is null ? null : SettingsResponse.Parser.ParseFrom(json.Settings),
            };
        }
        catch (Exception error) when (error is JsonException or InvalidProtocolBufferException)
        {
            return null;
        }
    }

    internal void WriteTo(Utf8JsonWriter json) => JsonSerializer.Serialize(json, new Body(
        Status.ToByteArray(), Metrics, Version, RequiresClientCertificate, IsReplica ? Status.RaftAppliedIndex : null,
        SpaceShortage, ServesV2, IsAuthEnabled, Settings?.ToByteArray()), PeerJson.Default.Body);

    internal sealed record Body(
        byte[] Status, string Metrics, string Etcdnet, bool RequiresClientCertificate,
        ulong? ReplicaAppliedIndex = null, string? SpaceShortage = null, bool? ServesV2 = null,
        bool AuthEnabled = false, byte[]? Settings = null);
}
