using EtcdNet.Cli.ConfigCheck;
using EtcdNet.Configuration.Flags;
using EtcdNet.Testing;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Host.Tests.Configuration;

/// <summary>A restriction that was asked for is enforced, or the member does not start.</summary>
public sealed class RestrictionTests : IDisposable
{
    private const string Clients = "--advertise-client-urls=https://127.0.0.1:1 --cert-file=c --key-file=k "
        + "--listen-client-urls=https://127.0.0.1:1";

    private const string Peers = "--peer-cert-file=c --peer-key-file=k --listen-peer-urls=https://127.0.0.1:2";
    private const string Cluster = "--initial-cluster=default=http://localhost:2380,b=http://127.0.0.1:3";
    private const string Urls = "listen-client-urls: https://127.0.0.1:1\nlisten-peer-urls: https://127.0.0.1:2\n";
    private const string Client = "client-transport-security:\n  cert-file: c\n  key-file: k\n";
    private const string Peer = "peer-transport-security:\n  cert-file: c\n  key-file: k\n";
    private const string Ca = "  trusted-ca-file: ca\n";
    private const string Open = Urls + Peer + Client;
    private const string Closed = Urls + Peer + Ca + Client + Ca;

    private readonly TempDirectory _directory = new();

    public static TheoryData<string> Restricting => [.. Restrictions.All.Except(["etcdnet-join-token-file"])];

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("--client-cert-auth --trusted-ca-file=ca", "--client-cert-auth asks for certificates, but http://")]
    [InlineData("--trusted-ca-file=ca", "use https in --listen-client-urls, or remove --trusted-ca-file")]
    [InlineData("--auto-tls --client-cert-auth", "--client-cert-auth asks for certificates")]
    [InlineData(Clients + ",http://0.0.0.0:3 --trusted-ca-file=ca", "http://0.0.0.0:3 would accept")]
    [InlineData(Clients + " --listen-client-http-urls=http://[::]:3 --trusted-ca-file=ca", "listen-client-http-urls")]
    [InlineData(Clients + " --client-cert-auth", "--client-cert-auth requires --trusted-ca-file")]
    [InlineData(Clients + " --client-cert-allowed-hostname=a", "hostname requires --trusted-ca-file")]
    [InlineData(Clients + " --etcdnet-client-cert-allowed-cn=a", "cn requires --trusted-ca-file")]
    [InlineData(Clients + " --client-crl-file=crl", "--client-crl-file requires --trusted-ca-file")]
    [InlineData("--listen-metrics-urls=https://127.0.0.1:3 --cert-file=c --key-file=k --client-cert-auth", "requires")]
    [InlineData(Peers + " --peer-client-cert-auth", "--peer-client-cert-auth requires --peer-trusted-ca-file")]
    [InlineData(Peers + " --peer-cert-allowed-cn=a", "cn requires --peer-trusted-ca-file")]
    [InlineData(Peers + " --peer-crl-file=crl", "--peer-crl-file requires --peer-trusted-ca-file")]
    [InlineData(Peers + ",http://0.0.0.0:3 --peer-trusted-ca-file=ca --peer-client-cert-auth", "http://0.0.0.0:3")]
    [InlineData("--listen-peer-urls=http://0.0.0.0:3 --peer-trusted-ca-file=ca", "use https in --listen-peer-urls")]
    [InlineData(Cluster + " --peer-client-cert-auth", "use https in --listen-peer-urls")]
    [InlineData("ETCD_CLIENT_CERT_AUHT=true", "put its value in ETCD_CLIENT_CERT_AUTH")]
    [InlineData("ETCD_CFG_PEER_TRUSTED_CA_FILE=ca", "put its value in ETCD_PEER_TRUSTED_CA_FILE")]
    [InlineData("ETCD_PEER_CA_FILE=ca", "put its value in ETCD_PEER_TRUSTED_CA_FILE")]
    [InlineData("ETCD_ROOT_PASWORD=p", "ETCD_ROOT_PASWORD would be ignored, and authentication would stay disabled")]
    [InlineData("ETCDNET_ROOT_PASSWORD_FILE=p", "use the variable ETCD_ROOT_PASSWORD")]
    [InlineData("ETCD_POLICY_FILE=p", "put its value in ETCD_ETCDNET_POLICY_FILE")]
    [InlineData("ETCDNET_POLICY_FILE=p", "put its value in ETCD_ETCDNET_POLICY_FILE")]
    [InlineData("ETCDNET_CONSOLE=false", "put its value in ETCD_ETCDNET_CONSOLE")]
    [InlineData("ETCD_CLIENT_CERT_AUTH_FILE=/run/a", "put its value in ETCD_CLIENT_CERT_AUTH")]
    public void Flags_that_would_not_be_enforced_are_refused(string settings, string message) =>
        AssertRefused(null, settings, message);

    [Theory]
    [InlineData(Clients + ",http://127.0.0.1:3,http://[::1]:3,http://localhost:4,unix://s --trusted-ca-file=ca")]
    [InlineData(Clients + " --listen-metrics-urls=http://0.0.0.0:3 --trusted-ca-file=ca --client-cert-auth")]
    [InlineData(Clients + ",http://0.0.0.0:3")]
    [InlineData(Peers + ",http://0.0.0.0:3 --peer-trusted-ca-file=ca " + Cluster)]
    [InlineData("--peer-cert-file=c --peer-key-file=k --peer-trusted-ca-file=ca --peer-client-cert-auth")]
    [InlineData("--client-cert-auth=false --trusted-ca-file= --peer-cert-allowed-cn=, " + Cluster)]
    [InlineData("ETCD_CA_FILE=a ETCD_CLIENT_CA_FILE=a ETCD_CA_CERT_FILE=a ETCD_CLIENT_CERT=a ETCD_CFG_FILE=a")]
    [InlineData("ETCD_HOST=a ETCD_CLIENT_PORT=1 ETCD_CLIENT_KEY=a ETCD_PEER_CERT=a ETCD_CLIENT_CRT_FILE=a")]
    [InlineData("ETCD_CLIENT_CERT_PATH=/tls/a ETCD_PEER_CLIENT_CERT_PATH=a.crt ETCD_CA_PATH=/a ETCD_CACERT=/a")]
    [InlineData("ETCD_ROOT_PASWORD=a ETCD_ROOT_PASSWORD=b")]
    [InlineData("ETCD_ROOT_PASWORD=a ALLOW_NONE_AUTHENTICATION=yes")]
    [InlineData("ETCD_ROOT_PASWORD= ETCD_ROOT_PATH=/a ETCD_PASSWORD=a ETCD_ROOT_USER=a")]
    public void Flags_that_open_nothing_are_accepted(string settings) => Assert.NotNull(Run(null, settings).Options);

    [Fact]
    public void The_variables_of_Kubernetes_services_restrict_nothing()
    {
        string[] services = ["", "_CLIENT", "_PEER", "_PEERS", "_CONSOLE", "_HEADLESS", "_MEMBERS", "_POLICY"];
        string[] fields = ["PORT", "PORT_2379_TCP", "PORT_2379_TCP_ADDR", "SERVICE_HOST", "SERVICE_PORT_CLIENT"];
        string variables = string.Join(' ', services.SelectMany(service =>
            fields.Select(field => $"ETCD{service}_{field}=1 ETCDNET{service}_{field}=1")));
        Assert.NotNull(Run(null, variables).Options);
        Assert.NotNull(Run(Open, variables).Options);
    }

    [Theory]
    [InlineData(Open + "client-cert-auth: true", "line 9: client-cert-auth restricts access")]
    [InlineData(Open + Ca + "trusted-ca-file: ca", "value in peer-transport-security.trusted-ca-file in")]
    [InlineData(Open + "peer-client-cert-auth: yes", "value in peer-transport-security.client-cert-auth in")]
    [InlineData(Open + "  client_cert_auth: true", "value in client-transport-security.client-cert-auth in")]
    [InlineData(Open + "  trustedCA: ca", "value in client-transport-security.trusted-ca-file in")]
    [InlineData(Open + "  ca-file: ca", "value in client-transport-security.trusted-ca-file in")]
    [InlineData(Open + "  trusted-ca-cert: ca", "value in client-transport-security.trusted-ca-file in")]
    [InlineData(Open + "  cacert: ca", "value in client-transport-security.trusted-ca-file in")]
    [InlineData(Open + "  ca: ca", "value in client-transport-security.trusted-ca-file in")]
    [InlineData(Open + "  ca-cert-file: ca", "value in client-transport-security.trusted-ca-file in")]
    [InlineData(Closed + "  cert-allowed-cn: a", "value in client-transport-security.allowed-cn in")]
    [InlineData(Closed + "  cert-allowed-hostname: a", "value in client-transport-security.allowed-hostname in")]
    [InlineData("peer-transport-security: {cert-allowed-cn: a}", "value in peer-transport-security.allowed-cn in")]
    [InlineData("root-password: p", "line 1: root-password would be ignored")]
    [InlineData(Closed + "  crl-file: crl", "value in client-transport-security.etcdnet-crl-file in")]
    [InlineData(Closed + "  host-whitelist: [a]", "value in host-whitelist in")]
    [InlineData(Closed + "peer-transport-securty: {allowed-cn: [a]}", "value in peer-transport-security.allowed-cn")]
    [InlineData("etcd:\n  tls:\n  - client-cert-auth: true", "line 3: etcd.tls.client-cert-auth restricts access")]
    [InlineData("policy-file: p", "value in etcdnet-policy-file in")]
    [InlineData(Closed + "  trusted-ca-file:", "because line 11 replaces it")]
    [InlineData(Closed + Client, "because line 11 replaces it")]
    [InlineData(Closed + "  allowed-cn: a\n" + Client + Ca, "allowed-cn restricts access")]
    [InlineData(Open + "---\n" + Client + Ca, "because only the first document is read")]
    public void Keys_that_would_be_ignored_are_refused(string file, string message) => AssertRefused(file, "", message);

    [Theory]
    [InlineData(Open + "client-cert-auth: false\ntrusted-ca-file: ''\nallowed-cn: []\npeer-crl-file: ~")]
    [InlineData(Closed + "client-cert-auth: true\ntrusted-ca-file: ./ca")]
    [InlineData(Closed + "  trusted-ca-file: other")]
    [InlineData(Closed + "  etcdnet-crl-file: crl\n" + Client + "  trusted-ca-file: rescue")]
    [InlineData(Urls + Client + "x: &x {trusted-ca-file: ca}\n" + Peer + "  <<: *x")]
    [InlineData("client-transport-security: {cert-file: '', trusted-ca-file: '', allowed-cn: '', etcdnet-crl-file: }")]
    [InlineData("client: a\nhost: a\ncore: a\ndb-file: a\ncert-file: a\n---\n[")]
    public void Keys_that_open_nothing_are_accepted(string file) => Assert.NotNull(Run(file, "").Options);

    [Theory]
    [MemberData(nameof(Restricting))]
    public void A_restriction_beside_a_file_that_lacks_it_is_refused(string name)
    {
        Flag flag = FlagTable.ByName[name];
        foreach (string setting in new[] { "--" + name, flag.EnvironmentName })
        {
            AssertRefused(
                Open + "cors: '*'", $"{setting}={Asking(flag)}",
                $"{setting} restricts access, but would be ignored because there is a configuration file; remove it, "
                + $"and put its value in {flag.YamlPath} in");
        }
    }

    [Theory]
    [InlineData(Closed, "--trusted-ca-file=other", false)]
    [InlineData(Closed, "--trusted-ca-file=./ca ETCD_CLIENT_CERT_AUTH=true --peer-client-cert-auth", true)]
    [InlineData(Closed + "  allowed-cn: [a, b]", "--etcdnet-client-cert-allowed-cn=a", false)]
    [InlineData(Closed + "  allowed-cn: [a]", "--etcdnet-client-cert-allowed-cn=b,a", true)]
    [InlineData(Open, "--client-cert-auth=false ETCD_TRUSTED_CA_FILE= --host-whitelist=* --name=a", true)]
    [InlineData(Open + "enable-grpc-gateway: false", "--etcdnet-console=false", true)]
    [InlineData(Closed, "--etcdnet-join-token-file=t", true)]
    [InlineData(
        Closed + "etcdnet-join: https://127.0.0.1:2\ninitial-advertise-peer-urls: https://127.0.0.1:2",
        "--etcdnet-join-token-file=t", false)]
    public void A_file_must_restrict_at_least_as_much_as_the_flags_beside_it(string file, string flags, bool starts)
    {
        if (starts)
            Assert.NotNull(Run(file, flags).Options);
        else
            AssertRefused(file, flags, "because there is a configuration file");
    }

    [Fact]
    public void No_typo_in_a_key_or_its_section_drops_a_restriction()
    {
        int seed = TestSeed.Next();
        var random = new Random(seed);
        Flag[] flags = [.. Restrictions.OfClients.Concat(Restrictions.OfPeers).Select(name => FlagTable.ByName[name])];
        for (int round = 0; round < 200; round++)
        {
            Flag flag = flags[random.Next(flags.Length)];
            string[] path = flag.YamlPath!.Split('.');
            int part = random.Next(2), at = random.Next(path[part].Length);
            path[part] = path[part].Insert(at, $"{(char)random.Next('a', 'z' + 1)}");
            Starter run = Run($"{path[0]}:\n  {path[1]}: {Asking(flag)}", "");
            Assert.True(
                run.Error.Contains("restricts access", StringComparison.Ordinal), $"seed {seed}: {path[0]}.{path[1]}");
        }
    }

    [Fact]
    public void No_other_setting_is_mistaken_for_a_restriction()
    {
        Flag[] others = [.. FlagTable.All.Where(static flag => !Restrictions.All.Contains(flag.Name))];
        string file = string.Concat(others.Select(static flag => $"  {flag.Name}: a\n  {flag.YamlPath ?? "x"}: a\n"));
        string variables = string.Join(' ', others.Select(static flag => $"{flag.EnvironmentName}=a"));
        Assert.NotNull(Run($"unknown:\n{file}", variables).Options);
    }

    private static string Asking(Flag flag) => flag.Kind != FlagKind.Bool ? "x" : $"{flag.Default == "false"}";

    private void AssertRefused(string? file, string settings, string message)
    {
        Starter run = Run(file, settings);
        Assert.Equal(1, run.Result.ExitCode);
        Assert.Contains(message, run.Error, StringComparison.Ordinal);
        (string[] arguments, Dictionary<string, string> variables) = Prepare(file, settings);
        var values = new FlagValues();
        ArgumentParser.Parse(arguments, values);
        Assert.Contains(
            ConfigurationReport.Of(values, variables, withDefaults: false).Findings,
            finding => finding.IsError && finding.Text.Contains(message, StringComparison.Ordinal));
    }

    private Starter Run(string? file, string settings)
    {
        (string[] arguments, Dictionary<string, string> variables) = Prepare(file, settings);
        return Starter.RunWith(variables, arguments);
    }

    private (string[] Arguments, Dictionary<string, string> Variables) Prepare(string? file, string settings)
    {
        ILookup<bool, string> isFlag =
            settings.Split(' ', StringSplitOptions.RemoveEmptyEntries).ToLookup(static word => word[0] == '-');
        File.WriteAllText(_directory.At("etcd.yml"), file);
        return (
            [.. isFlag[true], .. file is null ? Array.Empty<string>() : ["--config-file", _directory.At("etcd.yml")]],
            isFlag[false].Select(static word => word.Split('=', 2)).ToDictionary(pair => pair[0], pair => pair[1]));
    }
}
