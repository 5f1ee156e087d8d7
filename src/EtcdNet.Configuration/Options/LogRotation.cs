using System.Text.Json;

namespace EtcdNet.Configuration.Options;

/// <summary>How a log file is rotated: <c>--log-rotation-config-json</c>, with the names and meanings of Go's lumberjack.</summary>
public sealed record LogRotation
{
    private const long MegabyteBytes = 1024 * 1024;
    private const int MaxSizeDefault = 100;
    private const int MaxSizeMax = 1024 * 1024;
    private const int MaxAgeMax = 365 * 1000;

    /// <summary>Disables rotation, which leaves it to external tools.</summary>
    public static readonly LogRotation None = new() { MaxBytes = long.MaxValue };

    /// <summary>The maximum file size in bytes. A single line that is larger gets its own file.</summary>
    public long MaxBytes { get; init; } = MaxSizeDefault * MegabyteBytes;

    /// <summary>Age at which old files are deleted; zero: never.</summary>
    public TimeSpan MaxAge { get; init; }

    /// <summary>The number of old files to keep; zero keeps all.</summary>
    public int MaxBackups { get; init; }

    /// <summary>Name old files by local time instead of UTC.</summary>
    public bool LocalTime { get; init; }

    /// <summary>Compress old files with gzip.</summary>
    public bool Compress { get; init; }

    /// <summary>Whether a number was out of range, which etcd accepts.</summary>
    internal bool WasClamped { get; init; }

    /// <summary>Parses the JSON settings. Names are case-insensitive, and unknown ones are ignored.</summary>
    /// <exception cref="ConfigurationException">The JSON is malformed, or a value is invalid.</exception>
    public static LogRotation Parse(string json)
    {
        JsonElement root;
        try
        {
            using var document = JsonDocument.Parse(json);
            root = document.RootElement.Clone();
        }
        catch (JsonException error)
        {
            throw new ConfigurationException($"improperly formatted log rotation config: {error.Message}");
        }
        if (root.ValueKind != JsonValueKind.Object)
            throw new ConfigurationException($"invalid log rotation config: it must be a JSON object (set to {json})");
        bool wasClamped = false;
        var size = Number(root, "maxsize", MaxSizeMax, ref wasClamped);
        return new LogRotation
        {
            MaxBytes = (size == 0 ? MaxSizeDefault : size) * MegabyteBytes,
            MaxAge = TimeSpan.FromDays(Number(root, "maxage", MaxAgeMax, ref wasClamped)),
            MaxBackups = (int)Number(root, "maxbackups", int.MaxValue, ref wasClamped),
            LocalTime = ReadBoolean(root, "localtime"),
            Compress = ReadBoolean(root, "compress"),
            WasClamped = wasClamped,
        };
    }

    private static long Number(JsonElement root, string name, long max, ref bool wasClamped)
    {
        if (Find(root, name) is not { } value) return 0;
        if (value.ValueKind == JsonValueKind.Number && value.TryGetInt64(out var number))
        {
            wasClamped |= number < 0 || number > max;
            return Math.Clamp(number, 0, max);
        }
        throw new ConfigurationException($"invalid log rotation config: {name} must be a whole number from 0 to {max} (set to {value.GetRawText()})");
    }

    private static bool ReadBoolean(JsonElement root, string name) => Find(root, name) switch
    {
        null or { ValueKind: JsonValueKind.False } => false,
        { ValueKind: JsonValueKind.True } => true,
        { } value => throw new ConfigurationException($"invalid log rotation config: {name} must be true or false (set to {value.GetRawText()})"),
    };

    private static JsonElement? Find(JsonElement root, string name)
    {
        foreach (var property in root.EnumerateObject())
        {
            if (property.Name.Equals(name, StringComparison.OrdinalIgnoreCase) && property.Value.ValueKind != JsonValueKind.Null) return property.Value;
        }
        return null;
    }
}
