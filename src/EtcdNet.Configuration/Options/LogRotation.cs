using System.Text.Json;
using System.Text.Json.Serialization;

namespace EtcdNet.Configuration.Options;

/// <summary>How a log file is rotated: <c>--log-rotation-config-json</c>, with the names and meanings of Go's lumberjack.</summary>
public sealed partial record LogRotation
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
        Settings settings;
        try
        {
            settings = JsonSerializer.Deserialize(json, Json.Default.Settings);
        }
        catch (JsonException)
        {
            throw new ConfigurationException(
                "invalid log rotation config: it must be a JSON object in which maxsize, maxage and maxbackups are "
                + $"whole numbers, and localtime and compress are true or false (set to {json})");
        }
        bool wasClamped = false;
        long size = Clamp(settings.MaxSize, MaxSizeMax);
        return new LogRotation
        {
            MaxBytes = (size == 0 ? MaxSizeDefault : size) * MegabyteBytes,
            MaxAge = TimeSpan.FromDays(Clamp(settings.MaxAge, MaxAgeMax)),
            MaxBackups = (int)Clamp(settings.MaxBackups, int.MaxValue),
            LocalTime = settings.LocalTime == true,
            Compress = settings.Compress == true,
            WasClamped = wasClamped,
        };

        long Clamp(long? number, long max)
        {
            wasClamped |= number < 0 || number > max;
            return Math.Clamp(number ?? 0, 0, max);
        }
    }

    private record struct Settings(long? MaxSize, long? MaxAge, long? MaxBackups, bool? LocalTime, bool? Compress);

    [JsonSourceGenerationOptions(PropertyNameCaseInsensitive = true)]
    [JsonSerializable(typeof(Settings))]
    private sealed partial class Json : JsonSerializerContext;
}
