using EtcdNet.Configuration.Options;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Host.Tests.Configuration;

/// <summary>The defaults of the container image, and the peer URL inference that compose.yaml uses.</summary>
public sealed class ImageDefaultsTests : IDisposable
{
    private const string AllInterfaces = "http://0.0.0.0:2379";
    private const string Localhost = "http://localhost:2379";
    private const string Custom = "http://127.0.0.1:1";

    private readonly TempDirectory _volume = new();
    private readonly Dictionary<string, string> _environment;

    public ImageDefaultsTests() => _environment = new()
    {
        ["ETCDNET_DEFAULT_DATA_DIR"] = _volume.Path,
        ["ETCDNET_DEFAULT_LISTEN_CLIENT_URLS"] = AllInterfaces,
        ["ETCDNET_DEFAULT_ADVERTISE_CLIENT_URLS"] = Localhost,
    };

    public void Dispose() => _volume.Dispose();

    [Fact]
    public void They_apply_to_flags_that_are_not_given()
    {
        Assert.Equal((_volume.Path, AllInterfaces, Localhost), Run());
        Assert.Equal((_volume.Path, Custom, Localhost), Run("--name=a", $"--listen-client-urls={Custom}"));
    }

    [Fact]
    public void Flags_and_variables_override_them()
    {
        string[] flags = ["--data-dir=other", $"--listen-client-urls={Custom}", $"--advertise-client-urls={Custom}"];
        Assert.Equal(("other", Custom, Custom), Run(flags));
        _environment["ETCD_DATA_DIR"] = "other";
        _environment["ETCD_ADVERTISE_CLIENT_URLS"] = Custom;
        Assert.Equal(("other", AllInterfaces, Custom), Run());
    }

    [Fact]
    public void An_empty_variable_or_a_configuration_file_selects_the_built_in_defaults()
    {
        Assert.Equal(("a.etcdnet", Localhost, Localhost), Settings(Starter.RunFile("name: a", _environment).Options));
        _environment["ETCD_DATA_DIR"] = _environment["ETCD_LISTEN_CLIENT_URLS"] = "";
        Assert.Equal(("a.etcdnet", Localhost, Localhost), Run("--name=a"));
    }

    [Fact]
    public void The_directory_that_etcd_left_in_the_volume_is_used_unless_the_volume_holds_a_member()
    {
        Directory.CreateDirectory(_volume.At("a.etcd/member"));
        Assert.Equal(_volume.At("a.etcd"), Run("--name=a").DataDir);
        Directory.CreateDirectory(_volume.At("member"));
        Assert.Equal(_volume.Path, Run("--name=a").DataDir);
    }

    [Fact]
    public void An_invalid_default_is_reported_with_its_variable()
    {
        _environment["ETCDNET_DEFAULT_LISTEN_CLIENT_URLS"] = "nonsense";
        Starter run = Starter.RunWith(_environment);
        Assert.Equal(1, run.Result.ExitCode);
        Assert.Contains("for ETCDNET_DEFAULT_LISTEN_CLIENT_URLS", run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("http://localhost:2380")]
    [InlineData("http://127.0.0.1:2", "--etcdnet-infer-peer-urls")]
    [InlineData(Custom, "--etcdnet-infer-peer-urls", $"--initial-advertise-peer-urls={Custom}")]
    public void Peer_urls_are_inferred_only_on_request(string expected, params string[] flags)
    {
        const string Cluster = "--initial-cluster=a=http://127.0.0.1:3,b=http://127.0.0.1:2";
        Starter run = Starter.Run(["--name=b", Cluster, .. flags]);
        Assert.Equal(expected, run.Options.InitialAdvertisePeerUrls.Single().Text);
    }

    private static (string DataDir, string Listen, string Advertise) Settings(EtcdOptions options) =>
        (options.DataDir, options.ListenClientUrls.Single().Text, options.AdvertiseClientUrls.Single().Text);

    private (string DataDir, string Listen, string Advertise) Run(params string[] flags) =>
        Settings(Starter.RunWith(_environment, flags).Options);
}
