using System.Net;
using System.Net.Sockets;
using System.Runtime.Versioning;
using System.Text.Json;
using EtcdNet.Cli.Commands;
using EtcdNet.Cli.ConfigCheck;
using EtcdNet.Configuration.Flags;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Host.Tests.ConfigCheck;

/// <summary><c>etcdnet config check</c> says what the server would do with the same flags, variables and file.</summary>
[SupportedOSPlatform("linux")]
public sealed class ConfigCheckTests : IDisposable
{
    private const string Secret = "geheim";
    private readonly TempDirectory _directory = new();

    public static TheoryData<string> Names => [.. FlagTable.All.Select(static flag => flag.Name)];

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task It_shows_what_is_in_force_and_where_each_value_comes_from()
    {
        (int code, string output, string error) = await RunAsync(
            new() { ["ETCD_SNAPSHOT_COUNT"] = "7", ["ETCD_ROOT_PASSWORD"] = Secret }, "--name", "n1", "--experimental-corrupt-check-time=1h", "--data-dir", _directory.At("data"));
        Assert.Equal((3, ""), (code, error));
        Assert.Equal("n1 --name", Row(output, "name"));
        Assert.Equal("7 ETCD_SNAPSHOT_COUNT", Row(output, "snapshot-count"));
        Assert.Equal("1h --experimental-corrupt-check-time", Row(output, "corrupt-check-time"));
        Assert.Equal("n1=http://localhost:2380 default", Row(output, "initial-cluster"));
        Assert.Equal("root:*** ETCD_ROOT_PASSWORD", Row(output, "first user"));
        Assert.Null(Row(output, "max-txn-ops"));
        Assert.Contains("warning: flag is deprecated (flag-name: experimental-corrupt-check-time, use-instead: corrupt-check-time)\n", output, StringComparison.Ordinal);
        (_, output, _) = await RunAsync([], "--show-defaults");
        Assert.Equal("128 default", Row(output, "max-txn-ops"));
        Assert.Equal("default.etcdnet default", Row(output, "data-dir"));
    }

    [Fact]
    public async Task A_file_outranks_all_else_and_that_is_said()
    {
        string file = _directory.At("etcd.yml");
        await File.WriteAllTextAsync(file, "name: n1\n\nheartbeat-interval: 200\nelection-timeout: 2000\nnonsense: 1\n");
        (_, string output, _) = await RunAsync(new() { ["ETCD_SNAPSHOT_COUNT"] = "7", ["ETCD_CONFIG_FILE"] = file }, "--name", "n2");
        Assert.Equal($"n1 {file}:1", Row(output, "name"));
        Assert.Equal($"200 {file}:3", Row(output, "heartbeat-interval"));
        Assert.Null(Row(output, "snapshot-count"));
        Assert.Contains("unrecognized key in the configuration file is ignored (key: nonsense, line: 5)", output, StringComparison.Ordinal);
        Assert.Contains($"warning: --name is ignored, because the configuration file {file} takes precedence; set it there\n", output, StringComparison.Ordinal);
        Assert.Contains("warning: ETCD_SNAPSHOT_COUNT is ignored, ", output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("--nope")]
    [InlineData("--heartbeat-interval=x")]
    [InlineData("--initial-cluster-state=")]
    [InlineData("extra")]
    [InlineData("--election-timeout=1")]
    [InlineData("--proxy=on")]
    [InlineData("--discovery=http://127.0.0.1:1/token")]
    [InlineData("--listen-client-urls=http://127.0.0.1:1")]
    [InlineData("--feature-gates=Nope=true")]
    [InlineData("--auto-compaction-retention=1x")]
    [InlineData("--log-outputs=/nonexistent/log")]
    [InlineData("--config-file=/nonexistent")]
    [InlineData("--auth-token=jwt,sign-method=RS256,priv-key=/nonexistent")]
    public async Task What_the_server_refuses_is_refused_in_its_words(string argument)
    {
        Starter server = Starter.Run(argument);
        string[] lines = server.Error.Split('\n', StringSplitOptions.RemoveEmptyEntries);
        string words = server.Result.ExitCode == 2 ? lines[0] : JsonElement.Parse(lines[^1]).GetProperty("error").GetString()!;
        (int code, string output, string error) = await RunAsync([], argument);
        Assert.Equal(server.Result.ExitCode, code);
        Assert.Contains(words, output + error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("couldn't find local name \"\" in the initial cluster configuration", "--name=")]
    [InlineData("couldn't find local name \"a\" in the initial cluster configuration", "--name=a", "--initial-cluster=b=http://localhost:2380")]
    [InlineData("--initial-advertise-peer-urls=http://localhost:2380", "--name=a", "--initial-cluster=a=http://127.0.0.1:1")]
    [InlineData("open /nonexistent.pem: no such file or directory", "--listen-peer-urls=https://127.0.0.1:1", "--peer-cert-file=/nonexistent.pem", "--peer-key-file=/nonexistent.key")]
    public async Task So_is_what_the_server_finds_out_only_when_it_starts(string words, params string[] arguments)
    {
        Assert.NotNull(Starter.Run(arguments).Options);
        (int code, string output, _) = await RunAsync([], arguments);
        Assert.Equal(1, code);
        Assert.Contains("error: ", output, StringComparison.Ordinal);
        Assert.Contains(words, output, StringComparison.Ordinal);
        Assert.EndsWith("The server would not start.\n", output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("http://0.0.0.0:2379 serves clients without TLS", "--listen-client-urls=http://0.0.0.0:2379", "--advertise-client-urls=http://10.0.0.1:2379")]
    [InlineData("http://0.0.0.0:2380 serves other members without TLS", "--listen-peer-urls=http://0.0.0.0:2380")]
    [InlineData("--advertise-client-urls has http://0.0.0.0:2379, which is not a connectable address", "--listen-client-urls=http://0.0.0.0:2379", "--advertise-client-urls=http://0.0.0.0:2379")]
    [InlineData("--advertise-client-urls has only http://localhost:2379, which other machines cannot reach", "--listen-client-urls=http://10.0.0.1:2379", "--advertise-client-urls=http://localhost:2379")]
    [InlineData("--cors has *, so any web page", "--cors=*")]
    [InlineData("--cors has http://b.test/, which matches no page", "--cors=http://a.test:8080,http://b.test/")]
    [InlineData("--host-whitelist has b.test:2379, which matches no request", "--host-whitelist=::1,b.test:2379")]
    [InlineData("--host-whitelist has *, so any web page", "--host-whitelist=*")]
    [InlineData("has 2 members, an even number", "--name=a", "--initial-cluster=a=http://localhost:2380,b=http://127.0.0.1:1")]
    [InlineData("--election-timeout is only 5 times --heartbeat-interval", "--election-timeout=500")]
    [InlineData("--force-new-cluster removes all other members at every start", "--force-new-cluster")]
    [InlineData("--quota-backend-bytes is negative, which means no limit", "--quota-backend-bytes=-1")]
    [InlineData("--unsafe-no-fsync is set", "--unsafe-no-fsync")]
    [InlineData("it isn't recommended to use default name", "--name=default")]
    public async Task What_is_risky_is_warned_of(string words, params string[] arguments)
    {
        (int code, string output, _) = await RunAsync([], arguments);
        Assert.Equal(3, code);
        Assert.Contains($"warning: {words}", output.Replace("--initial-cluster has 2", "has 2", StringComparison.Ordinal), StringComparison.Ordinal);
        Assert.DoesNotContain("error: ", output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("localhost", "a.example", "b.example", "but members connect to http://a.example:2380")]
    [InlineData("127.0.0.1", "localhost", "b.example", "but --initial-cluster has a member at http://b.example:2380")]
    [InlineData("0.0.0.0", "a.example", "localhost", "--initial-cluster has only local URLs for b")]
    [InlineData("0.0.0.0", "a.example", "b.example", null)]
    [InlineData("localhost", "localhost", "127.0.0.2", null)]
    public async Task Members_that_cannot_reach_each_other_cause_a_warning(
        string listen, string own, string other, string? expected)
    {
        (_, string output, _) = await RunAsync(
            [], "--name=a", $"--listen-peer-urls=http://{listen}:2380",
            $"--initial-advertise-peer-urls=http://{own}:2380",
            $"--initial-cluster=a=http://{own}:2380,b=http://{other}:2380");
        Assert.DoesNotContain("error: ", output, StringComparison.Ordinal);
        Assert.Equal(expected is not null, output.Contains(expected ?? "cannot reach", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_remote_client_url_with_only_a_local_listener_causes_a_warning()
    {
        (int code, string output, _) = await RunAsync([], "--name=a", "--advertise-client-urls=http://a.example:2379");
        Assert.Equal(3, code);
        Assert.Contains("--listen-client-urls has only http://localhost:2379", output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("file", "file is not a directory")]
    [InlineData("file/backups", "file is not a directory")]
    [InlineData("dangling", "dangling is not a directory")]
    [InlineData("missing/backups", "missing does not exist")]
    [InlineData("/proc/backups", "/proc")]
    [InlineData("backups/", null)]
    [InlineData("lib/backups", null)]
    [InlineData("lib/data/backups", null)]
    public async Task A_backup_directory_that_cannot_be_created_causes_a_warning(string path, string? cause)
    {
        await File.WriteAllTextAsync(_directory.At("file"), "");
        File.CreateSymbolicLink(_directory.At("dangling"), _directory.At("nowhere"));
        (_, string output, _) = await RunAsync(
            [], "--name=a", "--data-dir", _directory.At("lib/data"), "--backup-interval=1h",
            "--backup-dir", Path.Combine(_directory.Path, path));
        string[] reported = [.. output.Split("every backup will fail: ").Skip(1)];
        Assert.Equal(cause is null ? 0 : 1, reported.Length);
        Assert.All(reported, text => Assert.Contains(cause!, text.Split('\n')[0], StringComparison.Ordinal));
        Assert.Equal(2, Directory.GetFileSystemEntries(_directory.Path).Length);
    }

    [Theory]
    [InlineData("--wal-dir=", "file", "file is a file, not a directory")]
    [InlineData("--listen-peer-urls=unix://", "missing/peer.sock", "missing does not exist")]
    [InlineData("--listen-metrics-urls=unix://", "file/metrics.sock", "file is not a directory")]
    public async Task A_path_that_is_needed_at_startup_and_cannot_be_created_is_an_error(
        string flag, string path, string cause)
    {
        await File.WriteAllTextAsync(_directory.At("file"), "");
        (int code, string output, _) = await RunAsync([], "--name=a", flag + _directory.At(path));
        Assert.Equal(1, code);
        Assert.Contains(_directory.At(cause), output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(true, "--listen-metrics-urls=http://127.0.0.1:2379")]
    [InlineData(true, "--initial-cluster=a=http://127.0.0.1:1")]
    [InlineData(false, "--initial-cluster=a=http://127.0.0.1:1", "--initial-cluster-state=existing")]
    [InlineData(false, "--snapshot-count=18446744073709551615")]
    public async Task Only_what_startup_rejects_is_an_error(bool isError, params string[] flags)
    {
        (int code, _, _) = await RunAsync([], ["--name=a", "--data-dir", _directory.At("data"), .. flags]);
        Assert.Equal(isError, code is not (0 or 3));
    }

    [Fact]
    public async Task A_flag_under_both_names_is_reported_with_the_value_that_wins()
    {
        (int code, string output, _) = await RunAsync(
            new() { ["ETCD_CORRUPT_CHECK_TIME"] = "2h" }, "--name=a", "--experimental-corrupt-check-time=1h");
        Assert.Equal((3, "2h ETCD_CORRUPT_CHECK_TIME"), (code, Row(output, "corrupt-check-time")));
        Assert.Contains(
            "(used: corrupt-check-time=2h, used-from: ETCD_CORRUPT_CHECK_TIME, "
            + "ignored: experimental-corrupt-check-time=1h, ignored-from: --experimental-corrupt-check-time)",
            output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_good_configuration_has_no_findings_but_those_about_its_disk()
    {
        Directory.CreateDirectory(_directory.At("data"), (UnixFileMode)0x1C0);
        (int code, string output, _) = await RunAsync([], "--name=a", "--data-dir", _directory.At("data"), "--wal-dir", _directory.At("wal"), "--log-level=WARN", "--metrics=");
        string[] findings = [.. output.Split('\n').Where(static line => line.StartsWith("warning", StringComparison.Ordinal) || line.StartsWith("error", StringComparison.Ordinal))];
        Assert.Equal([], findings.Where(line => !line.Contains($"{_directory.Path}/", StringComparison.Ordinal)));
        Assert.Equal(findings.Length == 0 ? 0 : 3, code);
    }

    [Fact]
    public void The_exit_code_tells_scripts_the_worst()
    {
        Finding warning = Finding.Warning("w"), error = Finding.Error("e");
        Assert.Equal([0, 3, 1, 1], new Finding[][] { [], [warning], [error], [error, warning] }.Select(static findings => new ConfigurationReport("", [], findings).ExitCode));
    }

    [Theory]
    [InlineData("data")]
    [InlineData("data/member")]
    [InlineData("wal")]
    public async Task A_directory_that_others_may_use_is_warned_of(string wide)
    {
        foreach (string name in new[] { "data", "data/member", "wal" })
            Directory.CreateDirectory(_directory.At(name), (UnixFileMode)0x1C0);
        File.SetUnixFileMode(_directory.At(wide), (UnixFileMode)0x1E8);
        (_, string output, _) = await RunAsync([], "--name=a", "--data-dir", _directory.At("data"), "--wal-dir", _directory.At("wal"));
        string line = Assert.Single(output.Split('\n'), static line => line.Contains("check file permission", StringComparison.Ordinal));
        Assert.Contains($"directory \"{_directory.At(wide)}\" exist, but the permission is \"drwxr-x---\"", line, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_data_directory_that_cannot_be_used_is_refused_and_left_alone()
    {
        await File.WriteAllTextAsync(_directory.At("file"), "precious");
        foreach ((string data, string words) in new[]
        {
            (_directory.At("file"), $"data directory {_directory.At("file")} is a file, not a directory"),
            (_directory.At("file/data"), $"data directory {_directory.At("file/data")} cannot be used: {_directory.At("file")} is not a directory"),
        })
        {
            (int code, string output, _) = await RunAsync([], "--name=a", "--data-dir", data);
            Assert.Equal(1, code);
            Assert.Contains($"error: {words}", output, StringComparison.Ordinal);
        }
        Assert.Equal("precious", await File.ReadAllTextAsync(_directory.At("file")));
    }

    [Fact]
    public async Task Certificates_are_looked_at()
    {
        using var authority = new TestCertificates();
        (string cert, string key) = authority.Issue("soon");
        File.SetUnixFileMode(key, (UnixFileMode)0x1A4);
        string[] arguments = ["--listen-client-urls=https://127.0.0.1:1", "--advertise-client-urls=https://127.0.0.1:1", "--cert-file", cert, "--key-file", key];
        (int code, string output, _) = await RunAsync([], arguments);
        Assert.Equal(3, code);
        Assert.Contains($"warning: the certificate in {cert} expires on ", output, StringComparison.Ordinal);
        Assert.Contains($"can read the private key {key}; run chmod o= {key}", output, StringComparison.Ordinal);
        (string old, string oldKey) = authority.Issue("old", new CertificateWishes { From = DateTimeOffset.UtcNow.AddDays(-9), To = DateTimeOffset.UtcNow.AddDays(-2) });
        (_, output, _) = await RunAsync([], [.. arguments, "--cert-file", old, "--key-file", oldKey]);
        Assert.Contains($"warning: the certificate in {old} expired on ", output, StringComparison.Ordinal);
        (code, output, _) = await RunAsync([], [.. arguments, "--key-file", oldKey]);
        Assert.Equal(1, code);
        Assert.Contains($"error: {oldKey}: the private key does not match the public key of {cert}", output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("--peer-trusted-ca-file=")]
    [InlineData("--peer-crl-file=")]
    [InlineData("--discovery-cacert=")]
    [InlineData("--auth-token=jwt,sign-method=ES256,pub-key=")]
    public async Task A_PEM_block_that_is_cut_off_is_an_error(string flag)
    {
        using var root = new TestCertificates();
        (string cert, string key) = root.Issue("server");
        string file = _directory.At("cut.pem");
        await File.WriteAllTextAsync(file, $"{root.Certificate.ExportCertificatePem()}\n-----BEGIN CERTIFICATE-----");
        (int code, string output, _) = await RunAsync(
            [], "--data-dir", _directory.At("data"), "--peer-cert-file", cert, "--peer-key-file", key,
            "--listen-peer-urls=https://127.0.0.1:1", "--initial-advertise-peer-urls=https://127.0.0.1:1",
            "--discovery-token=t", "--discovery-endpoints=https://127.0.0.1:2",
            $"--peer-trusted-ca-file={root.Authority}", flag + file);
        Assert.Equal(1, code);
        Assert.Matches(@"error: .*cut\.pem: line \d+: a PEM block is cut off", output);
    }

    [Fact]
    public async Task Expiring_CAs_are_reported_but_a_current_CRL_is_not()
    {
        using var root = new TestCertificates("root");
        using var middle = new TestCertificates("middle", root);
        (string cert, string key) = middle.Issue("server");
        (_, string output, _) = await RunAsync(
            [], "--listen-client-urls=https://127.0.0.1:1", "--advertise-client-urls=https://127.0.0.1:1",
            "--cert-file", cert, "--key-file", key, "--trusted-ca-file", root.Authority,
            "--client-crl-file", root.Revoke());
        Assert.Contains($"the CA certificate O=middle in {cert} expires on ", output, StringComparison.Ordinal);
        Assert.Contains($"the CA certificate O=root in {root.Authority} expires on ", output, StringComparison.Ordinal);
        Assert.DoesNotContain("the CRL", output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("--peer-client-cert-file=/nonexistent")]
    [InlineData("--client-cert-file=/nonexistent")]
    public async Task A_certificate_without_a_key_does_not_matter_where_none_is_used(string argument)
    {
        (int code, string output, _) = await RunAsync([], "--name=a", argument);
        Assert.Equal(3, code);
        Assert.DoesNotContain("error: ", output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Scripts_get_json()
    {
        (int code, string output, _) = await RunAsync(new() { ["ETCD_NAME"] = "a" }, "-w", "json", "--force-new-cluster");
        JsonElement report = JsonElement.Parse(output);
        Assert.Equal((3, "warning", ""), (code, report.GetProperty("result").GetString(), report.GetProperty("config-file").GetString()));
        JsonElement name = report.GetProperty("settings").EnumerateArray().First(static setting => setting.GetProperty("name").GetString() == "name");
        Assert.Equal(("a", "variable", "ETCD_NAME"), (name.GetProperty("value").GetString(), name.GetProperty("source").GetString(), name.GetProperty("origin").GetString()));
        Assert.Contains(report.GetProperty("findings").EnumerateArray(), static finding =>
            finding.GetProperty("severity").GetString() == "warning" && finding.GetProperty("message").GetString()!.StartsWith("--force-new-cluster", StringComparison.Ordinal));
        (code, output, _) = await RunAsync([], "--write-out=json", "--election-timeout=1");
        Assert.Equal((1, "error"), (code, JsonElement.Parse(output).GetProperty("result").GetString()));
    }

    [Theory]
    [MemberData(nameof(Names))]
    public async Task No_password_is_shown(string name)
    {
        foreach (string text in new[] { $"http://user:{Secret}@127.0.0.1:1", $"user:{Secret}@127.0.0.1:1", $"a=http://user:{Secret}@127.0.0.1:1,b=http://127.0.0.1:2" })
        {
            await AssertSilentAsync([], $"--{name}={text}", "-w=json");
            await AssertSilentAsync(new() { [FlagTable.ByName[name].EnvironmentName] = text, ["ETCD_ROOT_PASSWORD"] = Secret });
        }
        if (name.EndsWith("password", StringComparison.Ordinal))
            await AssertSilentAsync([], $"--{name}={Secret}");
    }

    [Fact]
    public async Task Nor_is_one_that_stands_in_a_file()
    {
        string file = _directory.At("etcd.yml");
        await File.WriteAllTextAsync(file, $"name: a\ndiscovery-config:\n  client:\n    auth:\n      username: user:{Secret}\n      password: {Secret}\n");
        await AssertSilentAsync([], "--config-file", file);
        await File.WriteAllTextAsync(file, $"listen-client-urls: http://user:{Secret}@127.0.0.1:1\n");
        await AssertSilentAsync([], "--config-file", file);
    }

    [Fact]
    public async Task It_writes_no_file_and_opens_no_port()
    {
        using var owner = new TcpListener(IPAddress.Loopback, 0);
        owner.Start();
        string url = $"https://127.0.0.1:{((IPEndPoint)owner.LocalEndpoint).Port}";
        (int code, string output, _) = await RunAsync(
            [], "--name=a", "--data-dir", _directory.At("data"), "--wal-dir", _directory.At("wal"), "--log-outputs", _directory.At("log"), "--auto-tls", "--peer-auto-tls",
            "--listen-client-urls", url, "--advertise-client-urls", url,
            "--listen-peer-urls=https://127.0.0.1:0", "--initial-advertise-peer-urls", url);
        Assert.DoesNotContain("error: ", output, StringComparison.Ordinal);
        Assert.InRange(code, 0, 3);
        Assert.False(owner.Pending());
        Assert.Empty(Directory.GetFileSystemEntries(_directory.Path));
    }

    [Theory]
    [InlineData(true, true)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    public async Task The_v2_api_causes_a_warning_together_with_v3_authentication(bool hasV2, bool hasRoot)
    {
        Dictionary<string, string> environment = hasRoot ? new() { ["ETCD_ROOT_PASSWORD"] = Secret } : [];
        (_, string output, _) = await RunAsync(
            environment, hasV2 ? "--enable-v2" : "--enable-v2=false", "--data-dir", _directory.At("data"));
        Assert.Equal(hasV2 && hasRoot, output.Contains("warning: --enable-v2 serves", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("/teams/a b/é", "/teams/a b/é", false)]
    [InlineData("“/teams/”", "“/teams/”", true)]
    [InlineData("/teams/\u00a0", @"/teams/\u00a0", true)]
    [InlineData("/te\u200bams/", @"/te\u200bams/", true)]
    [InlineData("'/teams/ '", "/teams/ ", true)]
    [InlineData("/teams/\"", "/teams/\\\"", true)]
    [InlineData("/teams/*", "/teams/*", true)]
    public async Task Quotas_are_shown_and_unusual_names_cause_a_warning(string name, string shown, bool warns)
    {
        string path = _directory.At("policy.yml");
        await File.WriteAllTextAsync(path, $"clients:\n  {name}: unlimited\nquotas:\n- prefix: {name}\n  keys: 5\n");
        (_, string output, _) = await RunAsync([], "--etcdnet-policy-file", path, "--data-dir", _directory.At("data"));
        Assert.Equal($"bytes: unlimited, keys: 5 {path}", Row(output, $"quota \"{shown}\""));
        Assert.Equal(warns, output.Contains($"matched literally (prefix: \"{shown}\")", StringComparison.Ordinal));
        Assert.Equal(warns, output.Contains($"matched literally (client: \"{shown}\")", StringComparison.Ordinal));
    }

    private static async Task AssertSilentAsync(Dictionary<string, string> environment, params string[] arguments)
    {
        (_, string output, string error) = await RunAsync(environment, arguments);
        Assert.NotEmpty(output + error);
        Assert.DoesNotContain(Secret, output + error, StringComparison.Ordinal);
    }

    /// <summary>Returns the value and origin of a setting, or null if it is not shown.</summary>
    private static string? Row(string output, string name) =>
        output.Split('\n').FirstOrDefault(line => line.StartsWith(name + "  ", StringComparison.Ordinal)) is { } line
            ? string.Join(' ', line[name.Length..].Split(' ', StringSplitOptions.RemoveEmptyEntries)) : null;

    private static async Task<(int Code, string Output, string Error)> RunAsync(Dictionary<string, string> environment, params string[] arguments)
    {
        using var output = new StringWriter();
        using var error = new StringWriter();
        int code = await CommandRunner.RunAsync(["config", "check", .. arguments], new CommandTerminal(environment, TextReader.Null, output, error));
        return (code, output.ToString(), error.ToString());
    }
}
