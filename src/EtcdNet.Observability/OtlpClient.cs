using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Globalization;
using System.Net;
using System.Net.Http.Headers;
using System.Net.Sockets;
using EtcdNet.Core.Logging;
using EtcdNet.Peer.Transport;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Otlp;
using Google.Protobuf;
using Serilog;

namespace EtcdNet.Observability;

/// <summary>
/// Exports spans, metrics and logs over OTLP/gRPC without TLS, like etcd's exporter. It logs once when the collector
/// becomes unreachable, once when it recovers, and once per OTLP service when the collector rejects data.
/// </summary>
/// <param name="address">The collector's host:port.</param>
/// <param name="log">The logger.</param>
internal sealed class OtlpClient(string address, ILogger log) : IDisposable
{
    private const int PrefixBytes = 5;
    private static readonly TimeSpan s_callTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan s_connectTimeout = TimeSpan.FromSeconds(5);

    private readonly Uri _base = new($"http://{address}/");
    private readonly HttpClient _http = new(new SocketsHttpHandler
    {
        ConnectTimeout = s_connectTimeout,
        ConnectCallback = BoundDialer.CallbackFor(),
        UseProxy = false,
        UseCookies = false,
        // Do not propagate trace context to the collector.
        ActivityHeadersPropagator = null,
    })
    {
        // gRPC's default limit for a received message.
        MaxResponseContentBufferSize = PrefixBytes + (4 << 20),
    };

    private readonly ILogger _log = log.ForContext<OtlpClient>();
    private readonly ConcurrentDictionary<string, bool> _refused = new(StringComparer.Ordinal);
    private int _away;

    /// <summary>Sends one request and waits up to ten seconds for the response.</summary>
    /// <param name="service">The method path of TraceService, MetricsService or LogsService.</param>
    /// <param name="request">The export request.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public async Task<OtlpOutcome> SendAsync(string service, IMessage request, CancellationToken cancellation)
    {
        (OtlpOutcome outcome, string reason) = await CallAsync(service, request, cancellation).ConfigureAwait(false);
        if (!cancellation.IsCancellationRequested)
            Report(service, outcome, reason);
        return outcome;
    }

    /// <inheritdoc/>
    public void Dispose() => _http.Dispose();

    private async Task<(OtlpOutcome Outcome, string Reason)> CallAsync(
        string service, IMessage request, CancellationToken cancellation)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(s_callTimeout);
        using var call = new HttpRequestMessage(HttpMethod.Post, new Uri(_base, service))
        {
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = new ByteArrayContent(Frame(request)),
        };
        call.Content.Headers.ContentType = new MediaTypeHeaderValue("application/grpc");
        call.Headers.TE.Add(new TransferCodingWithQualityHeaderValue("trailers"));
        try
        {
            using HttpResponseMessage response = await _http.SendAsync(call, limit.Token).ConfigureAwait(false);
            byte[] body = await response.Content.ReadAsByteArrayAsync(limit.Token).ConfigureAwait(false);
            return Classify(response, body);
        }
        catch (HttpRequestException error)
        {
            return (OtlpOutcome.TryAgain, error.InnerException?.Message ?? error.Message);
        }
        // A raw socket error occurs if the collector closes the connection right after accepting it.
        catch (Exception error) when (error is IOException or SocketException)
        {
            return (OtlpOutcome.TryAgain, error.Message);
        }
        catch (OperationCanceledException)
        {
            return (OtlpOutcome.TryAgain, "the collector did not respond in time");
        }
    }

    private void Report(string service, OtlpOutcome outcome, string reason)
    {
        int away = outcome == OtlpOutcome.TryAgain ? 1 : 0;
        bool changed = Interlocked.Exchange(ref _away, away) != away;
        if (changed && away == 1)
            _log.With(("address", address), ("error", reason)).Warning(
                "the OpenTelemetry collector cannot be reached; dropping telemetry until it recovers");
        else if (changed)
            _log.With(("address", address)).Information("the OpenTelemetry collector can be reached again");
        if (outcome == OtlpOutcome.Refused && _refused.TryAdd(service, true))
            _log.With(("address", address), ("service", service), ("error", reason)).Warning(
                "the OpenTelemetry collector rejected the exported data");
    }

    private static (OtlpOutcome Outcome, string Reason) Classify(HttpResponseMessage response, byte[] body)
    {
        if (response.StatusCode != HttpStatusCode.OK)
            return (OtlpOutcome.Refused, $"the collector responded with HTTP status {(int)response.StatusCode}");
        string? text = Field(response, "grpc-status");
        if (!int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out int code))
            return (OtlpOutcome.TryAgain, "the collector responded without a status");
        if (code != (int)GrpcStatus.OK)
            return (IsRetryable((GrpcStatus)code) ? OtlpOutcome.TryAgain : OtlpOutcome.Refused,
                $"the collector responded {(GrpcStatus)code}: {Field(response, "grpc-message")}");
        PartialSuccess? partial = body.Length > PrefixBytes ? Parse(body)?.PartialSuccess : null;
        return partial is { Rejected: > 0 }
            ? (OtlpOutcome.Refused, $"the collector rejected {partial.Rejected} records: {partial.ErrorMessage}")
            : (OtlpOutcome.Taken, "");
    }

    /// <summary>Whether the OTLP specification lists the status as retryable.</summary>
    private static bool IsRetryable(GrpcStatus code) => code is GrpcStatus.Canceled or GrpcStatus.DeadlineExceeded
        or GrpcStatus.Aborted or GrpcStatus.OutOfRange or GrpcStatus.Unavailable or GrpcStatus.DataLoss;

    private static ExportServiceResponse? Parse(byte[] body)
    {
        try
        {
            return ExportServiceResponse.Parser.ParseFrom(body.AsSpan(PrefixBytes));
        }
        catch (InvalidProtocolBufferException)
        {
            // The response body is malformed, but the gRPC status was OK, so treat the export as successful.
            return null;
        }
    }

    private static string? Field(HttpResponseMessage response, string name) =>
        response.TrailingHeaders.TryGetValues(name, out IEnumerable<string>? values)
        || response.Headers.TryGetValues(name, out values)
            ? values.FirstOrDefault() : null;

    private static byte[] Frame(IMessage request)
    {
        int size = request.CalculateSize();
        byte[] frame = new byte[PrefixBytes + size];
        BinaryPrimitives.WriteUInt32BigEndian(frame.AsSpan(1), (uint)size);
        request.WriteTo(frame.AsSpan(PrefixBytes));
        return frame;
    }
}
