using System.Net.Http.Headers;
using System.Text;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.V2;

/// <summary>An HTTP client that sends request targets unchanged and does not follow redirects.</summary>
internal sealed class V2Connection(ServerProcess server) : IDisposable
{
    /// <summary>How long a test waits for a response or a condition before it fails.</summary>
    public static readonly TimeSpan Limit = TimeSpan.FromSeconds(30);

    private readonly HttpClient _http = new(
        new SocketsHttpHandler { AllowAutoRedirect = false, UseProxy = false, MaxResponseDrainSize = 0 })
    {
        Timeout = Limit,
    };

    /// <summary>Starts a single member with the v2 API and waits until its bootstrap writes are applied.</summary>
    public static async Task<ServerProcess> StartServerAsync(ServerTarget target)
    {
        var server = await ServerProcess.StartAsync(target, null, "--enable-v2", "--unsafe-no-fsync");
        try
        {
            using var connection = new V2Connection(server);
            await connection.WaitForClusterVersionAsync();
            return server;
        }
        catch
        {
            await server.DisposeAsync();
            throw;
        }
    }

    /// <summary>Waits until the cluster version is set, which advances the v2 index.</summary>
    public Task WaitForClusterVersionAsync() => Deadline.UntilAsync(
        async () => !(await GetAsync("/version")).Body.Contains("not_decided", StringComparison.Ordinal), Limit);

    public Task<V2Reply> GetAsync(string target) => SendAsync(new V2Call("GET", target));

    public Task<V2Reply> PutAsync(string target, string form) => SendAsync(new V2Call("PUT", target, form));

    /// <summary>Sends a request and reads the complete response.</summary>
    public async Task<V2Reply> SendAsync(V2Call call)
    {
        using var response = await OpenAsync(call);
        return await ReadAsync(response);
    }

    /// <summary>Sends a request and returns as soon as the response headers arrive.</summary>
    public async Task<HttpResponseMessage> OpenAsync(V2Call call)
    {
        var options = new UriCreationOptions { DangerousDisablePathAndQueryCanonicalization = true };
        var uri = new Uri($"http://{server.Endpoint}{call.Target}", in options);
        using var request = new HttpRequestMessage(new HttpMethod(call.Method), uri);
        if (call.Credentials is { } credentials)
            request.Headers.Authorization = new("Basic", Convert.ToBase64String(Encoding.UTF8.GetBytes(credentials)));
        if (call.Body is not null)
        {
            request.Content = new ByteArrayContent(Encoding.UTF8.GetBytes(call.Body));
            request.Content.Headers.ContentType = MediaTypeHeaderValue.Parse(call.ContentType);
            // A server may reject a large body and close the connection before the upload finishes.
            request.Headers.ExpectContinue = call.Body.Length > 1 << 20;
        }

        return await _http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
    }

    /// <summary>Reads a response until the server completes it.</summary>
    public static async Task<V2Reply> ReadAsync(HttpResponseMessage response)
    {
        using var limit = new CancellationTokenSource(Limit);
        return V2Reply.HeadOf(response) with { Body = await response.Content.ReadAsStringAsync(limit.Token) };
    }

    /// <summary>Reads a stream up to and including the first event that contains <paramref name="last"/>.</summary>
    public static async Task<V2Reply> ReadUntilAsync(HttpResponseMessage response, string last)
    {
        using var limit = new CancellationTokenSource(Limit);
        var head = V2Reply.HeadOf(response);
        using var reader = new StreamReader(await response.Content.ReadAsStreamAsync(limit.Token));
        var events = new StringBuilder();
        while (await reader.ReadLineAsync(limit.Token) is { } line)
        {
            events.Append(line).Append('\n');
            if (line.Contains(last, StringComparison.Ordinal))
                break;
        }

        return head with { Body = events.ToString() };
    }

    public void Dispose() => _http.Dispose();
}
