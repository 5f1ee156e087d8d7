using EtcdNet.Configuration;
using EtcdNet.Configuration.Options;
using EtcdNet.Protocol.Otlp;
using EtcdNet.Runtime;

namespace EtcdNet.Observability;

/// <summary>
/// Builds the OTLP parts that spans, metrics and logs share: attributes, timestamps and the resource.
/// </summary>
internal static class OtlpText
{
    /// <summary>The instrumentation scope of all records.</summary>
    public static InstrumentationScope Scope { get; } = new() { Name = "EtcdNet", Version = Versions.EtcdNet };

    public static KeyValue Attribute(string name, object? value) => new() { Key = name, Value = Value(value) };

    /// <summary>Converts a value. Anything other than a number or a boolean becomes a string.</summary>
    public static AnyValue Value(object? value) => value switch
    {
        bool truth => new AnyValue { BoolValue = truth },
        int number => new AnyValue { IntValue = number },
        uint number => new AnyValue { IntValue = number },
        long number => new AnyValue { IntValue = number },
        double number => new AnyValue { DoubleValue = number },
        TimeSpan duration => new AnyValue { StringValue = GoValue.FormatDuration(duration) },
        IFormattable other => new AnyValue { StringValue = other.ToString(null, null) },
        _ => new AnyValue { StringValue = value?.ToString() ?? "" },
    };

    /// <summary>Nanoseconds since 1970.</summary>
    public static ulong Nanoseconds(DateTime utc) =>
        (ulong)WallClock.Between(DateTimeOffset.UnixEpoch, utc).Ticks * TimeSpan.NanosecondsPerTick;

    /// <summary>Returns the resource that identifies this member.</summary>
    public static Resource ResourceOf(TelemetryOptions options)
    {
        var resource = new Resource { Attributes = { Attribute("service.name", options.ServiceName) } };
        if (options.InstanceId.Length > 0)
            resource.Attributes.Add(Attribute("service.instance.id", options.InstanceId));
        return resource;
    }
}
