using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Benchmarks.Http2;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks.Limits;

/// <summary>
/// Measures 1,000 idle connections that each sent one request, then many handshakes. Uses either mutual TLS or
/// plaintext.
/// </summary>
internal sealed class ConnectionsScenario : ILimitsScenario, IDisposable
{
    private const int Connections = 1000;
    private const int Handshakes = 2000;
    private readonly bool _isSecured;
    private readonly TestCertificates _authority = new();
    private readonly SslClientAuthenticationOptions? _client;
    private readonly Uri? _url;

    public ConnectionsScenario(string word, bool isSecured)
    {
        (Word, _isSecured) = (word, isSecured);
        if (!isSecured)
            return;
        _url = new Uri($"https://127.0.0.1:{FreePorts.Take(1)[0]}");
        (string certificate, string key) = _authority.Issue("client");
        _client = new SslClientAuthenticationOptions
        {
            TargetHost = "127.0.0.1",
            ApplicationProtocols = [SslApplicationProtocol.Http2],
            EnabledSslProtocols = SslProtocols.Tls13,
            AllowTlsResume = false,
            ClientCertificateContext = SslStreamCertificateContext.Create(X509Certificate2.CreateFromPemFile(certificate, key), null, offline: true),
            CertificateChainPolicy = new X509ChainPolicy { TrustMode = X509ChainTrustMode.CustomRootTrust, CustomTrustStore = { _authority.Certificate }, RevocationMode = X509RevocationMode.NoCheck },
        };
    }

    /// <inheritdoc/>
    public string Word { get; }

    /// <inheritdoc/>
    public string Title => $"{Connections:N0} idle connections {(_isSecured ? "with client certificates" : "without TLS")}";

    /// <inheritdoc/>
    public IReadOnlyList<string> ArgumentsFor(Uri plain)
    {
        if (_url is null)
            return [];
        (string certificate, string key) = _authority.Issue("server");
        return
        [
            "--listen-client-urls", $"{plain.GetLeftPart(UriPartial.Authority)},{_url.GetLeftPart(UriPartial.Authority)}",
            "--cert-file", certificate, "--key-file", key, "--trusted-ca-file", _authority.Authority, "--client-cert-auth",
        ];
    }

    /// <inheritdoc/>
    public async Task RunAsync(LimitsRun run)
    {
        var open = new List<LoadConnection>();
        double before = ProcessMeter.PrivateMebibytes(run.Server.Id);
        await run.StepAsync($"open {Connections:N0} connections, a Range on each", async () =>
        {
            for (int i = 0; i < Connections; i++)
                open.Add(await AskAsync(run));
        });
        run.Figures.Add(("one idle connection, KiB", (run.Steps[^1].PrivateMebibytes - before) * 1024 / Connections));
        open.ForEach(static connection => connection.Dispose());
        await run.StepAsync($"{Handshakes:N0} connections, one after the other", async () =>
        {
            for (int i = 0; i < Handshakes; i++)
                (await AskAsync(run)).Dispose();
        });
        run.Figures.Add(("server CPU of a connection with one Range, ms", run.Steps[^1].CpuSeconds * 1000 / Handshakes));
    }

    /// <inheritdoc/>
    public void Dispose() => _authority.Dispose();

    private async Task<LoadConnection> AskAsync(LimitsRun run)
    {
        LoadConnection connection = await LoadConnection.ConnectAsync(_url ?? run.Url, "/etcdserverpb.KV/Range", _client);
        connection.Send(connection.Open(), GrpcFrames.Encode(new RangeRequest { Key = Filler.Prefix }), last: true);
        await connection.FlushAsync();
        var answer = new Answer();
        while (!answer.IsComplete && await connection.ReadAsync(answer))
        {
        }
        return answer.Bytes > 0 ? connection : throw new InvalidOperationException("no answer on a new connection");
    }

    private sealed class Answer : IFrameSink
    {
        public int Bytes { get; private set; }

        public bool IsComplete { get; private set; }

        public void OnData(int stream, ReadOnlySpan<byte> bytes) => Bytes += bytes.Length;

        public void OnEnd(int stream) => IsComplete = true;
    }
}
