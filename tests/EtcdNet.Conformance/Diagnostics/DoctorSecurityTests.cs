using EtcdNet.Conformance.EtcdCtl;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Diagnostics;

/// <summary>Status and doctor with authentication and TLS.</summary>
public sealed class DoctorSecurityTests
{
    [Theory]
    [MemberData(nameof(DoctorClient.Products), MemberType = typeof(DoctorClient))]
    public async Task The_suggested_command_closes_open_access_and_each_user_gets_no_false_errors(string product)
    {
        using var authority = new TestCertificates(wishes: ExpiringIn(400));
        string tlsUrl = $"https://127.0.0.1:{FreePorts.Take(1)[0]}";
        await using ProcessCluster group = await StartClusterAsync(product, authority, tlsUrl);
        var anonymous = DoctorClient.Of(group[0]);
        await anonymous.UntilAsync("open-access", "warning", "is needed on m0, m1, m2");
        CommandResult added = await Command.RunAsync(
            EtcdCtlPrograms.Newer, ["user", "add", "app:secret", "--endpoints", group[0].Endpoint]);
        Assert.True(added.ExitCode == 0, added.Error);

        var root = DoctorClient.Of(group[0], "--user=root:secret");
        await anonymous.CureAsync("no-authentication", fix =>
        {
            fix.Input = "secret\nsecret\n";
            return fix.RunAsync();
        });
        await anonymous.CureAsync("member-unchecked", fix =>
        {
            Assert.Equal("error", fix.Finding.Severity);
            (fix.Input, fix.Doctor) = ("secret\n", root);
            return fix.RunAsync();
        });
        await root.UntilAsync("open-access", "ok", "Authentication is enabled");
        await root.UntilAsync("hash", "ok", "3 members agree");
        await root.UntilHealthyAsync();
        await root.UntilLineAsync("status", @"^m2 +\w+ +(leader|follower) ");

        // A token that was obtained over TLS is withheld from discovered plaintext URLs. The command prints this reason
        // only if the member has rejected the call for having no token.
        var overTls = new DoctorClient("--endpoints", tlsUrl, "--cacert", authority.Authority, "--user=root:secret");
        await overTls.UntilLineAsync(
            "status", $"^m2: the token is not sent to http://{group[2].Endpoint}, which does not use TLS$");

        var app = DoctorClient.Of(group[0], "--user=app:secret");
        await app.UntilAsync("hash", "skipped", "root role");
        await anonymous.UntilAsync("hash", "skipped", "set --user");
        await anonymous.UntilAsync("quota", "skipped", "set --user");
        await app.UntilAsync("version-skew", "ok", "3 members reported");
        foreach (DoctorClient restricted in new[] { app, anonymous })
        {
            await restricted.UntilAsync(static overview => overview.Of("quorum").Severity == "ok"
                && overview.Of("open-access").Severity == "ok"
                && overview.Findings.All(static finding => finding.Severity != "error" || finding.Check == "coverage"));
        }

        CommandResult rejected = await DoctorClient.Of(group[0], "--user=root:wrong").RunAsync("doctor");
        Assert.Equal((1, ""), (rejected.ExitCode, rejected.Output));
        Assert.Contains("invalid user ID or password", rejected.Error, StringComparison.Ordinal);
    }

    [Theory]
    [MemberData(nameof(DoctorClient.Products), MemberType = typeof(DoctorClient))]
    public async Task An_expiring_certificate_is_reported_until_it_is_replaced(string product)
    {
        using var authority = new TestCertificates(wishes: ExpiringIn(400));
        (string certificate, string key) = authority.Issue("server", ExpiringIn(90));
        (string Certificate, string Key) client = authority.Issue("client", ExpiringIn(90));
        (string Certificate, string Key) peer = authority.Issue("peer", ExpiringIn(90));
        var place = ServerPlace.OnLoopback("m0");
        place = new ServerPlace(place.Name, place.Endpoint, "https" + place.PeerUrl["http".Length..]);
        string url = $"https://{place.Endpoint}";
        await using var server = ServerProcess.Create(DoctorClient.Target(product), place, null,
            "--listen-client-urls", url, "--advertise-client-urls", url, "--cert-file", certificate, "--key-file", key,
            "--trusted-ca-file", authority.Authority, "--client-cert-auth",
            "--peer-cert-file", peer.Certificate, "--peer-key-file", peer.Key);
        await server.StartAsync();
        string[] trusting = ["--endpoints", url, "--cacert", authority.Authority];
        var doctor = new DoctorClient([.. trusting, "--cert", client.Certificate, "--key", client.Key]);

        await doctor.UntilAsync("certificate-expiry", "ok", "90 days");
        await doctor.UntilAsync("open-access", "ok", "require client certificates");
        await doctor.UntilLineAsync("status", @"^m0 +\w+ +leader ");
        await new DoctorClient(trusting).UntilAsync("quorum", "error", "set --cert and --key");
        await new DoctorClient("--endpoints", url).UntilAsync("quorum", "error", "Set --cacert");

        authority.Issue("server", ExpiringIn(20));
        await doctor.UntilAsync("certificate-expiry", "warning", "expires in 20 days");
        authority.Issue("server", ExpiringIn(1));
        await doctor.UntilAsync("certificate-expiry", "error", "expires in 24 hours");
        authority.Issue("server", ExpiringIn(-1));
        await doctor.UntilAsync("certificate-expiry", "error", "expired 24 hours ago");

        await RenewAsync("server");
        authority.Issue("client", ExpiringIn(-1));
        await doctor.UntilAsync("certificate-expiry", "error", "Your own certificate");
        await RenewAsync("client");
        authority.Issue("peer", ExpiringIn(1));
        await server.KillAsync();
        await server.StartAsync();
        await doctor.UntilAsync("certificate-expiry", "error", "CN=peer");
        await RenewAsync("peer");
        if (product != "etcd")
            await RenewAnotherClientAsync(doctor, authority, trusting);

        // The suggested command works only if it has the TLS flags.
        Task RenewAsync(string name) => doctor.CureAsync("certificate-expires", fix =>
        {
            authority.Issue(name, ExpiringIn(90));
            return fix.RunAsync();
        });
    }

    [Fact]
    public async Task Members_that_were_restarted_with_expired_certificates_need_only_new_ones()
    {
        using var authority = new TestCertificates(wishes: ExpiringIn(400));
        await using var cluster = await ProcessCluster.CreateAsync(new()
        {
            Target = ServerTarget.EtcdNet,
            Configure = static member => member.Place = member.Place.WithPeerTls() with { ClientScheme = "https" },
        });
        for (int index = 0; index < 3; index++)
            await LaunchAsync(index, days: 90);
        var doctor = new DoctorClient(
            "--endpoints", cluster[0].ClientUrl.OriginalString, "--cacert", authority.Authority);
        await doctor.UntilAsync("fault-tolerance", "ok");

        await LaunchAsync(1, days: -1);
        await LaunchAsync(2, days: -1);
        await doctor.UntilAsync(static overview => overview.Of("quorum").Problem == "certificate-rejected");
        await doctor.CureAsync("certificate-rejected", fix =>
        {
            Install(1, days: 90);
            Install(2, days: 90);
            return fix.RunAsync();
        });

        string Install(int index, int days)
        {
            (string certificate, string key) = authority.Issue($"m{index}", ExpiringIn(days));
            string file = cluster.At($"{index}.pem");
            TestCertificates.Replace(file, File.ReadAllText(certificate) + File.ReadAllText(key));
            return file;
        }

        Task LaunchAsync(int index, int days)
        {
            string file = Install(index, days);
            return cluster.Members[index].LaunchAsync("--unsafe-no-fsync", "--cert-file", file, "--key-file", file,
                "--peer-cert-file", file, "--peer-key-file", file, "--peer-client-cert-auth",
                "--peer-trusted-ca-file", authority.Authority);
        }
    }

    [Theory]
    [MemberData(nameof(DoctorClient.Products), MemberType = typeof(DoctorClient))]
    public async Task Open_v2_keys_are_reported_although_v3_authentication_is_enabled(string product)
    {
        await using var cluster =
            await ProcessCluster.CreateAsync(new() { Target = DoctorClient.Target(product), Size = 1 });
        await cluster.Members[0].StartAsync("--enable-v2", "--bcrypt-cost=4");
        await cluster.EnableAuthenticationAsync("secret");
        var root = DoctorClient.Of(cluster[0], "--user=root:secret");
        await root.CureAsync("v2-open", async fix =>
        {
            await fix.RunAsync();
            await cluster.Members[0].StartAsync();
        });

        await cluster.Members[0].StartAsync("--enable-v2", "--bcrypt-cost=4");
        await root.CureAsync("v2-open", async fix =>
        {
            await fix.RunAsync();
            string curl = $"curl -fsS -u root:secret {cluster[0].ClientUrl}v2/auth";
            CommandResult result = await Command.RunAsync("sh", ["-ec", $$"""
                {{curl}}/users/root -X PUT -d '{"user":"root","password":"secret","roles":["root"]}'
                {{curl}}/enable -X PUT
                {{curl}}/roles/guest -X DELETE
                """]);
            Assert.True(result.ExitCode == 0, result.Error);
        });
        await root.UntilAsync("open-access", "ok");
    }

    [Fact]
    public async Task Passwords_without_TLS_and_an_expired_CRL_are_reported_until_fixed()
    {
        using var authority = new TestCertificates(wishes: ExpiringIn(400)) { CrlLifetime = TimeSpan.FromHours(-1) };
        (string certificate, string key) = authority.Issue("server", ExpiringIn(90));
        (string Certificate, string Key) client = authority.Issue("root", ExpiringIn(90));
        await using var cluster = await ProcessCluster.CreateAsync(new() { Target = ServerTarget.EtcdNet, Size = 1 });
        string endpoint = cluster.Places[0].Endpoint, url = $"https://{endpoint}";
        await cluster.Members[0].StartAsync(
            "--bcrypt-cost=4", "--advertise-client-urls", $"http://0.0.0.0:{new Uri(url).Port}");
        await cluster.EnableAuthenticationAsync("secret");
        var secure = new DoctorClient(
            "--endpoints", url, "--cacert", authority.Authority, "--cert", client.Certificate, "--key", client.Key);

        await new DoctorClient("--endpoints", endpoint, "--user=root:secret").CureAsync("plaintext", async fix =>
        {
            await fix.RunAsync(("server.crt", certificate), ("server.key", key));
            cluster.Members[0].Place = cluster.Places[0] with { Environment = fix.Exported };
            await cluster.Members[0].StartAsync("--listen-client-urls", url, "--advertise-client-urls", url,
                "--client-cert-auth", "--trusted-ca-file", authority.Authority,
                "--client-crl-file", authority.Revoke());
            fix.Doctor = secure;
        });
        await secure.CureAsync("crl-expired", fix =>
        {
            authority.CrlLifetime = TimeSpan.FromDays(1);
            authority.Revoke();
            return fix.RunAsync();
        });
    }

    internal static CertificateWishes ExpiringIn(int days) =>
        new() { From = DateTimeOffset.UtcNow.AddDays(-10), To = DateTimeOffset.UtcNow.AddDays(days) };

    private static async Task RenewAnotherClientAsync(
        DoctorClient doctor, TestCertificates authority, string[] trusting)
    {
        await CallAsync(ExpiringIn(1) with { From = DateTimeOffset.UtcNow.AddDays(-100) });
        await doctor.UntilAsync("certificate-expiry", "warning", "CN=app\", used from 127.0.0.1, expires in 24 h");
        await CallAsync(ExpiringIn(90));
        await doctor.UntilAsync("certificate-expiry", "ok");
        Assert.Contains("app.pem expired at", (await CallAsync(ExpiringIn(-1))).Error, StringComparison.Ordinal);
        await doctor.CureAsync("client-certificate-expires", async fix =>
        {
            Assert.EndsWith("expired 24 hours ago and is rejected.", fix.Finding.Measured, StringComparison.Ordinal);
            await CallAsync(ExpiringIn(90));
            await fix.RunAsync();
        });

        Task<CommandResult> CallAsync(CertificateWishes wishes)
        {
            (string Certificate, string Key) app = authority.Issue("app", wishes);
            return new DoctorClient([.. trusting, "--cert", app.Certificate, "--key", app.Key]).RunAsync("get", "k");
        }
    }

    /// <summary>Starts three members that advertise plaintext URLs. The first also listens on a TLS URL.</summary>
    private static Task<ProcessCluster> StartClusterAsync(string product, TestCertificates authority, string tlsUrl)
    {
        (string certificate, string key) = authority.Issue("server", ExpiringIn(90));
        return ProcessCluster.StartAsync(new()
        {
            Target = DoctorClient.Target(product),
            // The test's writes cannot be repeated, so a busy disk must not cause timeouts or elections.
            Flags = ["--bcrypt-cost=4", "--unsafe-no-fsync"],
            Configure = member => member.Flags.AddRange(member.Number > 0 ? [] :
            [
                "--listen-client-urls", $"http://{member.Place.Endpoint},{tlsUrl}",
                "--cert-file", certificate, "--key-file", key,
            ]),
        });
    }
}
