using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Tls;

/// <summary>Compares which certificates a real etcd and EtcdNet accept on the client and peer listeners.</summary>
public sealed class ClientCertificateTests : IDisposable
{
    private readonly TestCertificates _root = new("root");
    private readonly TestCertificates _middle;
    private readonly TestCertificates _stranger = new("root");

    public ClientCertificateTests() => _middle = new TestCertificates("middle", _root);

    [Fact]
    public async Task The_same_certificates_are_accepted_as_by_etcd_and_each_refusal_has_its_line()
    {
        using var former = new TestCertificates("former");
        (string Certificate, string Key) crossed = _middle.Issue("crossed", new CertificateWishes { WithIntermediates = false });
        await File.AppendAllTextAsync(crossed.Certificate, $"{former.CrossSign(_middle)}\n{await File.ReadAllTextAsync(_middle.Authority)}");
        DateTimeOffset now = DateTimeOffset.UtcNow;
        (string Certificate, string Key) revoked = _root.Issue("revoked");
        Caller[] callers =
        [
            new("good", _root.Issue("good"), true, true),
            new("through an intermediate authority", _middle.Issue("middle"), true, true),
            new("through an authority that a former one has signed as well", crossed, true, true),
            new("RSA", _root.Issue("rsa", new CertificateWishes { IsRsa = true }), true, true),
            new("no names", _root.Issue("names", new CertificateWishes { Names = [] }), true, true),
            new("host name of the caller", _root.Issue("local", new CertificateWishes { Names = ["localhost"] }), true, true),
            new("for another host", _root.Issue("host", new CertificateWishes { Names = ["10.0.0.1"] }), true, false, "", "x509: certificate is valid for 10.0.0.1, not 127.0.0.1"),
            new("for another host name", _root.Issue("hostname", new CertificateWishes { Names = ["other.invalid"] }), true, false, "", "does not match any of DNSNames"),
            new("none", null, false, false, "tls: client didn't provide a certificate"),
            new("expired", _root.Issue("expired", new CertificateWishes { From = now.AddDays(-2), To = now.AddDays(-1) }), false, false, "x509: certificate has expired or is not yet valid"),
            new("not yet valid", _root.Issue("future", new CertificateWishes { From = now.AddDays(1), To = now.AddDays(2) }), false, false, "x509: certificate has expired or is not yet valid"),
            new("revoked", revoked, false, false, "revoked"),
            new("of a stranger", _stranger.Issue("stranger"), false, false, "x509: certificate signed by unknown authority"),
            new("for servers only", _root.Issue("purpose", new CertificateWishes { Purposes = [CertificateWishes.Server] }), false, false, "x509: certificate specifies an incompatible key usage"),
            new("without the intermediate one", _middle.Issue("alone", new CertificateWishes { WithIntermediates = false }), false, false, "x509: certificate signed by unknown authority"),
        ];
        string list = _root.Revoke(revoked.Certificate);
        string[] arguments = ["--trusted-ca-file", _root.Authority, "--client-cert-auth", "--client-crl-file", list, "--peer-crl-file", list];
        await using SecureServer etcd = await SecureServer.StartAsync(ServerTarget.Oracle, _root, arguments);
        await using SecureServer server = await SecureServer.StartAsync(ServerTarget.UnderTest, _root, arguments);
        foreach (Caller caller in callers)
        {
            await ComparedAsync(caller, "client", $"{etcd.Url}/version", $"{server.Url}/version", caller.IsClient, caller.Refusal);
            await ComparedAsync(caller, "peer", $"{etcd.Process.PeerUrl}/version", $"{server.Process.PeerUrl}/version", caller.IsMember, caller.PeerRefusal ?? caller.Refusal);
        }

        async Task ComparedAsync(Caller caller, string listener, string there, string here, bool expected, string refusal)
        {
            int known = server.Process.Log.Length;
            string what = $"{caller.Name} at the {listener} listener";
            Assert.True(await IsLetInAsync(there, caller.Files) == expected, $"etcd: {what}");
            Assert.True(await IsLetInAsync(here, caller.Files) == expected, $"{what}: {server.Process.Log[known..]}");
            if (!expected && server.Process.Target.IsEtcdNet)
                await LoggedAsync(server.Process, known, $"rejected connection on {listener} endpoint", refusal);
        }
    }

    [Fact]
    public async Task Allowed_names_are_compared_as_by_etcd()
    {
        string[] arguments =
            ["--trusted-ca-file", _root.Authority, "--client-cert-auth", "--client-cert-allowed-hostname", "a.example", "--peer-cert-allowed-cn", "secure"];
        await using SecureServer etcd = await SecureServer.StartAsync(ServerTarget.Oracle, _root, arguments);
        await using SecureServer server = await SecureServer.StartAsync(ServerTarget.UnderTest, _root, arguments);
        (string, string) wildcard = _root.Issue("wildcard", new CertificateWishes { Names = ["*.example", "127.0.0.1"] });
        (string, string) common = _root.Issue("common", new CertificateWishes { CommonName = "a.example" });
        (string, string) member = _root.Issue("member", new CertificateWishes { CommonName = "secure" });
        foreach (SecureServer one in new[] { etcd, server })
        {
            Assert.True(await IsLetInAsync($"{one.Url}/version", wildcard));
            Assert.False(await IsLetInAsync($"{one.Url}/version", common));
            Assert.True(await IsLetInAsync($"{one.Process.PeerUrl}/version", member));
            Assert.False(await IsLetInAsync($"{one.Process.PeerUrl}/version", wildcard));
        }
    }

    [Fact]
    public async Task Authorities_of_one_name_are_told_apart()
    {
        string bundle = _root.At("bundle.pem");
        await File.WriteAllTextAsync(bundle, await File.ReadAllTextAsync(_root.Authority) + "\n" + await File.ReadAllTextAsync(_stranger.Authority));
        using var third = new TestCertificates("root");
        await using SecureServer etcd = await SecureServer.StartAsync(ServerTarget.Oracle, _root, "--trusted-ca-file", bundle);
        await using SecureServer server = await SecureServer.StartAsync(ServerTarget.UnderTest, _root, "--trusted-ca-file", bundle);
        foreach (SecureServer one in new[] { etcd, server })
        {
            Assert.True(await IsLetInAsync($"{one.Url}/version", _root.Issue("a")));
            Assert.True(await IsLetInAsync($"{one.Url}/version", _stranger.Issue("a")));
            Assert.False(await IsLetInAsync($"{one.Url}/version", third.Issue("a")));
        }
    }

    [Fact]
    public async Task Versions_and_cipher_suites_are_those_that_are_allowed()
    {
        await using (SecureServer modern = await SecureServer.StartAsync(ServerTarget.UnderTest, _root, "--tls-min-version", "TLS1.3"))
        {
            Assert.True(await SecureServer.IsLetInAsync($"{modern.Url}/version", _root.Authority, null));
            int known = modern.Process.Log.Length;
            Assert.False(await SecureServer.IsLetInAsync($"{modern.Url}/version", _root.Authority, null, "--tls-max", "1.2"));
            await LoggedAsync(modern.Process, known, "rejected connection on client endpoint", "unsupported protocol");
        }
        await using SecureServer old = await SecureServer.StartAsync(
            ServerTarget.UnderTest, _root, "--tls-max-version", "TLS1.2", "--cipher-suites", "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256");
        Assert.False(await SecureServer.IsLetInAsync($"{old.Url}/version", _root.Authority, null, "--tlsv1.3"));
        Assert.True(await SecureServer.IsLetInAsync($"{old.Url}/version", _root.Authority, null, "--ciphers", "ECDHE-ECDSA-AES128-GCM-SHA256"));
        int before = old.Process.Log.Length;
        Assert.False(await SecureServer.IsLetInAsync($"{old.Url}/version", _root.Authority, null, "--ciphers", "ECDHE-ECDSA-AES256-GCM-SHA384"));
        await LoggedAsync(old.Process, before, "rejected connection on client endpoint", "shared cipher");
    }

    public void Dispose()
    {
        _stranger.Dispose();
        _middle.Dispose();
        _root.Dispose();
    }

    /// <summary>Connects with HTTP/1.1, because etcd's peer port advertises HTTP/2 but does not support it.</summary>
    private Task<bool> IsLetInAsync(string url, (string, string)? files) => SecureServer.IsLetInAsync(url, _root.Authority, files, "--http1.1");

    private static async Task LoggedAsync(ServerProcess server, int from, params string[] parts)
    {
        if (!server.Target.IsEtcdNet)
            return;
        await Deadline.UntilAsync(
            () => Task.FromResult(server.Log[from..].Split('\n').Any(line => parts.All(part => line.Contains(part, StringComparison.Ordinal)))),
            TimeSpan.FromSeconds(10), $"a line with {string.Join(" and ", parts)} in {server.Log[from..]}");
    }

    private sealed record Caller(string Name, (string, string)? Files, bool IsClient, bool IsMember, string Refusal = "", string? PeerRefusal = null);
}
