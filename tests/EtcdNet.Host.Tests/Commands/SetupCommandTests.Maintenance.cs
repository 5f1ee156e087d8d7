using System.Security.Cryptography.X509Certificates;
using EtcdNet.Cli.Setup;
using EtcdNet.Storage.Disk;
using EtcdNet.Tls;

namespace EtcdNet.Host.Tests.Commands;

// Rotating the CAs, and adding and moving members.
public sealed partial class SetupCommandTests
{
    private const string Trust = "cert rotate trust";
    private const string Reissue = "cert rotate reissue --unchecked=a";
    private const string Drop = "cert rotate drop --unchecked=a";

    [Theory]
    [InlineData(Trust, "ca/ca.next.crt ca/ca.crt ca/peer-ca.next.key a/ca.crl a/peer-ca.crt clients/root/ca.crt")]
    [InlineData(Reissue, "ca/ca.key ca/peer-ca.key a/server.crt a/peer.crt clients/root/client.p12")]
    [InlineData(Drop, "ca/ca.key ca/peer-ca.key a/ca.crt a/peer-ca.crt clients/root/ca.crt")]
    public async Task A_rotation_step_can_be_interrupted_and_repeated_but_not_skipped(string interrupted, string files)
    {
        await SucceedAsync("init a=127.0.0.1", "cert client leaked", "cert revoke leaked");
        X509Certificate2 leaked = Certificates("clients/leaked/client")[0], old = Certificates("a/peer")[0];
        string[] steps = [Trust, Reissue, Drop, "cert rotate verify --unchecked=a"];
        foreach ((string step, string next) in steps.Zip(steps.Skip(1)))
        {
            await FailAsync(next, $"First run: etcdnet {step.Split(" --")[0]}");
            foreach (string file in step == interrupted ? files.Split(' ') : [])
            {
                DirectoryInfo obstacle = Directory.CreateDirectory($"{Root}/{file}{DiskExtensions.TemporarySuffix}");
                await FailAsync(step, file);
                obstacle.Delete();
                await FailAsync(next, "an earlier step is not complete");
                AssertUsable(leaked);
            }
            await SucceedAsync(step, step, step == Drop ? Reissue : Trust, "cert renew");
            AssertUsable(leaked);
            Assert.Equal(step == Drop ? 1 : 2, Certificates("a/ca").Length);
            Assert.Equal(step != Drop, IsTrusted(old, "a/peer-ca"));
        }
        Assert.Equal(leaked, Certificates("clients/leaked/client")[0]);
    }

    [Theory]
    [InlineData(0, "*.key")]
    [InlineData(0, "*")]
    [InlineData(1, "peer-*.key")]
    [InlineData(2, "*.key")]
    [InlineData(2, "*")]
    public async Task A_rotation_recovers_from_a_loss_at_any_step(int stepsBefore, string lost)
    {
        string[] steps = [Trust, Reissue];
        await SucceedAsync("init a=127.0.0.1", "cert client leaked", "cert client late", "cert revoke leaked");
        await SucceedAsync(steps[..stepsBefore]);
        X509Certificate2 leaked = Certificates("clients/leaked/client")[0];
        X509Certificate2 late = Certificates("clients/late/client")[0], old = Certificates("a/server")[0];
        Array.ForEach(Directory.GetFiles($"{Root}/ca", lost, SearchOption.AllDirectories), File.Delete);
        await FailAsync(Drop, $"First run: etcdnet {Trust}");
        foreach (string step in (string[])[Trust, "cert revoke late", Reissue, "cert client fresh", Drop])
        {
            await SucceedAsync(step);
            AssertUsable(leaked);
            Assert.Equal(step != Drop, IsTrusted(old, "a/ca"));
        }
        AssertUsable(late);
        Assert.Single(Certificates("a/peer-ca"));
        Assert.Equal(leaked, Certificates("clients/leaked/client")[0]);
        Assert.Equal(late, Certificates("clients/late/client")[0]);
        Assert.Contains("https://127.0.0.1:2379", ReadFiles()[$"{Root}/clients/fresh/client.env"]);
    }

    [Fact]
    public async Task A_rotation_waits_for_a_client_without_a_folder_and_keeps_foreign_cas()
    {
        await SucceedAsync("init a=127.0.0.1", "cert client away");
        Directory.Move($"{Root}/clients/away", _directory.At("away"));
        X509Certificate2 foreign = Certificates("a/peer")[0];
        await File.AppendAllTextAsync($"{Root}/a/ca.crt", foreign.ExportCertificatePem());
        Assert.Contains("away has a valid certificate, but no folder", await SucceedAsync(Trust));
        await SucceedAsync(Reissue);
        await FailAsync(Drop, "only from the old CA: away.");
        Directory.Move(_directory.At("away"), $"{Root}/clients/away");
        await SucceedAsync(Reissue, Drop);
        Assert.Equal([Certificates("clients/away/ca").Single(), foreign], Certificates("a/ca"));
    }

    [Theory]
    [InlineData("cert renew", "a")]
    [InlineData("cert revoke root", "a")]
    [InlineData("cert member b=127.0.0.2", "b")]
    public async Task Records_from_an_older_backup_do_not_undo_a_revocation(string command, string member)
    {
        await SucceedAsync("init a=127.0.0.1", "cert client leaked", "cert revoke leaked");
        Directory.Delete($"{Root}/ca/ca.revoked", recursive: true);
        await SucceedAsync(command);
        Assert.True(RevocationList.Read($"{Root}/{member}/ca.crl").Has(Certificates("clients/leaked/client")[0]));
    }

    [Fact]
    public async Task The_member_list_is_not_written_from_the_file_of_another_member()
    {
        await SucceedAsync("init a=127.0.0.1 b=127.0.0.2 c=127.0.0.3");
        File.Copy($"{Root}/a/etcdnet.yml", $"{Root}/b/etcdnet.yml", overwrite: true);
        await FailAsync("cert sync", "have the name \"a\"");
        Assert.Contains("b=https://127.0.0.2:2380", ReadFiles()[$"{Root}/c/etcdnet.yml"]);
    }

    [Fact]
    public async Task A_certificate_with_another_name_is_signed_again_only_if_it_is_recorded()
    {
        await SucceedAsync("init a=127.0.0.1", "cert client before");
        Directory.Move($"{Root}/clients/before", $"{Root}/clients/app");
        await SucceedAsync("cert renew app", Trust, Reissue);
        new ClusterFolder(Root, DateTimeOffset.UtcNow).ClientCa.Issue($"{Root}/clients/app/client", "root", [], 1);
        X509Certificate2 forged = Certificates("clients/app/client")[0];
        File.Delete($"{Root}/ca/ca.issued/{forged.SerialNumber}.crt");
        await FailAsync(Reissue, "was not issued to app");
        await FailAsync("cert renew app", "is not renewed");
        await SucceedAsync("cert revoke app", Reissue);
        Assert.Equal(forged, Certificates("clients/app/client")[0]);
        AssertUsable(forged);
    }

    [Theory]
    [InlineData("root", "clients/root/client", "ca")]
    [InlineData("a", "a/server", "ca")]
    [InlineData("a", "a/peer", "peer-ca")]
    public async Task A_revocation_covers_a_certificate_that_the_records_lack(string name, string stem, string ca)
    {
        await SucceedAsync("init a=127.0.0.1", "cert renew");
        X509Certificate2 renewed = Certificates(stem)[0];
        File.Delete($"{Root}/ca/{ca}.issued/{renewed.SerialNumber}.crt");
        await SucceedAsync($"cert revoke {name}");
        Assert.True(RevocationList.Read($"{Root}/a/{ca}.crl").Has(renewed));
        await File.WriteAllTextAsync($"{Root}/{stem}.crt", "damaged");
        Assert.Contains("may stay valid", await SucceedAsync($"cert revoke {name}"));
    }

    [Fact]
    public async Task A_second_rotation_without_its_first_step_says_that_it_replaces_nothing()
    {
        Assert.DoesNotContain("replaces no CA", await SucceedAsync("init a=127.0.0.1", Trust, Reissue, Drop));
        Assert.Contains("replaces no CA", await SucceedAsync(Reissue));
        Assert.Contains("replaces no CA", await SucceedAsync(Drop));
    }

    [Fact]
    public async Task A_second_init_keeps_the_installed_revocations()
    {
        await SucceedAsync("init a=127.0.0.1", "cert revoke root");
        await RunAsync("init", "a=127.0.0.1", "--install-dir", Root, "--output", _directory.At("new"));
        Assert.True(RevocationList.Read(_directory.At("new/a/ca.crl")).Has(Certificates("clients/root/client")[0]));
    }

    [Theory]
    [InlineData("etcdnet=192.0.2.1", "b=b.example", "")]
    [InlineData("a=a.example", "b=[2001:db8::2]", "/opt/a/my #1")]
    [InlineData("data=[2001:db8::1]", "007=192.0.2.2", "/data")]
    public async Task A_new_or_moved_member_gets_the_settings_that_init_would_write(string a, string b, string install)
    {
        (MemberAddress first, MemberAddress added) = (MemberAddress.Parse(a), MemberAddress.Parse(b));
        MemberAddress moved = first with { Hosts = ["192.0.2.9"] };
        await RunAsync("init", a, "--peer-port=7", "--install-dir", install, "--output", Root);
        await File.AppendAllTextAsync($"{Root}/{first.Name}/etcdnet.yml", "log-level: warn\n");
        await SucceedAsync("cert member gone=192.0.2.8", "cert revoke gone", $"cert member {b}");
        await FailAsync($"cert move {first.Name}={added.Hosts[0]}", "already has");
        await FailAsync("cert move gone=192.0.2.7", "is revoked");
        await SucceedAsync($"cert move {first.Name}=192.0.2.9", $"cert move {first.Name}=192.0.2.9");

        AssertSettings([moved], "new");
        AssertSettings([moved, added], "existing");
        Assert.Contains("https://192.0.2.9:2379", ReadFiles()[$"{Root}/clients/root/client.env"]);
        using X509Certificate2 peer = CertificateAuthority.ReadPair($"{Root}/{first.Name}/peer");
        Assert.Equal((true, false), (peer.MatchesHostname("192.0.2.9"), peer.MatchesHostname(first.Hosts[0])));

        void AssertSettings(MemberAddress[] members, string state) => Assert.Equal(
            Lines(new ClusterPlan(members, 2379, 7, install.Length > 0 ? install : null).ConfigurationOf(members[^1])
                .Replace("state: new", $"state: {state}") + "\nlog-level: warn\n"),
            Lines(ReadFiles()[$"{Root}/{members[^1].Name}/etcdnet.yml"]));

        static IEnumerable<string> Lines(string text) =>
            text.Replace("\"", "").Split('\n').Where(static line => !line.Contains("-token:"));
    }

    [Fact]
    public async Task A_member_gets_certificates_without_a_change_of_configuration()
    {
        await SucceedAsync("init a=127.0.0.1");
        string path = $"{Root}/a/etcdnet.yml", before = ReadFiles()[path];
        await SucceedAsync("cert revoke a", "cert member a=127.0.0.1");
        Assert.Equal(before, ReadFiles()[path]);
        File.Delete(path);
        Assert.Contains("write the member's configuration file yourself", await SucceedAsync("cert member b=::1"));
    }

    [Fact]
    public async Task The_other_members_get_the_new_list_after_a_move_or_a_sync()
    {
        await SucceedAsync("init a=192.0.2.1 b=192.0.2.2 c=192.0.2.3");
        Assert.Contains("initial-cluster", await SucceedAsync("cert move c=2001:db8::3"));
        AssertListed("a b c", "192.0.2.1 192.0.2.2 [2001:db8::3]");
        // The others may not have bootstrapped yet, and the new member is not registered.
        Assert.Contains("etcdnet cert sync --output '", await SucceedAsync("cert member d=192.0.2.4"));
        AssertListed("a b c", "192.0.2.1 192.0.2.2 [2001:db8::3]");
        await SucceedAsync("cert revoke b", "cert sync");
        AssertListed("a c d", "192.0.2.1 [2001:db8::3] 192.0.2.4");

        File.Delete($"{Root}/c/etcdnet.yml");
        await FailAsync("cert sync", "etcdnet.yml is missing");
        Assert.Contains("targets.yml yourself", await SucceedAsync("cert move a=192.0.2.9"));

        void AssertListed(string names, string hosts)
        {
            var members = names.Split(' ').Zip(hosts.Split(' '), static (name, host) => $"{name}=https://{host}:2380");
            var folder = new ClusterFolder(Root, DateTimeOffset.UtcNow);
            Assert.All(names.Split(' '), name =>
                Assert.Equal(string.Join(',', members), folder.RequireConfiguration(name).InitialCluster));
            Assert.EndsWith($"[\"{hosts.Replace(" ", ":2379\", \"")}:2379\"]\n",
                ReadFiles()[ScrapeFiles.TargetsOf(folder)], StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task Prometheus_has_a_client_of_its_own_which_an_older_folder_can_get()
    {
        const string Client = "clients/_prometheus";
        await SucceedAsync("init a=127.0.0.1", "cert client prometheus");
        Directory.Delete($"{Root}/{Client}", recursive: true);
        Assert.DoesNotContain("Prometheus", await SucceedAsync("cert move a=127.0.0.2"));
        await SucceedAsync("cert client _prometheus");
        Assert.Contains("127.0.0.2:2379", ReadFiles()[$"{Root}/{Client}/targets.yml"]);

        await File.AppendAllTextAsync($"{Root}/{Client}/prometheus.yml", "# edited\n");
        await SucceedAsync("cert revoke _prometheus", "cert client _prometheus", "cert sync", Trust, Reissue, Drop);
        Assert.Contains("# edited", ReadFiles()[$"{Root}/{Client}/prometheus.yml"]);
        Assert.True(IsTrusted(Certificates($"{Client}/client")[0], "a/ca"));
        Assert.True(IsTrusted(Certificates("a/server")[0], $"{Client}/ca"));
    }

    [Theory]
    [InlineData("cert renew")]
    [InlineData("cert move a=127.0.0.2")]
    public async Task An_outdated_folder_with_the_certificates_of_its_hosts_names_a_remedy(string command)
    {
        await SucceedAsync("init a=127.0.0.1", "cert renew");
        File.Delete($"{Root}/ca/ca.issued/{Certificates("a/server")[0].SerialNumber}.crt");
        await FailAsync(command, $"etcdnet {Trust} --output '{Root}'");
        await SucceedAsync(Trust, command);

        // This stands for a certificate from a later rotation.
        await RunAsync("init", "a=127.0.0.1", "--output", _directory.At("new"));
        File.Copy(_directory.At("new/a/server.crt"), $"{Root}/a/server.crt", overwrite: true);
        await FailAsync(command, "treat this one as lost");
    }

    [Fact]
    public async Task A_renewal_that_stops_names_the_certificates_that_it_has_not_renewed()
    {
        await SucceedAsync("init a=127.0.0.1 b=127.0.0.2 c=127.0.0.3");
        string serial = Certificates("b/peer")[0].SerialNumber;
        await File.WriteAllTextAsync($"{Root}/b/peer.crt", "damaged");
        await FailAsync("cert renew", "Not renewed: b, c, _prometheus, root");
        File.Copy($"{Root}/ca/peer-ca.issued/{serial}.crt", $"{Root}/b/peer.crt", overwrite: true);
        Assert.Contains("Renewed root", await SucceedAsync("cert renew"));
    }

    [Fact]
    public async Task A_certificate_with_the_serial_number_of_another_names_a_remedy()
    {
        await SucceedAsync("init a=127.0.0.1", "cert client app");
        X509Certificate2 issued = Certificates("clients/app/client")[0];
        using X509Certificate2 ca = CertificateAuthority.ReadPair($"{Root}/ca/ca");
        using X509Certificate2 copy = new CertificateRequest(issued.SubjectName, issued.PublicKey, new("SHA256"))
            .Create(ca, issued.NotBefore, issued.NotAfter.AddDays(-1), issued.SerialNumberBytes.Span);
        await File.WriteAllTextAsync($"{Root}/clients/app/client.crt", copy.ExportCertificatePem());
        await SucceedAsync(Trust);
        await FailAsync("cert renew app", "revoke and replace the certificates of app. ");
        await FailAsync(Reissue, "key may be stolen");
        await SucceedAsync("cert revoke app", "cert client app", Reissue, Drop);
        Assert.True(IsTrusted(Certificates("clients/app/client")[0], "a/ca"));
        Assert.False(IsTrusted(copy, "a/ca"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Two_names_with_one_serial_number_are_both_replaced(bool areRecordsLost)
    {
        await SucceedAsync("init a=127.0.0.1", "cert client app");
        X509Certificate2 root = Certificates("clients/root/client")[0], app = Certificates("clients/app/client")[0];
        using X509Certificate2 ca = CertificateAuthority.ReadPair($"{Root}/ca/ca");
        using X509Certificate2 forged = new CertificateRequest(app.SubjectName, app.PublicKey, new("SHA256"))
            .Create(ca, app.NotBefore, app.NotAfter, root.SerialNumberBytes.Span);
        await File.WriteAllTextAsync($"{Root}/clients/app/client.crt", forged.ExportCertificatePem());
        if (areRecordsLost)
            Directory.Delete($"{Root}/ca", recursive: true);
        await SucceedAsync(Trust);
        (string rejected, string recorded) = areRecordsLost ? ("root", "app") : ("app", "root");
        await FailAsync(Reissue, $"the certificates of {rejected} and {recorded}");
        Assert.Contains($"also revokes a certificate of {recorded}", await SucceedAsync($"cert revoke {rejected}"));
        await SucceedAsync($"cert revoke {recorded}", "cert client root", "cert client app", Reissue, Drop);
        foreach (string name in (string[])["root", "app"])
        {
            X509Certificate2 replaced = Certificates($"clients/{name}/client")[0];
            Assert.True(IsTrusted(replaced, "a/ca"));
            Assert.NotEqual(forged.GetPublicKey(), replaced.GetPublicKey());
        }
    }

    [Fact]
    public async Task A_missing_folder_is_distinguished_from_one_without_a_CA()
    {
        await FailAsync("cert renew", $"{Root} does not exist");
        Directory.CreateDirectory(Root);
        await FailAsync("cert renew", $"{Root} has no CA");
    }

    [Theory]
    [InlineData("cert renew later")]
    [InlineData("cert revoke later")]
    [InlineData("cert move later=127.0.0.2")]
    public async Task An_unknown_name_may_mean_an_outdated_folder(string command)
    {
        await SucceedAsync("init a=127.0.0.1");
        await FailAsync(command, "set --output to the current");
    }

    private X509Certificate2[] Certificates(string stem) => PemFile.ReadCertificates($"{Root}/{stem}.crt");

    private bool IsTrusted(X509Certificate2 certificate, string ca) => CertificateChain.Judge(
        certificate, [], new TrustStore(Certificates(ca)), CertificateChain.ClientPurpose) is null;

    private void AssertUsable(X509Certificate2 revoked)
    {
        Assert.True(IsTrusted(Certificates("clients/root/client")[0], "a/ca"));
        Assert.False(IsTrusted(Certificates("clients/root/client")[0], "a/peer-ca"));
        Assert.True(IsTrusted(Certificates("a/server")[0], "clients/root/ca"));
        Assert.True(IsTrusted(Certificates("a/peer")[0], "a/peer-ca"));
        Assert.True(RevocationList.Read($"{Root}/a/ca.crl").Has(revoked));
    }

    private async Task<string> SucceedAsync(params string[] commands)
    {
        string text = "";
        foreach (string command in commands)
        {
            (int code, text) = await RunAsync([.. command.Split(' '), "--output", Root]);
            Assert.True(code == 0, $"{command}: {text}");
        }
        return text;
    }

    private async Task FailAsync(string command, string cause)
    {
        (int code, string text) = await RunAsync([.. command.Split(' '), "--output", Root]);
        Assert.True(code == 1 && text.Contains(cause, StringComparison.Ordinal), $"{command}: {code}: {text}");
    }
}
