using System.Text;
using System.Text.Json;
using EtcdNet.Configuration;

namespace EtcdNet.Cli.Migration;

/// <summary>
/// The durable record of a host's latest migration. It holds no credentials and no commands. It never selects
/// the data to start on, because the data directory has only one copy that a program can start on.
/// </summary>
/// <param name="MemberId">The ID of the local member.</param>
/// <param name="ClusterId">The ID of its cluster.</param>
/// <param name="Target">The program that the member is being moved to.</param>
/// <param name="Step">The latest step that was begun, or <see cref="Finished"/>.</param>
internal sealed record MigrationJournal(ulong MemberId, ulong ClusterId, string Target, string Step)
{
    /// <summary>The value of <see cref="Step"/> when nothing is left to resume.</summary>
    public const string Finished = "finished";

    /// <summary>The path of the backup.</summary>
    public string Backup { get; init; } = "";

    /// <summary>The version of the etcd that the member ran or will run; empty if it is unknown.</summary>
    public string EtcdRelease { get; init; } = "";

    /// <summary>The client URLs of all members, which reach the cluster while the local member is down.</summary>
    public IReadOnlyList<string> Endpoints { get; init; } = [];

    /// <summary>The client URLs at which only the local member responded before it was stopped.</summary>
    public IReadOnlyList<string> OwnUrls { get; init; } = [];

    /// <summary>The client and peer ports of the local member.</summary>
    public IReadOnlyList<int> Ports { get; init; } = [];

    /// <summary>Whether a server on this directory was seen forming a cluster by itself.</summary>
    public bool HasLeftCluster { get; init; }

    /// <summary>Whether the member was seen running on another directory, which makes this one outdated.</summary>
    public bool HasRunOnOtherData { get; init; }

    /// <summary>Parses the result of <see cref="Encode"/>.</summary>
    /// <exception cref="InvalidDataException">The bytes are not a journal.</exception>
    public static MigrationJournal Decode(byte[] bytes)
    {
        try
        {
            using var json = JsonDocument.Parse(bytes);
            JsonElement root = json.RootElement;
            List<string> endpoints = [];
            foreach (JsonElement url in root.GetProperty("endpoints").EnumerateArray())
                endpoints.Add(url.GetString() ?? "");
            string Text(string name) => root.GetProperty(name).GetString() ?? "";
            JsonElement[] Items(string name) =>
                root.TryGetProperty(name, out JsonElement array) ? [.. array.EnumerateArray()] : [];
            ulong Id(string name) => root.GetProperty(name).GetUInt64();
            return new MigrationJournal(Id("member_id"), Id("cluster_id"), Text("target"), Text("step"))
            {
                Backup = Text("backup"),
                EtcdRelease = Text("etcd_version"),
                Endpoints = endpoints,
                OwnUrls = [.. Items("own_urls").Select(static url => url.GetString() ?? "")],
                Ports = [.. Items("ports").Select(static port => port.GetInt32())],
                HasLeftCluster = root.TryGetProperty("left_cluster", out JsonElement left) && left.GetBoolean(),
                HasRunOnOtherData = root.TryGetProperty("ran_on_other_data", out JsonElement ran) && ran.GetBoolean(),
            };
        }
        catch (Exception error) when (error
            is JsonException or KeyNotFoundException or InvalidOperationException or FormatException)
        {
            throw new InvalidDataException("not a valid migration journal", error);
        }
    }

    /// <summary>Returns the journal as JSON.</summary>
    public byte[] Encode() => Encoding.UTF8.GetBytes(
        $"{{\"member_id\":{MemberId},\"cluster_id\":{ClusterId},\"target\":{JsonText.Quote(Target)},"
        + $"\"step\":{JsonText.Quote(Step)},\"backup\":{JsonText.Quote(Backup)},"
        + $"\"etcd_version\":{JsonText.Quote(EtcdRelease)},"
        + (HasRunOnOtherData ? "\"ran_on_other_data\":true," : "")
        + (HasLeftCluster ? "\"left_cluster\":true," : "")
        + $"\"own_urls\":[{string.Join(',', OwnUrls.Select(JsonText.Quote))}],\"ports\":[{string.Join(',', Ports)}],"
        + $"\"endpoints\":[{string.Join(',', Endpoints.Select(JsonText.Quote))}]}}");
}
