using System.Net;
using System.Net.Http.Headers;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.Json;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Kubernetes;

/// <summary>
/// A kube-apiserver that stores its objects in etcd over mutual TLS. Tests access it as an administrator with kubectl
/// or HTTP.
/// </summary>
internal sealed class ApiServer : IAsyncDisposable
{
    /// <summary>The version of kubectl, and of the API server unless a test chooses one.</summary>
    public const string Newest = "1.34";

    /// <summary>The version that has etcd's Go client 3.5.0, which lists its endpoints in :authority.</summary>
    public const string Oldest = "1.23";

    private const string Token = "administrator";
    private static readonly TimeSpan _startLimit = TimeSpan.FromSeconds(240);
    private readonly TempDirectory _directory = new();
    private readonly TestCertificates _authority;
    private readonly string _url = $"https://127.0.0.1:{FreePorts.Take(1)[0]}";
    private readonly HttpClient _http;
    private readonly Command _process;

    private ApiServer(string program, TestCertificates authority, string etcdServers, string[] arguments)
    {
        _authority = authority;
        _http = MakeClient();
        _process = Command.Start(program, [.. Arguments(etcdServers), .. arguments]);
    }

    /// <summary>Starts the newest API server and waits until it is ready.</summary>
    public static Task<ApiServer> StartAsync(
        TestCertificates authority, string etcdServers, params string[] arguments) =>
        StartAsync(Newest, authority, etcdServers, arguments);

    /// <summary>Starts an API server and waits until it is ready.</summary>
    /// <param name="version"><see cref="Newest"/> or <see cref="Oldest"/>.</param>
    /// <param name="authority">The CA for its serving certificate and its etcd client certificate.</param>
    /// <param name="etcdServers">The value of --etcd-servers.</param>
    /// <param name="arguments">Additional flags.</param>
    public static async Task<ApiServer> StartAsync(
        string version, TestCertificates authority, string etcdServers, params string[] arguments)
    {
        var server = new ApiServer(PathOf("kube-apiserver", version), authority, etcdServers, arguments);
        try
        {
            await Deadline.UntilAsync(server.IsReadyAsync, _startLimit);
            return server;
        }
        catch (Exception e) when (e is TimeoutException or InvalidOperationException)
        {
            server._process.Kill();
            CommandResult result = await server._process.FinishAsync(TimeSpan.FromSeconds(20));
            await server.DisposeAsync();
            string log = string.Join('\n', result.Error.Split('\n').TakeLast(40));
            throw new InvalidOperationException($"{e.Message}; the last lines of kube-apiserver {version}:\n{log}", e);
        }
    }

    /// <summary>Runs a kubectl command that must succeed and returns its output.</summary>
    public async Task<string> RunAsync(string? input, params string[] arguments)
    {
        CommandResult result = await TryAsync(input, arguments);
        Assert.True(result.ExitCode == 0, $"kubectl {string.Join(' ', arguments)}: {result.Error}{result.Output}");
        return result.Output.TrimEnd('\n');
    }

    /// <summary>Runs a kubectl command that may fail.</summary>
    public async Task<CommandResult> TryAsync(string? input, params string[] arguments)
    {
        await using Command kubectl = Start(arguments);
        if (input is not null)
            await kubectl.Input.WriteAsync(input);
        kubectl.Input.Close();
        return await kubectl.FinishAsync(TimeSpan.FromSeconds(60));
    }

    /// <summary>Starts a kubectl command in the background.</summary>
    public Command Start(params string[] arguments) => Command.Start(
        PathOf("kubectl", Newest),
        ["--server", _url, "--certificate-authority", _authority.Authority, "--token", Token, "--cache-dir", _directory.At("cache"), .. arguments],
        new Dictionary<string, string> { ["KUBECONFIG"] = "/dev/null" });

    /// <summary>
    /// Sends a GET request and returns the JSON body. An error is returned as an object of kind Status.
    /// </summary>
    public async Task<JsonElement> GetAsync(string path)
    {
        using HttpResponseMessage response = await _http.GetAsync(new Uri(_url + path));
        return JsonElement.Parse(await response.Content.ReadAsStringAsync());
    }

    /// <summary>Sends a GET request and returns the body as a string.</summary>
    public Task<string> GetTextAsync(string path) => _http.GetStringAsync(new Uri(_url + path));

    /// <summary>Sends a request with an optional JSON body, and returns the status of the response.</summary>
    public async Task<HttpStatusCode> SendAsync(
        HttpMethod method, string path, string? json = null, CancellationToken cancellation = default)
    {
        using var request = new HttpRequestMessage(method, _url + path)
        {
            Content = json is null ? null : new StringContent(json, Encoding.UTF8, "application/json"),
        };
        using HttpResponseMessage response = await _http.SendAsync(request, cancellation);
        return response.StatusCode;
    }

    /// <summary>Sends a GET request and returns the body as it arrives.</summary>
    public Task<Stream> OpenAsync(string path, CancellationToken cancellation) =>
        _http.GetStreamAsync(new Uri(_url + path), cancellation);

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _process.DisposeAsync();
        _http.Dispose();
        _directory.Dispose();
    }

    private static string PathOf(string program, string version)
    {
        string folder = version == Newest ? "kubernetes" : $"kubernetes-{version}";
        string path = Path.Combine(ServerTarget.Artifacts(), folder, "bin", program);
        Assert.SkipUnless(File.Exists(path), $"needs Kubernetes {version}, which tests/run installs with micromamba");
        return path;
    }

    private string[] Arguments(string etcdServers)
    {
        (string certificate, string key) = _authority.Issue("kube-apiserver");
        (string etcdCertificate, string etcdKey) = _authority.Issue("kube-apiserver-etcd-client");
        string tokens = _directory.At("tokens.csv");
        File.WriteAllText(tokens, $"{Token},administrator,1,system:masters\n");
        return
        [
            "--etcd-servers", etcdServers, "--etcd-cafile", _authority.Authority, "--etcd-certfile", etcdCertificate, "--etcd-keyfile", etcdKey,
            "--bind-address", "127.0.0.1", "--advertise-address", "127.0.0.1", "--secure-port", new Uri(_url).Port.ToString(System.Globalization.CultureInfo.InvariantCulture),
            // The loopback address is not a usable endpoint, and nothing in the cluster needs to discover this server.
            "--endpoint-reconciler-type", "none",
            "--tls-cert-file", certificate, "--tls-private-key-file", key, "--cert-dir", _directory.Path, "--token-auth-file", tokens, "--authorization-mode", "RBAC",
            "--service-account-issuer", "https://kubernetes.default.svc", "--service-account-key-file", certificate, "--service-account-signing-key-file", key,
            "--service-cluster-ip-range", "10.96.0.0/16",
        ];
    }

    private HttpClient MakeClient()
    {
        var policy = new X509ChainPolicy { TrustMode = X509ChainTrustMode.CustomRootTrust, RevocationMode = X509RevocationMode.NoCheck };
        policy.CustomTrustStore.Add(_authority.Certificate);
        var client = new HttpClient(new SocketsHttpHandler { SslOptions = { CertificateChainPolicy = policy } });
        client.DefaultRequestHeaders.Authorization = new AuthenticationHeaderValue("Bearer", Token);
        return client;
    }

    private async Task<bool> IsReadyAsync()
    {
        if (_process.HasExited)
            throw new InvalidOperationException("the API server exited before it was ready");
        try
        {
            using HttpResponseMessage response = await _http.GetAsync(new Uri($"{_url}/readyz"));
            return response.IsSuccessStatusCode;
        }
        // The server opens its port early, and leaves connections waiting until it has set up its storage.
        catch (Exception error) when (error is HttpRequestException or TaskCanceledException)
        {
            return false;
        }
    }
}
