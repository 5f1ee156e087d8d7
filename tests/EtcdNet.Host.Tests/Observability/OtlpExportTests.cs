using System.Diagnostics;
using EtcdNet.Conformance.Telemetry;
using EtcdNet.Configuration.Options;
using EtcdNet.Observability;
using Serilog.Events;

namespace EtcdNet.Host.Tests.Observability;

public sealed class OtlpExportTests
{
    [Fact]
    public async Task Members_of_one_name_in_one_process_export_their_own_records_under_their_own_IDs()
    {
        await using var receiver = await OtlpReceiver.StartAsync();
        using var firstLog = ServerLog.ToWriter(TextWriter.Null, LogEventLevel.Information);
        using var secondLog = ServerLog.ToWriter(TextWriter.Null, LogEventLevel.Information);
        await using (OtlpExport first = Start("a", firstLog), second = Start("b", secondLog))
        {
            Record(first, firstLog, "a");
            Record(second, secondLog, "b");
            await receiver.SpanAsync(static span => span.Name == "a");
            await receiver.SpanAsync(static span => span.Name == "b");
        }

        var instances = receiver.Traces.SelectMany(static request => request.ResourceSpans).ToDictionary(
            static spans => Assert.Single(spans.ScopeSpans[0].Spans).Name,
            static spans => OtlpReceiver.Attributes(spans.Resource.Attributes)["service.instance.id"]);
        Assert.NotEqual(instances["a"], instances["b"]);
        Assert.Equal(["a", "b"], receiver.Records.Select(static record => record.Body.StringValue).Order());

        OtlpExport Start(string directory, ServerLog log)
        {
            EtcdOptions options = Starter.Run(
                "--data-dir", directory, "--enable-distributed-tracing", "--etcdnet-otlp-logs",
                "--distributed-tracing-address", receiver.Address).Options;
            var export = new OtlpExport(options.Telemetry, log);
            export.Start(options, ownsProcess: false);
            return export;
        }

        static void Record(OtlpExport export, ServerLog log, string name)
        {
            using Activity? span = export.Tracing!.Source.StartActivity(name);
            log.Logger.Information(name);
        }
    }
}
