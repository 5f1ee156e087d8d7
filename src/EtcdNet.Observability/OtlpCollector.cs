using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using EtcdNet.Core.Logging;
using EtcdNet.Peer.Transport;
using OpenTelemetry.Exporter;
using Serilog;

namespace EtcdNet.Observability;

/// <summary>The destination of one signal: the exporter's settings, and the outcomes of the exports to it.</summary>
internal sealed class OtlpCollector : IDisposable
{
    private const string Prefix = "OTEL_EXPORTER_OTLP_";

    private readonly HttpClient _http;
    private readonly Uri _url;
    private long _sent;
    private long _dropped;
    private bool _isFailing;

    /// <param name="signal"><c>traces</c>, <c>metrics</c> or <c>logs</c>.</param>
    /// <param name="address">The host:port of a gRPC receiver; null to use the standard variables.</param>
    /// <param name="log">The logger.</param>
    public OtlpCollector(string signal, string? address, ILogger log)
    {
        Signal = signal;
        // The exporter reads the variables that are common to all signals.
        string own = signal.ToUpperInvariant();
        Options.Headers = Variable($"{own}_HEADERS") ?? Options.Headers;
        string? endpoint = Variable($"{own}_ENDPOINT");
        if (address is not null || (endpoint ?? Variable("ENDPOINT")) is null)
        {
            // As in etcd, a certificate turns TLS on.
            bool isTls = (Variable("CERTIFICATE") ?? Variable("CLIENT_CERTIFICATE")) is not null;
            endpoint = $"{(isTls ? "https" : "http")}://{address ?? "localhost:4317"}";
            Options.Protocol = OtlpExportProtocol.Grpc;
        }
        endpoint ??= Variable("ENDPOINT")!.TrimEnd('/') + (IsGrpc ? "" : $"/v1/{signal}");
        Options.Endpoint = Uri.TryCreate(endpoint, UriKind.Absolute, out Uri? url) && url.Scheme is "http" or "https"
            ? url
            : throw new NotSupportedException($"the endpoint in {Prefix}* must be an http:// or https:// URL");
        string service = signal == "traces" ? "trace" : signal;
        _url = !IsGrpc ? url : new Uri($"{url.AbsoluteUri.TrimEnd('/')}/opentelemetry.proto.collector.{service}.v1."
            + $"{char.ToUpperInvariant(service[0])}{service[1..]}Service/Export");
        // The exporter's own client has the certificates, but it would send plaintext to HTTP_PROXY.
        _http = url.Scheme == "https" ? Options.HttpClientFactory() : new HttpClient(new SocketsHttpHandler
        {
            ConnectCallback = BoundDialer.CallbackFor(),
            UseProxy = false,
            AllowAutoRedirect = false,
        })
        {
            Timeout = TimeSpan.FromMilliseconds(Options.TimeoutMilliseconds),
            MaxResponseContentBufferSize = Options.MaxResponseSizeBytes,
        };
        Options.HttpClientFactory = () => _http;
        Log = log.ForContext<OtlpCollector>().With(("signal", signal), ("address", $"{url.Scheme}://{url.Authority}"));
        // Fail now if the headers are invalid.
        NewRequest([]).Dispose();
    }

    public string Signal { get; }

    public OtlpExporterOptions Options { get; } = new();

    /// <summary>A logger that names the signal and the address.</summary>
    public ILogger Log { get; }

    /// <summary>The number of records that the collector has accepted.</summary>
    public long Sent => Interlocked.Read(ref _sent);

    /// <summary>The number of records that it has not received or accepted.</summary>
    public long Dropped => Interlocked.Read(ref _dropped);

    private bool IsGrpc => Options.Protocol == OtlpExportProtocol.Grpc;

    public void Drop(long records) => Interlocked.Add(ref _dropped, records);

    /// <summary>Counts the records of an export, and logs the first failure and the first success after it.</summary>
    public void Report(long records, bool isSent, Func<string> reason)
    {
        Interlocked.Add(ref isSent ? ref _sent : ref _dropped, records);
        if (isSent && _isFailing)
            Log.Information("the OpenTelemetry collector can be reached again");
        else if (!isSent && !_isFailing)
            Log.With(("error", reason())).Warning("the OpenTelemetry collector cannot be reached or rejects the data");
        _isFailing = !isSent;
    }

    /// <summary>Sends an encoded export request once. Returns why that failed, or null.</summary>
    public async Task<string?> SendAsync(byte[] message)
    {
        try
        {
            using HttpRequestMessage request = NewRequest(message);
            using HttpResponseMessage response = await _http.SendAsync(request).ConfigureAwait(false);
            response.EnsureSuccessStatusCode();
            string? Field(string name) => response.TrailingHeaders.Concat(response.Headers)
                .FirstOrDefault(field => field.Key == name).Value?.First();
            return !IsGrpc || Field("grpc-status") == "0"
                ? null
                : $"gRPC status {Field("grpc-status") ?? "missing"}: {Field("grpc-message")}";
        }
        catch (HttpRequestException error) when (error.HttpRequestError == HttpRequestError.SecureConnectionError)
        {
            return $"the TLS handshake failed; check the certificates: {error.GetBaseException().Message}";
        }
        catch (Exception error) when (error is HttpRequestException or IOException or SocketException
            or OperationCanceledException or ObjectDisposedException)
        {
            return (error is HttpRequestException ? error.InnerException ?? error : error).Message;
        }
    }

    /// <summary>Also cancels the exports in progress.</summary>
    public void Dispose() => _http.Dispose();

    private static string? Variable(string name) =>
        Environment.GetEnvironmentVariable(Prefix + name)?.Trim() is { Length: > 0 } value ? value : null;

    private HttpRequestMessage NewRequest(byte[] message)
    {
        var request = new HttpRequestMessage(HttpMethod.Post, _url);
        if (IsGrpc)
        {
            message = [0, 0, 0, 0, 0, .. message];
            BinaryPrimitives.WriteInt32BigEndian(message.AsSpan(1), message.Length - 5);
            (request.Version, request.VersionPolicy) = (HttpVersion.Version20, HttpVersionPolicy.RequestVersionExact);
            request.Headers.Add("TE", "trailers");
        }
        request.Content = new ByteArrayContent(message);
        request.Content.Headers.ContentType = new(IsGrpc ? "application/grpc" : "application/x-protobuf");
        foreach (string header in Options.Headers?.Split(',', StringSplitOptions.RemoveEmptyEntries) ?? [])
        {
            string[] pair = [.. header.Split('=', 2).Select(static part => Uri.UnescapeDataString(part.Trim()))];
            // The message omits the header, because it is often a credential.
            if (pair is not [var name, var value] || value.Any(char.IsControl)
                || !request.Headers.TryAddWithoutValidation(name, value))
                throw new NotSupportedException($"the headers in {Prefix}* must have the form name=value,name=value");
        }
        return request;
    }
}
