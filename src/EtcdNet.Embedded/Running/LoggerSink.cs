using EtcdNet.Observability.Logging;
using Microsoft.Extensions.Logging;
using Serilog.Core;
using Serilog.Events;
using Serilog.Parsing;

namespace EtcdNet.Embedded.Running;

/// <summary>Forwards a member's log events to the application's logger, including their structured fields.</summary>
internal sealed class LoggerSink : ILogEventSink
{
    private readonly ILogger _logger;
    private readonly string _member;

    public LoggerSink(ILoggerFactory loggers, string member)
    {
        // Use one category for all events, because the internal class names are not a stable API.
        _logger = loggers.CreateLogger(typeof(EtcdMember).FullName!);
        _member = member;
    }

    /// <inheritdoc/>
    public void Emit(LogEvent logEvent)
    {
        LogLevel level = LevelOf(logEvent.Level);
        if (!_logger.IsEnabled(level))
            return;
        var state = new List<KeyValuePair<string, object?>> { new("member", _member) };
        state.AddRange(ZapFormatter.Fields(logEvent).Select(static field => KeyValuePair.Create(field.Name, (object?)ZapFormatter.PlainText(field.Value))));
        state.Add(new("{OriginalFormat}", logEvent.MessageTemplate.Text));
        string text = TextOf(logEvent);
        _logger.Log(level, default, state, logEvent.Exception, (_, _) => text);
    }

    /// <summary>Formats the message, followed by the fields that it does not mention.</summary>
    private string TextOf(LogEvent logEvent)
    {
        HashSet<string> told = [.. logEvent.MessageTemplate.Tokens.OfType<PropertyToken>().Select(static token => token.PropertyName)];
        IEnumerable<string> others = logEvent.Properties
            .Where(property => property.Key != Constants.SourceContextPropertyName && !told.Contains(property.Key))
            .Select(static property => $"{property.Key}: {ZapFormatter.PlainText(property.Value)}");
        string fields = string.Join(", ", others);
        return fields.Length == 0 ? $"{_member}: {ZapFormatter.Message(logEvent)}" : $"{_member}: {ZapFormatter.Message(logEvent)} ({fields})";
    }

    private static LogLevel LevelOf(LogEventLevel level) => level switch
    {
        LogEventLevel.Verbose => LogLevel.Trace,
        LogEventLevel.Debug => LogLevel.Debug,
        LogEventLevel.Information => LogLevel.Information,
        LogEventLevel.Warning => LogLevel.Warning,
        LogEventLevel.Error => LogLevel.Error,
        _ => LogLevel.Critical,
    };
}
