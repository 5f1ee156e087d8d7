using EtcdNet.Configuration.Options;
using EtcdNet.Observability.Logging;
using EtcdNet.Protocol.Otlp;
using EtcdNet.Runtime;
using Google.Protobuf;
using Serilog.Events;

namespace EtcdNet.Observability;

/// <summary>Encodes log events as OTLP records, with the same message and field names as the log.</summary>
internal sealed class OtlpLogEncoder(Resource resource)
{
    /// <summary>The gRPC path of the collector's method that receives logs.</summary>
    public const string Service = "opentelemetry.proto.collector.logs.v1.LogsService/Export";

    /// <summary>Encodes a batch as one export request.</summary>
    public IMessage Encode(IReadOnlyList<LogEvent> entries)
    {
        var scope = new ScopeLogs { Scope = OtlpText.Scope };
        ulong now = OtlpText.Nanoseconds(WallClock.Now().UtcDateTime);
        foreach (LogEvent entry in entries)
            scope.LogRecords.Add(Encode(entry, now));
        return new ExportLogsServiceRequest { ResourceLogs = { new ResourceLogs { Resource = resource, ScopeLogs = { scope } } } };
    }

    private static LogRecord Encode(LogEvent entry, ulong now)
    {
        var record = new LogRecord
        {
            TimeUnixNano = OtlpText.Nanoseconds(entry.Timestamp.UtcDateTime),
            ObservedTimeUnixNano = now,
            SeverityNumber = Severity(entry.Level),
            SeverityText = ZapLevel.Name(entry.Level),
            Body = OtlpText.Value(ZapFormatter.Message(entry)),
        };
        if (ZapFormatter.Caller(entry) is { } caller)
            record.Attributes.Add(OtlpText.Attribute("caller", caller));
        foreach ((string name, LogEventPropertyValue value) in ZapFormatter.Fields(entry))
            record.Attributes.Add(new KeyValue { Key = name, Value = Value(value) });
        if (entry.Exception is { } exception)
            record.Attributes.Add(OtlpText.Attribute("exception.stacktrace", exception.ToString()));
        return record;
    }

    private static AnyValue Value(LogEventPropertyValue value) => value switch
    {
        ScalarValue scalar => OtlpText.Value(scalar.Value),
        SequenceValue sequence => new AnyValue { ArrayValue = new ArrayValue { Values = { sequence.Elements.Select(Value) } } },
        _ => OtlpText.Value(value.ToString()),
    };

    private static int Severity(LogEventLevel level) => level switch
    {
        LogEventLevel.Verbose or LogEventLevel.Debug => 5,
        LogEventLevel.Information => 9,
        LogEventLevel.Warning => 13,
        LogEventLevel.Error => 17,
        _ => 21,
    };
}
