using EtcdNet.Configuration.Flags;
using EtcdNet.Configuration.Options;
using EtcdNet.Hosting.Discovery;

namespace EtcdNet.Host.Tests.Configuration;

/// <summary>The settings of v3 discovery, from every source.</summary>
public sealed class DiscoveryOptionsTests
{
    private static readonly string[] Needed = ["--discovery-token=tok", "--discovery-endpoints=127.0.0.1:1"];

    private static readonly (string Flag, string Value)[] All =
    [
        ("discovery-token", "tok"), ("discovery-endpoints", "https://a:1,https://b:2"), ("discovery-dial-timeout", "3s"), ("discovery-request-timeout", "4s"),
        ("discovery-keepalive-time", "20s"), ("discovery-keepalive-timeout", "7s"), ("discovery-insecure-transport", "false"),
        ("discovery-insecure-skip-tls-verify", "true"), ("discovery-cert", "c.pem"), ("discovery-key", "k.pem"), ("discovery-cacert", "ca.pem"),
        ("discovery-user", "root"), ("discovery-password", "pass:word"),
    ];

    [Fact]
    public void Flags_variables_and_file_say_the_same()
    {
        const string file = """
            discovery-config:
              token: tok
              client:
                endpoints: ["https://a:1", "https://b:2"]
                dial-timeout: 3000000000
                request-timeout: 4000000000
                keepalive-time: 20000000000
                keepalive-timeout: 7000000000
                secure: {insecure-transport: false, insecure-skip-tls-verify: true, cert: c.pem, key: k.pem, cacert: ca.pem}
                auth: {username: root, password: "pass:word"}
            """;
        Starter[] starts =
        [
            Starter.Run([.. All.Select(static pair => $"--{pair.Flag}={pair.Value}")]),
            Starter.RunWith(All.ToDictionary(static pair => FlagTable.ByName[pair.Flag].EnvironmentName, static pair => pair.Value)),
            Starter.RunFile(file),
        ];
        foreach (Starter start in starts)
        {
            DiscoveryOptions options = start.Options.Discovery!;
            Assert.Equal(["https://a:1", "https://b:2"], options.Endpoints.Select(static endpoint => endpoint.Text));
            Assert.Equal(("tok", "tok"), (options.Token, start.Options.Member.ClusterToken));
            Assert.Equal((3, 4, 20, 7), (options.DialTimeout.TotalSeconds, options.RequestTimeout.TotalSeconds, options.KeepAliveTime.TotalSeconds, options.KeepAliveTimeout.TotalSeconds));
            Assert.Equal((true, "c.pem", "k.pem", "ca.pem"), (options.SkipVerify, options.CertFile, options.KeyFile, options.TrustedCaFile));
            Assert.Equal(("root", "pass:word"), (options.User, options.Password));
            Assert.DoesNotContain("pass:word", start.Error, StringComparison.Ordinal);
            Assert.DoesNotContain("unrecognized", start.Error, StringComparison.Ordinal);
        }
    }

    [Fact]
    public void Without_the_flags_there_is_no_discovery_and_with_them_the_defaults_are_those_of_etcd()
    {
        Assert.Null(Starter.Run().Options.Discovery);
        EtcdOptions options = Starter.Run([.. Needed, "--initial-advertise-peer-urls=http://10.0.0.1:2380"]).Options;
        Assert.Equal("default=http://10.0.0.1:2380", options.InitialCluster.ToString());
        DiscoveryOptions discovery = options.Discovery!;
        Assert.Equal((2, 5, 2, 6), (discovery.DialTimeout.TotalSeconds, discovery.RequestTimeout.TotalSeconds, discovery.KeepAliveTime.TotalSeconds, discovery.KeepAliveTimeout.TotalSeconds));
        Assert.Equal(("", ""), (discovery.User, discovery.Password));
    }

    [Theory]
    [InlineData("127.0.0.1:1", "http://127.0.0.1:1")]
    [InlineData("127.0.0.1:1", "https://127.0.0.1:1", "--discovery-insecure-transport=false")]
    [InlineData("127.0.0.1:1", "https://127.0.0.1:1", "--discovery-insecure-skip-tls-verify")]
    [InlineData("127.0.0.1:1", "https://127.0.0.1:1", "--discovery-cacert=ca.pem")]
    [InlineData("http://b:1/,http://a:1,http://b:1/", "http://b:1,http://a:1", "--discovery-cacert=ca.pem")]
    [InlineData("https://[::1]:1", "https://[::1]:1")]
    [InlineData("unix:///run/etcd.sock", "unix:///run/etcd.sock")]
    [InlineData("unix:///run/etcd.sock", "unixs:///run/etcd.sock", "--discovery-cacert=ca.pem")]
    public void The_scheme_of_an_endpoint_decides_about_tls(string given, string read, params string[] more) => Assert.Equal(
        read, string.Join(',', Starter.Run(["--discovery-token=tok", $"--discovery-endpoints={given}", .. more]).Options.Discovery!.Endpoints));

    [Theory]
    [InlineData("root:pa:ss", "", "root", "pa:ss")]
    [InlineData("root", "pass", "root", "pass")]
    [InlineData("ro:ot", "pass", "ro:ot", "pass")]
    public void The_password_may_stand_behind_the_user(string user, string password, string readUser, string readPassword)
    {
        DiscoveryOptions options = Starter.Run([.. Needed, $"--discovery-user={user}", $"--discovery-password={password}"]).Options.Discovery!;
        Assert.Equal((readUser, readPassword), (options.User, options.Password));
    }

    [Theory]
    [InlineData("both --discovery-token and --discovery-endpoints must be set", "--discovery-token=tok")]
    [InlineData("both --discovery-token and --discovery-endpoints must be set", "--discovery-endpoints=127.0.0.1:1")]
    [InlineData("multiple discovery or bootstrap flags are set. Choose one of", "--discovery-token=tok", "--discovery-endpoints=127.0.0.1:1", "--initial-cluster=default=http://localhost:2380")]
    [InlineData("multiple discovery or bootstrap flags are set. Choose one of", "--discovery-token=tok", "--discovery-endpoints=127.0.0.1:1", "--discovery-srv=example.test")]
    [InlineData("--discovery-endpoints: URL address does not have the form", "--discovery-token=tok", "--discovery-endpoints=localhost")]
    [InlineData("--discovery-request-timeout must be >0", "--discovery-token=tok", "--discovery-endpoints=127.0.0.1:1", "--discovery-request-timeout=0")]
    [InlineData("--discovery-dial-timeout must be >=0 (set to -1s)", "--discovery-token=tok", "--discovery-endpoints=127.0.0.1:1", "--discovery-dial-timeout=-1s")]
    [InlineData("KeyFile and CertFile must both be present", "--discovery-token=tok", "--discovery-endpoints=127.0.0.1:1", "--discovery-cert=c.pem")]
    public void What_does_not_fit_together_is_refused(string message, params string[] args)
    {
        Starter start = Starter.Run(args);
        Assert.Equal(1, start.Result.ExitCode);
        Assert.Contains(message, start.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("discovery settings have no effect", "--discovery-user=root:pw")]
    [InlineData("without TLS because its URL says so", "--discovery-token=tok", "--discovery-endpoints=http://127.0.0.1:1", "--discovery-cacert=ca.pem")]
    [InlineData("--discovery-user has no password", "--discovery-token=tok", "--discovery-endpoints=127.0.0.1:1", "--discovery-user=root")]
    public void What_has_no_effect_is_warned_of(string message, params string[] args)
    {
        Starter start = Starter.Run(args);
        Assert.NotNull(start.Result.Options);
        Assert.Contains(message, start.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("tok", "/_etcd/registry/tok/members/ab")]
    [InlineData("/a//b/", "/_etcd/registry/a/b/members/ab")]
    [InlineData("./a/../b", "/_etcd/registry/b/members/ab")]
    [InlineData("../../../x", "/x/members/ab")]
    public void Keys_are_joined_as_paths(string token, string key) => Assert.Equal(key, new RegistryKeys(token, 0xab).Self);
}
