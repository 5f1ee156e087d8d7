using System.Net.Sockets;
using EtcdNet.Conformance.EtcdCtl;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Tls;

/// <summary>Tests common clients over TLS, with and without client certificates.</summary>
public sealed class SecureClientTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Etcdctl_and_curl(bool isMutual)
    {
        using var root = new TestCertificates("root");
        using var middle = new TestCertificates("middle", root);
        string[] demand = isMutual ? ["--trusted-ca-file", root.Authority, "--client-cert-auth"] : [];
        string metrics = $"https://127.0.0.1:{FreePorts.Take(1)[0]}";
        await using SecureServer server = await SecureServer.StartAsync(ServerTarget.UnderTest, middle, [.. demand, "--listen-metrics-urls", metrics]);
        (string, string)? alice = isMutual ? middle.Issue("alice") : null;

        foreach (string program in new[] { EtcdCtlPrograms.Debian, EtcdCtlPrograms.Newer })
        {
            Assert.Equal("OK\n", await server.RunAsync(program, root.Authority, alice, "put", "a", program));
            Assert.Equal($"a\n{program}\n", await server.RunAsync(program, root.Authority, alice, "get", "a"));
        }
        foreach (string path in new[] { "/version", "/health", "/metrics" })
            Assert.True(await SecureServer.IsLetInAsync(server.Url + path, root.Authority, alice, "--fail"), path);
        Assert.True(await SecureServer.IsLetInAsync($"{server.Url}/v3/kv/range", root.Authority, alice, "--fail", "-d", "{\"key\":\"YQ==\"}"));
        Assert.True(await SecureServer.IsLetInAsync($"{server.Url}/health", root.Authority, alice, "--fail", "--http1.1"));
        Assert.True(await SecureServer.IsLetInAsync($"{metrics}/metrics", root.Authority, alice, "--fail"));
        Assert.True(await SecureServer.IsLetInAsync($"http://{server.Process.Endpoint}/health", root.Authority, null, "--fail"));
    }

    [Fact]
    public async Task Python_etcd3_and_npm_etcd3()
    {
        using var root = new TestCertificates();
        (string named, string namedKey) = root.Issue("named", new() { Names = ["127.0.0.1", "localhost"] });
        await using SecureServer server = await SecureServer.StartAsync(
            ServerTarget.UnderTest, root, "--trusted-ca-file", root.Authority, "--client-cert-auth",
            "--cert-file", named, "--key-file", namedKey);
        (string certificate, string key) = root.Issue("alice");
        string clients = Path.Combine(AppContext.BaseDirectory, "clients");
        string[] arguments = [server.Url["https://".Length..], root.Authority, certificate, key];

        CommandResult python = await Command.RunAsync(
            ClientLibraries.Python("etcd3"), [Path.Combine(clients, "python", "secure.py"), .. arguments]);
        Assert.Equal("get 1\nwatch 2\n", python.Output + python.Error);
        // The client uses the host as the TLS server name, and Node.js rejects an IP address there.
        arguments[0] = $"localhost:{new Uri(server.Url).Port}";
        var environment = new Dictionary<string, string>
        {
            ["NODE_PATH"] = ClientLibraries.NodeModules(),
            ["NODE_NO_WARNINGS"] = "1",
        };
        CommandResult node = await Command.RunAsync("node", [Path.Combine(clients, "node", "secure.cjs"), .. arguments], environment: environment);
        Assert.Equal("get 1\nwatch 2\n", node.Output + node.Error);
    }

    [Fact]
    public async Task A_handshake_that_stands_still_is_ended()
    {
        using var root = new TestCertificates();
        await using SecureServer server = await SecureServer.StartAsync(ServerTarget.UnderTest, root);
        var ends = new List<Task>();
        foreach (string url in new[] { server.Url, server.Process.PeerUrl })
            ends.Add(WaitForEndAsync(new Uri(url)));
        await Task.WhenAll(ends).WaitAsync(TimeSpan.FromSeconds(30));

        static async Task WaitForEndAsync(Uri url)
        {
            using var client = new TcpClient();
            await client.ConnectAsync(url.Host, url.Port);
            // Send a TLS record header without its body.
            await client.GetStream().WriteAsync(new byte[] { 0x16, 3, 1, 2, 0 });
            Assert.Equal(0, await client.GetStream().ReadAsync(new byte[1]));
        }
    }

    [Fact]
    public async Task Certificates_may_be_made_by_the_server()
    {
        int[] ports = FreePorts.Take(2);
        var place = new ServerPlace("auto", $"127.0.0.1:{ports[0]}", $"https://127.0.0.1:{ports[1]}");
        string url = $"https://{place.Endpoint}";
        await using var server = ServerProcess.Create(
            ServerTarget.UnderTest, place, null, "--auto-tls", "--peer-auto-tls", "--listen-client-urls", url, "--advertise-client-urls", url);
        await server.StartAsync();
        string certificate = Path.Combine(server.DataDirectory, "fixtures", "client", "cert.pem");
        Assert.True(await SecureServer.IsLetInAsync($"{url}/health", certificate, null, "--fail", "--insecure"));
        string text = await File.ReadAllTextAsync(certificate);
        await server.TerminateAsync();
        await server.StartAsync();
        Assert.Equal(text, await File.ReadAllTextAsync(certificate));
        Assert.True(await SecureServer.IsLetInAsync($"{url}/health", certificate, null, "--fail", "--insecure"));
    }
}
