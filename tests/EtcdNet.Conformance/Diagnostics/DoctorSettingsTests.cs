using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Testing;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Diagnostics;

/// <summary>
/// The doctor with files that are broken, differ or are outdated. Three members with mutual TLS, authentication and a
/// memory limit run from the files of <c>etcdnet init</c>, and hosts/NAME stands for a host's /etc/etcdnet.
/// </summary>
public sealed class DoctorSettingsTests : IAsyncLifetime
{
    private const string Shell = """
        cd "$1"
        etcdnet() { "$0" "$@"; }
        copy() { from=$1; shift; for m; do cp "$from/$m"/*.crt "$from/$m"/*.crl "hosts/$m"; done; }
        [ ! -e cluster ] || . cluster/clients/root/client.env
        export ETCDCTL_DIAL_TIMEOUT=30s ETCDCTL_COMMAND_TIMEOUT=30s
        eval "$2"
        """;

    private const string Secret = "the secret of this test cluster, which no report may contain";

    private static readonly TimeSpan s_limit = TimeSpan.FromMinutes(2);

    private readonly TempDirectory _directory = new();
    private readonly int[] _ports = FreePorts.Take(3);
    private readonly Dictionary<int, Command> _members = [];

    private DoctorClient Doctor => DoctorOf("root");

    public async ValueTask InitializeAsync()
    {
        ServerTarget.RequireEtcdNet();
        await RunAsync($$"""
            etcdnet init m1=127.0.0.1 m2=127.0.0.2 m3=127.0.0.3 --install-dir hosts \
              --client-port {{_ports[0]}} --peer-port {{_ports[1]}}
            for m in m1 m2 m3; do
              printf '%s\n' 'election-timeout: 3000' "etcdnet-policy-file: $PWD/hosts/$m/policy.yml" \
                "auth-token: jwt,sign-method=HS256,priv-key=$PWD/hosts/$m/jwt.key" >> cluster/$m/etcdnet.yml
              echo 'default: {watches: 100, leases: 100}' > cluster/$m/policy.yml
              echo '{{Secret}}' > cluster/$m/jwt.key
            done
            etcdnet cert client app
            mkdir hosts
            cp -r cluster/m? hosts
            """);
        Array.ForEach([1, 2, 3], Start);
        await Deadline.UntilAsync(async () => (await TryAsync("etcdnet health")).ExitCode == 0, s_limit);
        await RunAsync("etcdnet user add root:secret; etcdnet user add app --no-password; etcdnet auth enable");
        await Doctor.UntilAsync(static all => all.Of("restart").Severity + all.Of("shared-files").Severity == "okok");
    }

    public async ValueTask DisposeAsync()
    {
        foreach (Command member in _members.Values)
            await member.DisposeAsync();
        _directory.Dispose();
    }

    [Fact]
    public async Task Files_that_would_not_start_a_member_are_reported_while_it_serves()
    {
        (string Mistake, string Found)[] mistakes =
        [
            ("cp cluster/m1/*.crt hosts/m2", "does not match the public key"),
            (": > hosts/m2/peer-ca.crl", "not a valid CRL"),
            ("rm hosts/m2/jwt.key", "JWT priv-key"),
            ("echo 'default: {wathces: 1}' > hosts/m2/policy.yml", "wathces"),
            ("echo ' quota: [' >> hosts/m2/etcdnet.yml", "not valid YAML"),
            ("cp cluster/m1/etcdnet.yml hosts/m2", "the configuration is that of the member m1"),
            ("sed -i 's#m2/data#m2/other#' hosts/m2/etcdnet.yml", "data-dir is now"),
            ("sed -i '/peer-urls/s/127.0.0.2/127.0.0.9/' hosts/m2/etcdnet.yml", "the other members connect to"),
            ("sed -i '/^listen-client/s/127.0.0.2/192.0.2.1/' hosts/m2/etcdnet.yml", "does not have the address"),
            ("echo 'force-new-cluster: true' >> hosts/m2/etcdnet.yml", "would remove all other members"),
        ];
        foreach ((string mistake, string found) in Soak.Rows(mistakes[..3], mistakes))
        {
            await RunAsync(mistake);
            DoctorFinding finding = await Doctor.UntilAsync("restart", "error", found);
            Assert.StartsWith("m2 would not start again", finding.Measured, StringComparison.Ordinal);
            Assert.DoesNotContain("--data-dir", finding.Measured, StringComparison.Ordinal);
            await RunAsync($"ETCDCTL_ENDPOINTS={UrlOf(2)} etcdnet put key value; cp cluster/m2/* hosts/m2");
        }

        await RunAsync("rm hosts/m3/server.key");
        await Doctor.CureAsync("start-fails", async fix =>
        {
            Assert.Equal("0", await RestartableAsync(3));
            await RunAsync("cp cluster/m3/* hosts/m3");
            await fix.RunAsync();
        });
        Assert.Equal("1", await RestartableAsync(3));

        await RunAsync("sed -i '/^initial-cluster:/s/127.0.0.3/127.0.0.9/' hosts/m1/etcdnet.yml");
        await Doctor.CureAsync("initial-cluster-stale", async fix =>
        {
            Assert.StartsWith("On m1, initial-cluster", fix.Finding.Measured, StringComparison.Ordinal);
            string list = fix.Finding.Fix.Split("set initial-cluster to ")[1].Split(", ")[0];
            await RunAsync($"sed -i 's#^initial-cluster:.*#initial-cluster: {list}#' hosts/m1/etcdnet.yml");
            await fix.RunAsync();
        });

        await RunAsync("sed -i '/peer-ca.crl/d' hosts/m1/etcdnet.yml");
        await Doctor.CureAsync("restart-pending", async fix =>
        {
            Assert.Contains("peer-transport-security.etcdnet-crl-file", fix.Finding.Measured);
            await RunAsync("cp cluster/m1/* hosts/m1");
            await fix.RunAsync();
        });

        // A file that is too large to load is not read, and the result is unknown.
        await RunAsync("sed -i 's#priv-key=.*#priv-key=/dev/zero#' hosts/m1/etcdnet.yml");
        await Doctor.UntilAsync("restart", "skipped", "is a device");
        await RunAsync("truncate -s 1G hosts/m1/etcdnet.yml");
        await Doctor.UntilAsync("restart", "skipped", "is larger than");
        Assert.Equal("", await RestartableAsync(1));
        await DoctorOf("app").UntilAsync("restart", "skipped", "the user needs the root role");
    }

    [Fact]
    public async Task Files_that_differ_or_went_backward_are_reported_until_corrected()
    {
        await RunAsync("cp -r cluster outdated; etcdnet cert revoke app; copy cluster m1 m2");
        await Doctor.CureAsync("revocations-differ", async fix =>
        {
            Assert.Contains("m3: 0 revoked certificates", fix.Finding.Measured, StringComparison.Ordinal);
            await RunAsync("copy cluster m3");
            await fix.RunAsync();
        });

        await RunAsync("copy outdated m1 m2 m3");
        await _members[1].DisposeAsync();
        Start(1);
        await Doctor.UntilAsync(static all => all.Findings.Count(static each => each.Problem == "trust-reverted") == 3);
        await Doctor.CureAsync("trust-reverted", async fix =>
        {
            await RunAsync("copy cluster m1 m2; copy outdated m3; rm hosts/m3/data/member/store/.trust");
            await Doctor.UntilAsync(static all => all.Of("shared-files").Problem == "revocations-differ");
            await RunAsync("copy cluster m3");
            await fix.RunAsync();
        });

        await RunAsync("etcdnet init m2=127.0.0.2 --output foreign; cp foreign/m2/peer.* hosts/m2");
        await Doctor.CureAsync("peer-certificate-rejected", async fix =>
        {
            await RunAsync("cp cluster/m2/peer.* hosts/m2");
            await Doctor.UntilHealthyAsync();
            await fix.RunAsync();
        });

        // The same policy in another form is not a difference.
        await RunAsync("""printf '{"default": {"leases": 100,\r\n "watches": 100}}\r\n' > hosts/m1/policy.yml""");
        await Doctor.UntilAsync("shared-files", "ok");
        (string File, string Text, string Found)[] differences =
        [
            ("policy.yml", "default: {watches: 99, leases: 100}", "differ in etcdnet-policy-file"),
            ("etcdnet.yml", "initial-cluster-token: other", "differ in initial-cluster-token"),
            ("jwt.key", Secret + " either", "differ in auth-token"),
        ];
        foreach ((string file, string text, string found) in Soak.Rows(differences[^1..], differences))
        {
            await RunAsync($"echo '{text}' {(file == "etcdnet.yml" ? ">>" : ">")} hosts/m2/{file}");
            await Doctor.CureAsync("setting-differs", async fix =>
            {
                Assert.Contains(found, fix.Finding.Measured, StringComparison.Ordinal);
                Assert.DoesNotContain("secret", $"{fix.Finding}", StringComparison.Ordinal);
                await RunAsync($"cp cluster/m2/{file} hosts/m2");
                await fix.RunAsync();
            });
        }

        foreach (string step in (string[])["trust", "reissue", "drop"])
            await RunAsync($"cp -rT cluster outdated; etcdnet cert rotate {step}; copy cluster m1 m2 m3");
        await Doctor.UntilAsync("shared-files", "ok");
        await RunAsync("copy outdated m1 m2 m3");
        await Doctor.UntilAsync("shared-files", "error", "trusts the dropped CA");
    }

    [Fact]
    public async Task A_certificate_of_another_host_is_reported_before_a_restart()
    {
        await RunAsync("cp cluster/m1/peer.* hosts/m2");
        await Doctor.CureAsync("peer-certificate-host", fix => RestoreAsync("peer", fix));

        // All certificates from init are valid for 127.0.0.1.
        string local = $"https://127.0.0.1:{_ports[2]}";
        await _members[2].DisposeAsync();
        await RunAsync($"sed -i '/^listen-client-urls/s#$#,{local}#' hosts/m2/etcdnet.yml");
        await RunAsync("cp cluster/m1/server.* hosts/m2");
        Start(2);
        DoctorClient doctor = DoctorOf("root", local);
        await doctor.CureAsync("server-certificate-host", fix => RestoreAsync("server", fix));

        async Task RestoreAsync(string file, Fix fix)
        {
            Assert.Matches("of m2 is for another host.*not 127.0.0.2", fix.Finding.Measured);
            await RunAsync($"cp cluster/m2/{file}.* hosts/m2");
            await Doctor.UntilHealthyAsync();
            await fix.RunAsync();
        }
    }

    [Fact]
    public async Task A_damaged_key_is_reported_behind_a_linked_folder()
    {
        await _members[2].DisposeAsync();
        await RunAsync("""
            mkdir -p store/live store/archive
            mv hosts/m2/server.key store/archive
            ln -s ../archive/server.key store/live
            ln -s ../../store/live hosts/m2/tls
            sed -i 's#m2/server.key#m2/tls/server.key#' hosts/m2/etcdnet.yml
            """);
        Start(2);
        await Doctor.UntilHealthyAsync();
        await RunAsync("echo damaged > store/archive/server.key");
        await Doctor.UntilAsync("restart", "error", "tls/server.key");
    }

    private DoctorClient DoctorOf(string user, string? second = null)
    {
        string folder = _directory.At($"cluster/clients/{user}");
        return new("--endpoints", $"{UrlOf(1)},{second ?? UrlOf(2)},{UrlOf(3)}", "--cacert", $"{folder}/ca.crt",
            "--cert", $"{folder}/client.crt", "--key", $"{folder}/client.key");
    }

    private async Task<string> RestartableAsync(int host) => (await RunAsync(
        $"curl -sS --cacert $ETCDCTL_CACERT --cert $ETCDCTL_CERT --key $ETCDCTL_KEY -o metrics {UrlOf(host)}/metrics; "
        + "sed -n 's/^etcdnet_server_restartable //p' metrics")).Trim();

    private string UrlOf(int host) => $"https://127.0.0.{host}:{_ports[0]}";

    private void Start(int member) => _members[member] = Command.Start(
        ServerTarget.EtcdNet.Binary, ["--config-file", _directory.At($"hosts/m{member}/etcdnet.yml")],
        new Dictionary<string, string> { ["DOTNET_GCHeapHardLimit"] = "10000000" });

    private Task<CommandResult> TryAsync(string script) =>
        Command.RunAsync("bash", ["-ec", Shell, ServerTarget.EtcdNet.Binary, _directory.Path, script], limit: s_limit);

    private async Task<string> RunAsync(string script)
    {
        CommandResult result = await TryAsync(script);
        Assert.True(result.ExitCode == 0, $"{script}\n{result.Error}");
        return result.Output;
    }
}
