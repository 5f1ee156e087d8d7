using EtcdNet.Configuration.Flags;
using Serilog.Core;
using Serilog.Events;

namespace EtcdNet.Cli.ConfigCheck;

/// <summary>A problem with a configuration.</summary>
/// <param name="IsError">True if the server would not start; false for a warning.</param>
/// <param name="Text">The description, with secrets redacted.</param>
internal sealed record Finding(bool IsError, string Text)
{
    /// <summary>Creates a finding that does not prevent startup.</summary>
    public static Finding Warning(string text) => new(false, Redactor.Of(text));

    /// <summary>Creates a finding that prevents startup.</summary>
    public static Finding Error(string text) => new(true, Redactor.Of(text));
}

/// <summary>Collects the warnings that the server would log.</summary>
internal sealed class FindingSink : ILogEventSink
{
    /// <summary>The warnings, in the order in which they were logged.</summary>
    public List<Finding> Findings { get; } = [];

    /// <inheritdoc/>
    public void Emit(LogEvent logEvent)
    {
        if (logEvent.Level < LogEventLevel.Warning)
            return;
        string[] fields = [.. logEvent.Properties.Where(static field => field.Key != Constants.SourceContextPropertyName)
            .Select(static field => $"{field.Key}: {(field.Value is ScalarValue scalar ? scalar.Value : field.Value)}")];
        Findings.Add(Finding.Warning(logEvent.RenderMessage() + (fields.Length > 0 ? $" ({string.Join(", ", fields)})" : "")));
    }
}
