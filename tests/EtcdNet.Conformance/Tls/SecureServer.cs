using EtcdNet.Conformance.EtcdCtl;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Tls;

/// <summary>
/// A server with TLS on its client and peer listeners, plus a plaintext listener for the test's own use.
/// </summary>
internal sealed class SecureServer : IAsyncDisposable
{
    private SecureServer(ServerProcess process, string port) => (Process, Url) = (process, $"https://127.0.0.1:{port}");

    public ServerProcess Process { get; }

    /// <summary>The TLS client URL.</summary>
    public string Url { get; }

    /// <summary>
    /// Starts a server with a certificate from the given CA. It requires certificates from peers, and from clients if
    /// the arguments say so.
    /// </summary>
    public static async Task<SecureServer> StartAsync(ServerTarget target, TestCertificates authority, params string[] arguments)
    {
        (string certificate, string key) = authority.Issue("server");
        int[] ports = FreePorts.Take(3);
        var place = new ServerPlace("secure", $"127.0.0.1:{ports[0]}", $"https://127.0.0.1:{ports[1]}");
        var server = new SecureServer(
            ServerProcess.Create(target, place, null,
            [
                "--listen-client-urls", $"http://{place.Endpoint},https://127.0.0.1:{ports[2]}", "--cert-file", certificate, "--key-file", key,
                "--peer-cert-file", certificate, "--peer-key-file", key, "--peer-trusted-ca-file", authority.Authority, "--peer-client-cert-auth", .. arguments,
            ]),
            ports[2].ToString(System.Globalization.CultureInfo.InvariantCulture));
        try
        {
            await server.Process.StartAsync();
            // etcd reports ready before this listener is open.
            await Deadline.UntilAsync(
                () => Task.FromResult(server.Process.Log.Contains("serving client traffic securely", StringComparison.Ordinal)), TimeSpan.FromSeconds(20));
            return server;
        }
        catch
        {
            await server.DisposeAsync();
            throw;
        }
    }

    /// <summary>Returns whether curl gets a response.</summary>
    public static async Task<bool> IsLetInAsync(string url, string authority, (string Certificate, string Key)? identity, params string[] arguments)
    {
        string[] shown = identity is { } files ? ["--cert", files.Certificate, "--key", files.Key] : [];
        CommandResult result = await Command.RunAsync("curl", ["-sS", "--max-time", "20", "--cacert", authority, .. shown, .. arguments, url]);
        return result.ExitCode == 0;
    }

    /// <summary>Runs an etcdctl command over TLS. The command must succeed.</summary>
    public async Task<string> RunAsync(string program, string authority, (string Certificate, string Key)? identity, params string[] arguments)
    {
        string[] shown = identity is { } files ? ["--cert", files.Certificate, "--key", files.Key] : [];
        CommandResult result = await Command.RunAsync(program, ["--endpoints", Url, "--cacert", authority, .. shown, .. arguments], environment: EtcdCtlPrograms.Environment);
        Assert.True(result.ExitCode == 0, result.Error + result.Output);
        return result.Output;
    }

    /// <inheritdoc/>
    public ValueTask DisposeAsync() => Process.DisposeAsync();
}
