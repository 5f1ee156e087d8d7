using System.Globalization;
using System.Text.Json;

namespace EtcdNet.Conformance.Configuration;

/// <summary>Extracts the effective settings from a server's log and normalizes them for comparison.</summary>
internal static class SettingsReader
{
    private const string SettingsLine = "starting an etcd server";
    private const string Mode = "auto-compaction-mode";
    private const string Retention = "auto-compaction-retention";
    private static readonly (string Unit, decimal Nanoseconds)[] s_units = [("ns", 1), ("µs", 1e3m), ("ms", 1e6m), ("s", 1e9m), ("", 1)];

    /// <summary>
    /// Returns the settings by name, plus <c>cluster-id</c>, <c>local-member-id</c> and <c>listeners</c>.
    /// </summary>
    /// <param name="log">The log of one run.</param>
    /// <param name="listeners">The addresses from <see cref="OpenListeners"/>.</param>
    /// <param name="directory">The server's working directory.</param>
    public static IReadOnlyDictionary<string, string> Read(string log, IReadOnlyList<string> listeners, string directory)
    {
        var settings = new Dictionary<string, string> { ["listeners"] = string.Join(',', listeners) };
        foreach (string line in log.Split('\n').Where(static line => line.StartsWith('{') && line.EndsWith('}')))
        {
            using JsonDocument json = JsonDocument.Parse(line);
            bool isSettings = json.RootElement.GetProperty("msg").GetString() == SettingsLine;
            foreach (JsonProperty field in json.RootElement.EnumerateObject())
            {
                if (isSettings || field.Name is "cluster-id" or "local-member-id")
                    settings.TryAdd(field.Name, Text(field.Value));
            }
        }

        NormaliseCompaction(settings);
        return settings.ToDictionary(static one => one.Key, one => one.Value.Replace(directory, "{dir}", StringComparison.Ordinal));
    }

    /// <summary>
    /// Normalizes compaction settings. etcd logs a revision count as nanoseconds, and ignores the mode without a
    /// retention.
    /// </summary>
    private static void NormaliseCompaction(Dictionary<string, string> settings)
    {
        if (settings[Mode] == "revision")
            settings[Retention] = Revisions(settings[Retention]);
        if (settings[Retention] is "0" or "0s")
            settings[Mode] = settings[Retention] = "none";
    }

    private static string Text(JsonElement value) =>
        value.ValueKind == JsonValueKind.Array ? string.Join(',', value.EnumerateArray().Select(static part => part.GetString())) : value.ToString();

    private static string Revisions(string duration)
    {
        (string unit, decimal nanoseconds) = s_units.First(unit => duration.EndsWith(unit.Unit, StringComparison.Ordinal));
        return ((long)(decimal.Parse(duration[..^unit.Length], CultureInfo.InvariantCulture) * nanoseconds)).ToString(CultureInfo.InvariantCulture);
    }
}
