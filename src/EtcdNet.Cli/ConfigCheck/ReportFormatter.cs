using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;

namespace EtcdNet.Cli.ConfigCheck;

/// <summary>Formats a configuration report as text or JSON.</summary>
internal static class ReportFormatter
{
    /// <summary>Returns a table of the settings, followed by the findings and the result.</summary>
    public static string Plain(ConfigurationReport report)
    {
        var text = new StringBuilder();
        int names = Width(report.Settings.Select(static setting => setting.Name));
        int values = Width(report.Settings.Select(static setting => setting.Value));
        foreach (Setting setting in report.Settings)
            text.Append($"{setting.Name.PadRight(names)}  {setting.Value.PadRight(values)}  {setting.Origin}\n");
        if (report.Settings.Count > 0)
            text.Append('\n');
        foreach (Finding finding in report.Findings)
            text.Append(finding.IsError ? "error: " : "warning: ").Append(finding.Text).Append('\n');
        return text.Append(report.HasErrors ? "The server would not start.\n"
            : report.Findings.Count > 0 ? "The server would start, with warnings.\n" : "The configuration is good.\n").ToString();
    }

    /// <summary>Returns the report as one JSON object.</summary>
    public static string Json(ConfigurationReport report)
    {
        using var buffer = new MemoryStream();
        using (var writer = new Utf8JsonWriter(buffer, new JsonWriterOptions { Indented = true, Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping }))
        {
            writer.WriteStartObject();
            writer.WriteString("result", report.HasErrors ? "error" : report.Findings.Count > 0 ? "warning" : "ok");
            writer.WriteString("config-file", report.File);
            writer.WriteStartArray("settings");
            foreach (Setting setting in report.Settings)
                Write(writer, setting);
            writer.WriteEndArray();
            writer.WriteStartArray("findings");
            foreach (Finding finding in report.Findings)
            {
                writer.WriteStartObject();
                writer.WriteString("severity", finding.IsError ? "error" : "warning");
                writer.WriteString("message", finding.Text);
                writer.WriteEndObject();
            }
            writer.WriteEndArray();
            writer.WriteEndObject();
        }
        return Encoding.UTF8.GetString(buffer.ToArray()) + "\n";
    }

    private static void Write(Utf8JsonWriter writer, Setting setting)
    {
        writer.WriteStartObject();
        writer.WriteString("name", setting.Name);
        writer.WriteString("value", setting.Value);
        writer.WriteString("source", setting.Origin.Source.ToString().ToLowerInvariant());
        writer.WriteString("origin", setting.Origin.Name);
        if (setting.Origin.Line > 0)
            writer.WriteNumber("line", setting.Origin.Line);
        writer.WriteEndObject();
    }

    /// <summary>Returns a column width. Long values are ignored, so that one of them cannot widen every row.</summary>
    private static int Width(IEnumerable<string> cells) => cells.Select(static cell => cell.Length).Where(static length => length <= 48).DefaultIfEmpty().Max();
}
