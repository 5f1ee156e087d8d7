using System.Diagnostics;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.Json;
using EtcdNet.CommandClient;
using EtcdNet.Configuration;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Peer.Transport;
using EtcdNet.Protocol;
using EtcdNet.Runtime;
using EtcdNet.Tls;
using Grpc.Core;

namespace EtcdNet.Cli.Client;

/// <summary>Reads what an endpoint reports over HTTP without credentials: its version, time and metrics.</summary>
internal sealed class HttpProbe
{
    private const int ResponseBytesMax = 16 << 20;

    /// <summary>The EtcdNet version; null for etcd, or if it is unavailable.</summary>
    public string? EtcdNetVersion { get; private set; }

    /// <summary>The etcd version; null if it is unavailable.</summary>
    public string? EtcdVersion { get; private set; }

    /// <summary>The endpoint's clock minus the local clock; null if it is unavailable.</summary>
    public ClockOffset? Clock { get; private set; }

    /// <summary>The metrics; null if they are unavailable.</summary>
    public MetricSet? Metrics { get; private set; }

    /// <summary>Derives the clock offset from a Date header, which is rounded down to a second.</summary>
    public static ClockOffset OffsetOf(DateTimeOffset date, DateTimeOffset received, TimeSpan roundTrip)
    {
        TimeSpan uncertainty = (TimeSpan.FromSeconds(1) + roundTrip) / 2;
        return new ClockOffset(WallClock.Between(received, date) + uncertainty, uncertainty);
    }

    /// <summary>Sets the properties. It never fails, because a client port need not serve HTTP.</summary>
    public async Task ReadAsync(
        EtcdUrl endpoint, SslClientAuthenticationOptions tls, TimeSpan connectTimeout, CancellationToken cancellation)
    {
        using HttpClient http = NewClient(endpoint, tls, connectTimeout);
        try
        {
            // The second request measures the clock more precisely, because the connection is already open.
            await GetAsync(http, "/version", cancellation).ConfigureAwait(false);
            if (await GetAsync(http, "/version", cancellation).ConfigureAwait(false) is { } version)
                (EtcdNetVersion, EtcdVersion) = (ReadField(version, "etcdnet"), ReadField(version, "etcdserver"));
            if (await GetAsync(http, "/metrics", cancellation).ConfigureAwait(false) is { } text
                && MetricSet.Parse(text) is var metrics && metrics.Value(MetricNames.HasLeader) is not null)
            {
                Metrics = metrics;
            }
        }
        catch (Exception error)
            when (error is HttpRequestException or IOException or SocketException or OperationCanceledException)
        {
            // The checks that need the remaining values are skipped.
        }
    }

    /// <summary>Returns the value of one of an endpoint's metrics; null if it lacks that one.</summary>
    /// <exception cref="HttpRequestException">The endpoint does not serve metrics.</exception>
    public static async Task<double?> ReadMetricAsync(
        string name, EtcdUrl endpoint, SslClientAuthenticationOptions tls, CancellationToken cancellation)
    {
        using HttpClient http = NewClient(endpoint, tls, Timeout.InfiniteTimeSpan);
        byte[] text =
            await http.GetByteArrayAsync(new Uri("/metrics", UriKind.Relative), cancellation).ConfigureAwait(false);
        return MetricSet.Find(Encoding.UTF8.GetString(text), name);
    }

    /// <summary>If a call failed because the member waits to join, describes what for; otherwise null.</summary>
    public static async Task<string?> ReadWaitAsync(
        RpcException? failure, EtcdUrl endpoint, SslClientAuthenticationOptions tls, CancellationToken cancellation)
    {
        const string Prefix = "[-]join failed: ";
        if (failure is null || !ClientFailure.MayBeWaiting(failure))
            return null;
        string? line = await AskAsync(
            endpoint, tls, "/readyz", static (_, body) => body.Split('\n', 2)[0], cancellation).ConfigureAwait(false);
        return line is not null && line.StartsWith(Prefix, StringComparison.Ordinal)
            ? $"waiting to join a cluster: {line[Prefix.Length..]}"
            : null;
    }

    /// <summary>Returns whether a v2 key can be read with the given TLS settings; null if that is unknown.</summary>
    public static Task<bool?> CanReadV2Async(
        EtcdUrl endpoint, SslClientAuthenticationOptions tls, CancellationToken cancellation) =>
        AskAsync<bool?>(endpoint, tls, "/v2/keys/health", static (response, _) => response.StatusCode switch
        {
            // Without the v2 API, the status is the same as for a missing key, but the header is absent.
            HttpStatusCode.OK or HttpStatusCode.NotFound => response.Headers.Contains("X-Etcd-Index"),
            HttpStatusCode.Unauthorized => false,
            _ => null,
        }, cancellation);

    /// <summary>
    /// Gets one path and interprets the response. Returns <paramref name="ifTooLarge"/> if the response exceeds the
    /// size limit, and the default value after any other failure or a cancellation.
    /// </summary>
    public static async Task<T?> AskAsync<T>(
        EtcdUrl endpoint, SslClientAuthenticationOptions tls, string path, Func<HttpResponseMessage, string, T> read,
        CancellationToken cancellation, T? ifTooLarge = default)
    {
        using HttpClient http = NewClient(endpoint, tls, Timeout.InfiniteTimeSpan);
        try
        {
            using HttpResponseMessage response =
                await http.GetAsync(new Uri(path, UriKind.Relative), cancellation).ConfigureAwait(false);
            byte[] body = await response.Content.ReadAsByteArrayAsync(cancellation).ConfigureAwait(false);
            return read(response, Encoding.UTF8.GetString(body));
        }
        catch (Exception error)
            when (error is HttpRequestException or IOException or SocketException or OperationCanceledException)
        {
            return error is HttpRequestException { HttpRequestError: HttpRequestError.ConfigurationLimitExceeded }
                ? ifTooLarge
                : default;
        }
    }

    /// <summary>Returns the certificate that a server presents, and ends the handshake; null on failure.</summary>
    public static async Task<CertificateExpiry?> ReadCertificateAsync(Uri url, CancellationToken cancellation)
    {
        CertificateExpiry? presented = null;
        var tls = new SslClientAuthenticationOptions
        {
            TargetHost = url.IdnHost,
            CertificateChainPolicy = OfflineChainPolicy.Create(),
            RemoteCertificateValidationCallback = (_, certificate, _, _) =>
            {
                presented = certificate is X509Certificate2 leaf ? CertificateExpiry.Of(leaf) : null;
                return false;
            },
        };
        try
        {
            using var stream = new SslStream(await new BoundDialer(null)
                .ConnectHostAsync(new DnsEndPoint(url.IdnHost, url.Port), cancellation).ConfigureAwait(false));
            await stream.AuthenticateAsClientAsync(tls, cancellation).ConfigureAwait(false);
        }
        catch (Exception error) when (error is AuthenticationException or IOException or SocketException
            or OperationCanceledException or ArgumentException)
        {
            // The handshake always fails, and peer ports are often closed to clients.
        }
        return presented;
    }

    private static HttpClient NewClient(EtcdUrl endpoint, SslClientAuthenticationOptions tls, TimeSpan connectTimeout)
    {
        var handler = new SocketsHttpHandler
        {
            ConnectTimeout = connectTimeout,
            SslOptions = tls,
            UseProxy = false,
            UseCookies = false,
            AllowAutoRedirect = false,
            ActivityHeadersPropagator = null,
            ConnectCallback = BoundDialer.CallbackFor(endpoint),
        };
        return new HttpClient(handler)
        {
            BaseAddress = EndpointAddress.Of(endpoint),
            Timeout = Timeout.InfiniteTimeSpan,
            MaxResponseContentBufferSize = ResponseBytesMax,
        };
    }

    private static string? ReadField(string text, string name)
    {
        try
        {
            using var json = JsonDocument.Parse(text);
            return json.RootElement.TryGetProperty(name, out JsonElement value) ? value.GetString() : null;
        }
        catch (Exception error) when (error is JsonException or InvalidOperationException)
        {
            return null;
        }
    }

    private async Task<string?> GetAsync(HttpClient http, string path, CancellationToken cancellation)
    {
        long sent = Stopwatch.GetTimestamp();
        using HttpResponseMessage response =
            await http.GetAsync(new Uri(path, UriKind.Relative), cancellation).ConfigureAwait(false);
        if (!response.IsSuccessStatusCode)
            return null;
        if (response.Headers.Date is { } date
            && OffsetOf(date, WallClock.Now(), Stopwatch.GetElapsedTime(sent)) is var offset
            && (Clock is not { } best || offset.Uncertainty < best.Uncertainty))
        {
            Clock = offset;
        }
        return Encoding.UTF8.GetString(await response.Content.ReadAsByteArrayAsync(cancellation).ConfigureAwait(false));
    }
}
