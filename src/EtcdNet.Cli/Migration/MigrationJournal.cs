using System.Text.Json;
using System.Text.Json.Serialization;

namespace EtcdNet.Cli.Migration;

/// <summary>
/// The durable record of a host's latest migration. It holds no credentials and no commands. It never selects
/// the data to start on, because the data directory has only one copy that a program can start on.
/// </summary>
/// <param name="MemberId">The ID of the local member.</param>
/// <param name="ClusterId">The ID of its cluster.</param>
/// <param name="Target">The program that the member is being moved to.</param>
/// <param name="Step">The latest step that was begun, or <see cref="Finished"/>.</param>
internal sealed partial record MigrationJournal(ulong MemberId, ulong ClusterId, string Target, string Step)
{
    /// <summary>The value of <see cref="Step"/> when nothing is left to resume.</summary>
    public const string Finished = "finished";

    /// <summary>The path of the backup.</summary>
    [JsonRequired]
    public string Backup { get; init; } = "";

    /// <summary>The version of the etcd that the member ran or will run; empty if it is unknown.</summary>
    [JsonRequired, JsonPropertyName("etcd_version")]
    public string EtcdRelease { get; init; } = "";

    /// <summary>The client URLs of all members, which reach the cluster while the local member is down.</summary>
    [JsonRequired]
    public IReadOnlyList<string> Endpoints { get; init; } = [];

    /// <summary>The client URLs at which only the local member responded before it was stopped.</summary>
    public IReadOnlyList<string> OwnUrls { get => field ?? []; init; }

    /// <summary>The client and peer ports of the local member.</summary>
    public IReadOnlyList<int> Ports { get => field ?? []; init; }

    /// <summary>Whether a server on this directory was seen forming a cluster by itself.</summary>
    [JsonPropertyName("left_cluster")]
    public bool HasLeftCluster { get; init; }

    /// <summary>Whether the member was seen running on another directory, which makes this one outdated.</summary>
    [JsonPropertyName("ran_on_other_data")]
    public bool HasRunOnOtherData { get; init; }

    /// <summary>Parses the result of <see cref="Encode"/>.</summary>
    /// <exception cref="InvalidDataException">The bytes are not a journal.</exception>
    public static MigrationJournal Decode(byte[] bytes)
    {
        try
        {
            return JsonSerializer.Deserialize(bytes, Json.Default.MigrationJournal) ?? throw new JsonException();
        }
        catch (JsonException error)
        {
            throw new InvalidDataException("not a valid migration journal", error);
        }
    }

    /// <summary>Returns the journal as JSON.</summary>
    public byte[] Encode() => JsonSerializer.SerializeToUtf8Bytes(this, Json.Default.MigrationJournal);

    [JsonSourceGenerationOptions(
        PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower, RespectRequiredConstructorParameters = true)]
    [JsonSerializable(typeof(MigrationJournal))]
    private sealed partial class Json : JsonSerializerContext;
}
