using System.Diagnostics;
using System.Security.Cryptography;
using System.Text;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Options;
using EtcdNet.Core.Logging;
using EtcdNet.Core.Metrics;
using Microsoft.Extensions.Logging;
using OpenTelemetry;
using OpenTelemetry.Exporter;
using OpenTelemetry.Logs;
using OpenTelemetry.Resources;
using OpenTelemetry.Trace;
using Prometheus;

namespace EtcdNet.Observability;

/// <summary>Exports spans, metrics and logs to an OpenTelemetry collector. Requests never wait for it.</summary>
internal sealed class OtlpExport(TelemetryOptions options, ServerLog serverLog) : IAsyncDisposable
{
    /// <summary>The instrumentation scope of all records.</summary>
    public const string Scope = "EtcdNet";

    private const string RetryVariable = "OTEL_DOTNET_EXPERIMENTAL_OTLP_RETRY";

    // An unreachable collector must not delay the shutdown.
    private const int FlushMilliseconds = 2000;

    private readonly List<OtlpCollector> _collectors = [];
    private readonly List<Func<Task>> _flushes = [];
    private readonly List<IDisposable> _owned = [];
    private OtlpMetrics? _metrics;

    /// <summary>Creates the spans; null if tracing is disabled.</summary>
    public CallTracing? Tracing { get; private set; }

    /// <summary>Starts the export. Invalid variables disable it, because they must not keep a member down.</summary>
    /// <param name="member">The member's options.</param>
    /// <param name="ownsProcess">False for an embedded member, whose environment belongs to its application.</param>
    public void Start(EtcdOptions member, bool ownsProcess)
    {
        if (ownsProcess && string.IsNullOrEmpty(Environment.GetEnvironmentVariable(RetryVariable)))
            Environment.SetEnvironmentVariable(RetryVariable, "in_memory");
        try
        {
            if (bool.TryParse(Environment.GetEnvironmentVariable("OTEL_SDK_DISABLED"), out bool disabled) && disabled)
                throw new NotSupportedException("OTEL_SDK_DISABLED is true");
            ResourceBuilder resource = ResourceOf(member, ownsProcess);
            if (options.Traces)
                StartTraces(resource, NewCollector("traces"));
            if (options.Logs)
                StartLogs(resource, NewCollector("logs"));
            if (options.Metrics)
            {
                _metrics = new OtlpMetrics(resource.Build(), NewCollector("metrics"), options.MetricsInterval);
                _flushes.Add(_metrics.StopAsync);
            }
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            serverLog.Logger.ForContext<OtlpExport>().With(("error", error.Message))
                .Warning("cannot export to OpenTelemetry; check the OTEL_* variables");
        }
    }

    /// <summary>Exports the metrics of a member, to which it adds the counters of the export.</summary>
    public void Attach(CollectorRegistry registry)
    {
        IMetricFactory factory = registry.Factory();
        Counter sent = factory.CreateCounter(
            "etcdnet_otlp_sent_total", "Records that the collector has taken, by signal.", ["signal"]);
        Counter dropped = factory.CreateCounter(
            "etcdnet_otlp_dropped_total", "Records that were not sent, by signal.", ["signal"]);
        registry.AddBeforeCollectCallback(() => _collectors.ForEach(collector =>
        {
            sent.WithLabels(collector.Signal).IncTo(collector.Sent);
            dropped.WithLabels(collector.Signal).IncTo(collector.Dropped);
        }));
        _metrics?.Attach(registry);
        foreach (OtlpCollector collector in _collectors)
        {
            collector.Log.With(("service-name", options.ServiceName), ("sampling-rate", options.SamplesPerMillion))
                .Information("distributed tracing setup enabled");
        }
    }

    /// <summary>Flushes pending data for at most two seconds.</summary>
    public async ValueTask DisposeAsync()
    {
        serverLog.Forward = null;
        await Task.WhenAll(_flushes.Select(static flush => flush()))
            .WaitAsync(TimeSpan.FromMilliseconds(FlushMilliseconds))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        foreach (IDisposable each in _owned.Concat(_collectors))
            each.Dispose();
    }

    /// <summary>Builds the attributes that identify the member. Later ones override earlier ones.</summary>
    private ResourceBuilder ResourceOf(EtcdOptions member, bool ownsProcess)
    {
        // Names are unique only in a cluster, but no two members share a data directory. A restart keeps the ID.
        byte[] place = Encoding.UTF8.GetBytes($"{Environment.MachineName}:{Path.GetFullPath(member.DataDir)}");
        string derived = $"{member.Name}-{Convert.ToHexStringLower(SHA256.HashData(place), 0, 4)}";
        // An instance ID in an application's variables would be the same for all of its members.
        string? instance = options.InstanceId.Length > 0 ? options.InstanceId : ownsProcess ? null : derived;
        return ResourceBuilder.CreateEmpty().AddAttributes([new("service.instance.id", derived)])
            .AddEnvironmentVariableDetector()
            .AddService(options.ServiceName, autoGenerateServiceInstanceId: false, serviceInstanceId: instance);
    }

    private OtlpCollector NewCollector(string signal)
    {
        _collectors.Add(new OtlpCollector(signal, options.Address, serverLog.Logger));
        return _collectors[^1];
    }

    private void StartTraces(ResourceBuilder resource, OtlpCollector collector)
    {
        var source = new ActivitySource(Scope, Versions.EtcdNet);
        var queue = new OtlpQueue<Activity>(
            new OtlpTraceExporter(collector.Options),
            static (exporter, size, delay) => new BatchActivityExportProcessor(exporter, size, delay),
            collector, serverLog.Limits)
        {
            Accepts = span => span.Source == source,
        };
        // CallTracing creates a span only for a call that it has chosen to sample.
        TracerProvider provider = Sdk.CreateTracerProviderBuilder().SetResourceBuilder(resource).AddSource(Scope)
            .SetSampler(new AlwaysOnSampler()).AddProcessor(queue).Build();
        _owned.AddRange(provider, source);
        _flushes.Add(() => Task.Run(() => queue.Shutdown(FlushMilliseconds)));
        Tracing = new CallTracing(source, options.SamplesPerMillion);
    }

    private void StartLogs(ResourceBuilder resource, OtlpCollector collector)
    {
        var queue = new OtlpQueue<LogRecord>(
            new OtlpLogExporter(collector.Options),
            static (exporter, size, delay) => new BatchLogRecordExportProcessor(exporter, size, delay),
            collector, serverLog.Limits)
        {
            Accepts = static _ => true,
        };
        ILoggerFactory factory = LoggerFactory.Create(logging => logging.SetMinimumLevel(LogLevel.Trace)
            .AddOpenTelemetry(otlp => otlp.SetResourceBuilder(resource).AddProcessor(queue)));
        _owned.Add(factory);
        _flushes.Add(() => Task.Run(() => queue.Shutdown(FlushMilliseconds)));
        serverLog.Forward = new OtlpLogSink(factory.CreateLogger(Scope));
    }
}
