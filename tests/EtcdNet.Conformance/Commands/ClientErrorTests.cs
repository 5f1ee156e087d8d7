using EtcdNet.Conformance.Maintenance;
using EtcdNet.Conformance.Tls;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Commands;

/// <summary>Causes real connection failures and checks that the error names the cause and the flag.</summary>
public sealed class ClientErrorTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Tls_and_authentication_failures_are_explained(bool ofEtcd)
    {
        ServerTarget.RequireEtcdNet();
        using var authority = new TestCertificates();
        using var other = new TestCertificates("other");
        (string certificate, string key) = other.Issue("stranger");
        await using SecureServer server = await SecureServer.StartAsync(
            ofEtcd ? ServerTarget.Oracle : ServerTarget.EtcdNet,
            authority,
            "--trusted-ca-file", authority.Authority, "--client-cert-auth", "--bcrypt-cost=4");
        string trust = $"--cacert={authority.Authority}";
        string plain = server.Process.Endpoint;

        await ExpectAsync("Set --cacert to the CA", server.Url);
        await ExpectAsync("Use a name from the certificate", server.Url.Replace("127.0.0.1", "localhost"), trust);
        await ExpectAsync("set --cert and --key", server.Url, trust);
        await ExpectAsync("rejected the client certificate", server.Url, trust, "--cert", certificate, "--key", key);
        DateTimeOffset now = DateTimeOffset.UtcNow;
        (certificate, key) = authority.Issue("old", new() { From = now.AddMinutes(-20), To = now.AddMinutes(-10) });
        await ExpectAsync($"--cert {certificate} expired at", server.Url, trust, "--cert", certificate, "--key", key);
        await ExpectAsync("use https:// in --endpoints", server.Url.Replace("https:", "http:"));
        await ExpectAsync("Use http:// in --endpoints", $"https://{plain}");

        using var client = new EtcdClient(server.Process.ClientUrl);
        await ServerContents.AddUsersAsync(client);
        await ServerContents.AskAsync<AuthEnableResponse>(client, "AuthEnable", new AuthEnableRequest());
        await ExpectAsync("set --user NAME:PASSWORD", plain);
        await ExpectAsync("Check --user and --password", plain, "--user=root:wrong");
    }

    [Fact]
    public async Task A_peer_port_an_expired_certificate_and_a_closed_port_are_explained()
    {
        ServerTarget.RequireEtcdNet();
        using var authority = new TestCertificates();
        DateTimeOffset now = DateTimeOffset.UtcNow;
        (string certificate, string key) =
            authority.Issue("expired", new CertificateWishes { From = now.AddMinutes(-20), To = now.AddMinutes(-10) });
        int[] ports = FreePorts.Take(2);
        await using Command expired = Command.Start(
            "openssl", ["s_server", "-www", "-accept", $"127.0.0.1:{ports[0]}", "-cert", certificate, "-key", key]);
        await using ServerProcess server = await ServerProcess.StartAsync();
        await PseudoTerminal.ReadUntilAsync(expired, "ACCEPT");

        await ExpectAsync("Renew the certificate", $"https://127.0.0.1:{ports[0]}", "--cacert", authority.Authority);
        await ExpectAsync("probably a peer port", server.PeerUrl);
        await ExpectAsync("Connection refused. Check that the member is running", $"127.0.0.1:{ports[1]}");
    }

    private static Task ExpectAsync(string advice, string endpoint, params string[] flags) =>
        EtcdNetCommand.AssertRefusedAsync(
            advice, ["get", "k", "--dial-timeout=30s", "--endpoints", endpoint, .. flags]);
}
