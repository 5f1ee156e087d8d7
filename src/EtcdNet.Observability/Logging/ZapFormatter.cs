using System.Buffers;
using System.Collections.Concurrent;
using System.Globalization;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Options;
using EtcdNet.Runtime;
using Serilog.Events;
using Serilog.Parsing;

namespace EtcdNet.Observability.Logging;

/// <summary>
/// Formats log events like etcd's zap logger: <c>level, ts, caller, msg</c>, then the fields. Tools parse these lines
/// and wait for messages such as <c>ready to serve client requests</c>.
/// </summary>
/// <remarks>
/// Property names become field names: <c>LocalMemberId</c> becomes <c>local-member-id</c>, and names with a dash are
/// unchanged. A property in the message template appears both in the message, without quotes, and as a field. A hex
/// format such as <c>{LocalMemberId:x}</c> applies to both.
/// </remarks>
public static class ZapFormatter
{
    private const string SourceContext = "SourceContext";
    private static readonly JsonWriterOptions Relaxed = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };
    private static readonly ConcurrentDictionary<string, string> FieldNames = new();
    private static readonly ConcurrentDictionary<string, string> Callers = new();

    /// <summary>Writes one line, including the newline.</summary>
    public static void Write(LogEvent entry, LogFormat format, IBufferWriter<byte> output)
    {
        if (format == LogFormat.Json) WriteJson(entry, output);
        else WriteConsole(entry, output);
        output.Write("\n"u8);
    }

    private static void WriteJson(LogEvent entry, IBufferWriter<byte> output)
    {
        using var json = new Utf8JsonWriter(output, Relaxed);
        json.WriteStartObject();
        json.WriteString("level", ZapLevel.Name(entry.Level));
        json.WriteString("ts", Timestamp(entry.Timestamp));
        if (Caller(entry) is { } caller) json.WriteString("caller", caller);
        json.WriteString("msg", Message(entry));
        WriteFields(entry, json);
        json.WriteEndObject();
    }

    private static void WriteConsole(LogEvent entry, IBufferWriter<byte> output)
    {
        var line = new StringBuilder();
        line.Append(Timestamp(entry.Timestamp)).Append('\t').Append(ZapLevel.Name(entry.Level)).Append('\t');
        if (Caller(entry) is { } caller) line.Append(caller).Append('\t');
        // A newline must not forge a log line, nor a tab a column.
        line.Append(TerminalText.Escape(Message(entry)));
        Encoding.UTF8.GetBytes(line.ToString(), output);
        if (entry.Exception is null && !Fields(entry).Any()) return;

        output.Write("\t"u8);
        using var json = new Utf8JsonWriter(output, Relaxed);
        json.WriteStartObject();
        WriteFields(entry, json);
        json.WriteEndObject();
    }

    /// <summary>Formats a timestamp for a log line.</summary>
    internal static string Timestamp(DateTimeOffset time) =>
        time.UtcDateTime.ToString("yyyy-MM-ddTHH:mm:ss.ffffffZ", CultureInfo.InvariantCulture);

    /// <summary>Returns the caller as <c>folder/Type.cs</c>, or null if the event has no source context.</summary>
    internal static string? Caller(LogEvent entry)
    {
        if (!entry.Properties.TryGetValue(SourceContext, out var value) || value is not ScalarValue { Value: string type })
            return null;
        return Callers.GetOrAdd(type, static name =>
        {
            var parts = name.Split('.');
            var folder = parts.Length > 2 ? parts[1] : parts[0];
            return $"{folder.ToLowerInvariant()}/{parts[^1]}.cs";
        });
    }

    /// <summary>Renders the message template.</summary>
    internal static string Message(LogEvent entry)
    {
        var template = entry.MessageTemplate;
        if (!template.Tokens.Any(token => token is PropertyToken)) return template.Text.Replace("{{", "{", StringComparison.Ordinal).Replace("}}", "}", StringComparison.Ordinal);
        var text = new StringWriter(CultureInfo.InvariantCulture);
        foreach (var token in template.Tokens)
        {
            object? scalar = token is PropertyToken property && entry.Properties.TryGetValue(property.PropertyName, out var value)
                ? (value as ScalarValue)?.Value : null;
            if (scalar is string plain)
                text.Write(plain);
            else if (scalar is TimeSpan duration)
                text.Write(GoValue.FormatDuration(duration));
            else
                token.Render(entry.Properties, text, CultureInfo.InvariantCulture);
        }
        return text.ToString();
    }

    /// <summary>Returns the fields under their output names, excluding the caller.</summary>
    internal static IEnumerable<(string Name, LogEventPropertyValue Value)> Fields(LogEvent entry) =>
        entry.Properties.Where(pair => pair.Key != SourceContext && !IsWholeMessage(entry.MessageTemplate, pair.Key))
            .Select(pair => (FieldNames.GetOrAdd(pair.Key, FieldName), IsHex(entry.MessageTemplate, pair.Key) ? Hex(pair.Value) : pair.Value));

    /// <summary>Formats a value as searchable text: a string unchanged, anything else as in the log line.</summary>
    internal static string PlainText(LogEventPropertyValue value)
    {
        if (value is ScalarValue { Value: string text })
            return text;
        var output = new ArrayBufferWriter<byte>();
        using (var json = new Utf8JsonWriter(output, Relaxed))
            WriteValue(value, json);
        return Encoding.UTF8.GetString(output.WrittenSpan).Trim('"');
    }

    /// <summary>Whether a property is the entire message, so that it need not be repeated as a field.</summary>
    private static bool IsWholeMessage(MessageTemplate template, string property) =>
        template.Tokens.Count() == 1 && template.Tokens.First() is PropertyToken only && only.PropertyName == property;

    private static bool IsHex(MessageTemplate template, string property)
    {
        foreach (var token in template.Tokens)
        {
            if (token is PropertyToken { Format: "x" } hex && hex.PropertyName == property) return true;
        }
        return false;
    }

    private static LogEventPropertyValue Hex(LogEventPropertyValue value) =>
        value is ScalarValue { Value: IFormattable number } ? new ScalarValue(number.ToString("x", CultureInfo.InvariantCulture)) : value;

    private static void WriteFields(LogEvent entry, Utf8JsonWriter json)
    {
        foreach (var (name, value) in Fields(entry))
        {
            json.WritePropertyName(name);
            WriteValue(value, json);
        }
        if (entry.Exception is not { } exception) return;
        if (!entry.Properties.ContainsKey("error")) json.WriteString("error", exception.Message);
        json.WriteString("stacktrace", exception.ToString());
    }

    private static string FieldName(string property)
    {
        if (property.Contains('-', StringComparison.Ordinal)) return property;
        var name = new StringBuilder();
        for (var i = 0; i < property.Length; i++)
        {
            var startsWord = i > 0 && char.IsUpper(property[i])
                && (!char.IsUpper(property[i - 1]) || (i + 1 < property.Length && char.IsLower(property[i + 1])));
            if (startsWord) name.Append('-');
            name.Append(char.ToLowerInvariant(property[i]));
        }
        return name.ToString();
    }

    private static void WriteValue(LogEventPropertyValue value, Utf8JsonWriter json)
    {
        switch (value)
        {
            case ScalarValue scalar:
                WriteScalar(scalar.Value, json);
                break;
            case SequenceValue sequence:
                json.WriteStartArray();
                foreach (var element in sequence.Elements) WriteValue(element, json);
                json.WriteEndArray();
                break;
            case StructureValue structure:
                json.WriteStartObject();
                foreach (var property in structure.Properties)
                {
                    json.WritePropertyName(FieldNames.GetOrAdd(property.Name, FieldName));
                    WriteValue(property.Value, json);
                }
                json.WriteEndObject();
                break;
            default:
                json.WriteStringValue(value.ToString());
                break;
        }
    }

    private static void WriteScalar(object? value, Utf8JsonWriter json)
    {
        switch (value)
        {
            case null: json.WriteNullValue(); break;
            case string text: json.WriteStringValue(text); break;
            case bool flag: json.WriteBooleanValue(flag); break;
            case int number: json.WriteNumberValue(number); break;
            case long number: json.WriteNumberValue(number); break;
            case uint number: json.WriteNumberValue(number); break;
            case ulong number: json.WriteNumberValue(number); break;
            case double number when double.IsFinite(number): json.WriteNumberValue(number); break;
            case TimeSpan duration: json.WriteStringValue(GoValue.FormatDuration(duration)); break;
            case IFormattable other: json.WriteStringValue(other.ToString(null, CultureInfo.InvariantCulture)); break;
            default: json.WriteStringValue(value.ToString()); break;
        }
    }
}
