using Serilog;
using Serilog.Core;
using Serilog.Core.Enrichers;

namespace EtcdNet.Core.Logging;

/// <summary>
/// Attaches ordered fields to a constant message, as zap does. It allocates even if the level is disabled, so use
/// message templates for frequent lines.
/// </summary>
public static class LogFields
{
    /// <summary>
    /// Returns a logger that adds <paramref name="fields"/> to each line. Name them as they should appear in the
    /// output, such as <c>environment-variable</c>.
    /// </summary>
    public static ILogger With(this ILogger log, params ReadOnlySpan<(string Name, object? Value)> fields)
    {
        var enrichers = new ILogEventEnricher[fields.Length];
        for (var i = 0; i < fields.Length; i++) enrichers[i] = new PropertyEnricher(fields[i].Name, fields[i].Value);
        return log.ForContext(enrichers);
    }
}
