using EtcdNet.Cli.Commands;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Host.Tests.Commands;

/// <summary>The settings that <c>snapshot restore</c> takes from the server's environment.</summary>
public sealed class RestoreDefaultsTests
{
    private const string Cluster = "a=http://127.0.0.1:1,b=http://127.0.0.1:2";
    private const string MemberB = $"b http://127.0.0.1:2 {Cluster} orders";
    private const string BuiltIn = "default http://localhost:2380 default=http://localhost:2380 etcd-cluster";

    private static readonly string[] s_flags =
        ["data-dir", "wal-dir", "name", "initial-advertise-peer-urls", "initial-cluster", "initial-cluster-token"];

    private readonly Dictionary<string, string> _member = new()
    {
        ["ETCD_DATA_DIR"] = "data",
        ["ETCD_WAL_DIR"] = "wal",
        ["ETCD_NAME"] = "b",
        ["ETCD_INITIAL_CLUSTER"] = Cluster,
        ["ETCD_INITIAL_CLUSTER_TOKEN"] = "orders",
    };

    [Theory]
    [InlineData($"data wal {MemberB}")]
    [InlineData($"./data/ wal {MemberB}", "--data-dir=./data/")]
    [InlineData($"data wal a http://127.0.0.1:1 {Cluster} new", "--name=a", "--initial-cluster-token=new")]
    [InlineData($"data wal {BuiltIn}", "--initial-cluster=default=http://localhost:2380")]
    [InlineData($"copy  {BuiltIn}", "--data-dir=copy", "--initial-cluster=default=http://localhost:2380")]
    public void Missing_flags_come_from_the_variables(string expected, params string[] flags) =>
        Assert.Equal(expected, Apply(_member, flags));

    [Fact]
    public void A_configuration_file_replaces_the_variables()
    {
        using var directory = new TempDirectory();
        string file = directory.At("etcd.yml");
        File.WriteAllText(file, $"data-dir: d\nname: b\ninitial-cluster: {Cluster}\ninitial-cluster-token: orders");
        Assert.Equal($"d  {MemberB}", Apply(new() { ["ETCD_CONFIG_FILE"] = file, ["ETCD_NAME"] = "a" }));
    }

    [Fact]
    public void A_single_member_keeps_its_name_and_a_copy_gets_the_defaults()
    {
        Dictionary<string, string> single = new() { ["ETCD_NAME"] = "a", ["ETCDNET_DEFAULT_DATA_DIR"] = "volume" };
        Assert.Equal(
            "volume  a http://localhost:2380 a=http://localhost:2380 etcd-cluster",
            Apply(single, "--data-dir=volume"));
        Assert.Equal($"copy  {BuiltIn}", Apply(single, "--data-dir=copy"));
        Assert.Equal($"  {BuiltIn}", Apply([]));
    }

    [Theory]
    [InlineData("ETCD_DATA_DIR")]
    [InlineData("ETCDNET_DEFAULT_DATA_DIR")]
    public void A_data_directory_alone_does_not_describe_the_server(string variable)
    {
        var error = Assert.Throws<ConfigurationException>(() => Apply(new() { [variable] = "data" }));
        Assert.Equal(2, error.ExitCode);
        Assert.Matches($"^--data-dir is required because {variable}", error.Message);
    }

    [Theory]
    [InlineData("data")]
    [InlineData("")]
    public void The_cluster_is_not_guessed(string serverDirectory)
    {
        _member["ETCD_DATA_DIR"] = serverDirectory;
        var error = Assert.Throws<ConfigurationException>(() => Apply(_member, "--data-dir=copy"));
        Assert.Matches("^--initial-cluster is required because ETCD_INITIAL_CLUSTER", error.Message);
        error = Assert.Throws<ConfigurationException>(() => Apply(new() { ["ETCD_DISCOVERY_SRV"] = "cluster.test" }));
        Assert.Matches("^--initial-cluster is required .*ETCD_DISCOVERY_SRV", error.Message);
    }

    private static string Apply(Dictionary<string, string> environment, params string[] arguments)
    {
        var flags = new FlagValues(RestoreCommand.Definition.FlagsByName);
        CommandArguments.Read(RestoreCommand.Definition, ["backup.db", .. arguments], flags);
        RestoreDefaults.Apply(flags, environment, Serilog.Core.Logger.None);
        return string.Join(' ', s_flags.Select(flags.Text));
    }
}
