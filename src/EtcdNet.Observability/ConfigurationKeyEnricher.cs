using EtcdNet.Configuration.Flags;
using Serilog.Core;
using Serilog.Events;

namespace EtcdNet.Observability;

/// <summary>
/// Adds the keys of the configuration file to warnings and errors that name flags. The messages stay unchanged, because
/// many are etcd's and tools match them.
/// </summary>
internal sealed class ConfigurationKeyEnricher(string file) : ILogEventEnricher
{
    /// <inheritdoc/>
    public void Enrich(LogEvent logEvent, ILogEventPropertyFactory propertyFactory)
    {
        if (logEvent.Level < LogEventLevel.Warning || file.Length == 0)
            return;
        if (FlagMentions.KeysHint($"{logEvent.MessageTemplate.Text} {Field("error")} {Field("remedy")}", file)
            is { } hint)
            logEvent.AddPropertyIfAbsent(new LogEventProperty("config-keys", new ScalarValue(hint)));

        object? Field(string name) => (logEvent.Properties.GetValueOrDefault(name) as ScalarValue)?.Value;
    }
}
