using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Clients;
using Google.Protobuf;

namespace EtcdNet.Conformance.Tls;

/// <summary>A client with a certificate, and optionally a token, that reports how its calls end.</summary>
internal sealed class CertificateCaller : IDisposable
{
    private readonly X509Certificate2 _certificate;
    private readonly GrpcTestClient _grpc;
    private readonly HttpClient _http;
    private readonly Dictionary<string, string> _metadata = [];

    public CertificateCaller(Uri server, TestCertificates ca, (string Certificate, string Key) files, string? token)
    {
        _certificate = X509Certificate2.CreateFromPemFile(files.Certificate, files.Key);
        _grpc = new GrpcTestClient(server, Tls());
        var handler = new SocketsHttpHandler { UseProxy = false, SslOptions = Tls() };
        _http = new HttpClient(handler) { BaseAddress = server };
        if (token is not null)
        {
            _metadata["token"] = token;
            _http.DefaultRequestHeaders.TryAddWithoutValidation("Authorization", token);
        }

        SslClientAuthenticationOptions Tls() => new()
        {
            ClientCertificateContext = SslStreamCertificateContext.Create(_certificate, null, offline: true),
            CertificateChainPolicy = new X509ChainPolicy
            {
                TrustMode = X509ChainTrustMode.CustomRootTrust,
                CustomTrustStore = { ca.Certificate },
                RevocationMode = X509RevocationMode.NoCheck,
            },
        };
    }

    /// <summary>Logs in as a user whose password is its name.</summary>
    public async Task<string> LogInAsync(string user) => (await _grpc.CallAsync<AuthenticateResponse>(
        "/etcdserverpb.Auth/Authenticate", new AuthenticateRequest { Name = user, Password = user })).Answer.Token;

    /// <summary>The status of a unary call.</summary>
    public async Task<string> CallAsync(string path, IMessage request)
    {
        GrpcReply<byte[]> reply = await _grpc.CallBytesAsync(path, GrpcFrames.Encode(request), _metadata);
        return $"{reply.Status} {reply.Message}".Trim();
    }

    /// <summary>The status of a stream that ends without a response, a watch's cancel reason, or "OK".</summary>
    public async Task<string> OpenAsync(string path, IMessage request)
    {
        using GrpcByteStream stream = _grpc.OpenBytes(path, _metadata);
        stream.Send(GrpcFrames.Encode(request));
        if (request is not WatchRequest)
            stream.CompleteRequests();
        if (await stream.ReadAsync() is not { } first)
            return $"{stream.End?.Status} {stream.End?.Message}";
        return request is WatchRequest && WatchResponse.Parser.ParseFrom(first) is { Canceled: true } canceled
            ? canceled.CancelReason
            : "OK";
    }

    /// <summary>The status code of an HTTP request, and the body if it failed.</summary>
    public async Task<(int Status, string Error)> SendAsync(HttpMethod method, string path, string? body = null)
    {
        using var request = new HttpRequestMessage(method, path);
        request.Content = body is null ? null : new StringContent(body);
        using HttpResponseMessage response = await _http.SendAsync(request);
        string error = response.IsSuccessStatusCode ? "" : await response.Content.ReadAsStringAsync();
        return ((int)response.StatusCode, error);
    }

    public void Dispose()
    {
        _http.Dispose();
        _grpc.Dispose();
        _certificate.Dispose();
    }
}
