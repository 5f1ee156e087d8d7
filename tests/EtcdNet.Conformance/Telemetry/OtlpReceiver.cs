using System.Collections.Concurrent;
using System.Net;
using EtcdNet.Protocol.Otlp;
using EtcdNet.Testing.Processes;
using EtcdNet.Transport;
using Google.Protobuf;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Https;

namespace EtcdNet.Conformance.Telemetry;

/// <summary>An OTLP collector that stores everything it receives.</summary>
internal sealed class OtlpReceiver : IAsyncDisposable
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);
    private readonly GrpcHost _host;

    private OtlpReceiver(int port, bool isHttp, HttpsConnectionAdapterOptions? tls)
    {
        Address = $"127.0.0.1:{port}";
        _host = new GrpcHost(
            new GrpcServerOptions { MaxReceiveMessageSize = 16 << 20 },
            [new GrpcEndpoint { Address = new IPEndPoint(IPAddress.Loopback, port), Tls = tls }],
            isHttp ? [] :
            [
                Method("trace.v1.TraceService", "traces", ExportTraceServiceRequest.Parser, Traces),
                Method("metrics.v1.MetricsService", "metrics", ExportMetricsServiceRequest.Parser, Metrics),
                Method("logs.v1.LogsService", "logs", ExportLogsServiceRequest.Parser, Logs),
            ],
            isHttp ? ReceiveAsync : null);
    }

    /// <summary>Whether the next gRPC request fails with Unavailable.</summary>
    public bool RejectsNext { get; set; }

    /// <summary>The signal and the header x-tenant of each request.</summary>
    public ConcurrentQueue<string> Tenants { get; } = new();

    /// <summary>The listening address as host:port.</summary>
    public string Address { get; }

    public ConcurrentQueue<ExportTraceServiceRequest> Traces { get; } = new();

    public ConcurrentQueue<ExportMetricsServiceRequest> Metrics { get; } = new();

    public ConcurrentQueue<ExportLogsServiceRequest> Logs { get; } = new();

    /// <summary>All spans so far.</summary>
    public IReadOnlyList<Span> Spans => [.. Traces.SelectMany(request => request.ResourceSpans).SelectMany(resource => resource.ScopeSpans).SelectMany(scope => scope.Spans)];

    /// <summary>All log records so far.</summary>
    public IReadOnlyList<LogRecord> Records => [.. Logs.SelectMany(request => request.ResourceLogs).SelectMany(resource => resource.ScopeLogs).SelectMany(scope => scope.LogRecords)];

    public static async Task<OtlpReceiver> StartAsync(
        int? port = null, bool isHttp = false, HttpsConnectionAdapterOptions? tls = null)
    {
        var receiver = new OtlpReceiver(port ?? FreePorts.Take(1)[0], isHttp, tls);
        await receiver._host.StartAsync();
        return receiver;
    }

    /// <summary>Waits for a span.</summary>
    public async Task<Span> SpanAsync(Func<Span, bool> wanted)
    {
        await Deadline.UntilAsync(() => Task.FromResult(Spans.Any(wanted)), s_limit);
        return Spans.First(wanted);
    }

    /// <summary>Converts attributes to a dictionary of strings.</summary>
    public static Dictionary<string, string> Attributes(IEnumerable<KeyValue> attributes) => attributes.ToDictionary(
        attribute => attribute.Key,
        attribute => attribute.Value.ValueCase switch
        {
            AnyValue.ValueOneofCase.StringValue => attribute.Value.StringValue,
            AnyValue.ValueOneofCase.IntValue => $"{attribute.Value.IntValue}",
            AnyValue.ValueOneofCase.DoubleValue => $"{attribute.Value.DoubleValue}",
            _ => attribute.Value.ToString(),
        });

    public async ValueTask DisposeAsync() => await _host.DisposeAsync();

    private GrpcMethod Method<T>(string service, string signal, MessageParser<T> parser, ConcurrentQueue<T> queue)
        where T : class, IMessage<T>, new() => GrpcMethod.Unary<T, ExportServiceResponse>(
        $"/opentelemetry.proto.collector.{service}/Export", parser, (request, call) =>
        {
            if (RejectsNext)
            {
                RejectsNext = false;
                throw new Grpc.Core.RpcException(new(Grpc.Core.StatusCode.Unavailable, "restarting"));
            }
            Tenants.Enqueue($"{signal}: {call.Metadata("x-tenant")}");
            queue.Enqueue(request);
            return new(new ExportServiceResponse());
        });

    private async Task ReceiveAsync(HttpContext context)
    {
        using var body = new MemoryStream();
        await context.Request.Body.CopyToAsync(body);
        string path = context.Request.Path;
        Tenants.Enqueue($"{path["/v1/".Length..]}: {context.Request.Headers["x-tenant"]}");
        if (path == "/v1/traces")
            Traces.Enqueue(ExportTraceServiceRequest.Parser.ParseFrom(body.ToArray()));
        else if (path == "/v1/metrics")
            Metrics.Enqueue(ExportMetricsServiceRequest.Parser.ParseFrom(body.ToArray()));
        else if (path == "/v1/logs")
            Logs.Enqueue(ExportLogsServiceRequest.Parser.ParseFrom(body.ToArray()));
    }
}
