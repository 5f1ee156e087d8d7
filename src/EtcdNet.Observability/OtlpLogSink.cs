using EtcdNet.Observability.Logging;
using Microsoft.Extensions.Logging;
using Serilog.Core;
using Serilog.Events;

namespace EtcdNet.Observability;

/// <summary>Passes log events to OpenTelemetry's logger, with the same message and field names as the log.</summary>
internal sealed class OtlpLogSink(ILogger otlp) : ILogEventSink
{
    public void Emit(LogEvent logEvent)
    {
        List<KeyValuePair<string, object?>> fields = [];
        if (ZapFormatter.Caller(logEvent) is { } caller)
            fields.Add(new("caller", caller));
        foreach ((string name, LogEventPropertyValue value) in ZapFormatter.Fields(logEvent))
            fields.Add(new(name, Value(value)));
        // Both enumerations have the same six levels.
        otlp.Log((LogLevel)logEvent.Level, 0, fields, logEvent.Exception, (_, _) => ZapFormatter.Message(logEvent));
    }

    private static object Value(LogEventPropertyValue value) => value switch
    {
        ScalarValue { Value: bool or int or uint or long or double } scalar => scalar.Value,
        SequenceValue sequence => sequence.Elements.Select(ZapFormatter.PlainText).ToArray(),
        _ => ZapFormatter.PlainText(value),
    };
}
