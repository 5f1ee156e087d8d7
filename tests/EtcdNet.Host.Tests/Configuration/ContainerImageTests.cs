using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Configuration.Options;
using EtcdNet.Observability;
using EtcdNet.Storage;
using EtcdNet.Storage.Disk;
using EtcdNet.Testing.Processes;
using Serilog.Events;

namespace EtcdNet.Host.Tests.Configuration;

/// <summary>Containers that were written for etcd's or Bitnami's image, with a directory as their root.</summary>
public sealed class ContainerImageTests : IDisposable
{
    private const string Own = "var/lib/etcd";
    private const string Bitnami = "bitnami/etcd/data";

    private readonly TempDirectory _root = new();
    private readonly Dictionary<string, string> _environment = [];
    private readonly StringWriter _log = new();

    public void Dispose()
    {
        _root.Dispose();
        _log.Dispose();
    }

    [Theory]
    [InlineData("default", "", "", Own)]
    [InlineData("default", "bitnami", "", Bitnami)]
    [InlineData("default", "bitnami/etcd", "", Bitnami)]
    [InlineData("default", "bitnami/etcd", Own, Own)]
    [InlineData("default", "bitnami/other", "", Own)]
    [InlineData("drop-in", Bitnami, "", Bitnami)]
    [InlineData("drop-in", "default.etcd", "", "default.etcd")]
    [InlineData("drop-in", "bitnami/etcd", "default.etcd", "default.etcd")]
    [InlineData("drop-in", Own, Own, Own)]
    public void A_member_comes_before_a_volume_and_a_volume_before_the_default(
        string image, string volume, string member, string expected)
    {
        if (member.Length > 0)
            CreateMember(_root.At(member));
        Assert.Equal(_root.At(expected), Load(image, volume).DataDir);
        Assert.Equal(
            volume == "bitnami/etcd" && expected != Bitnami,
            _log.ToString().Contains("the data is stored elsewhere", StringComparison.Ordinal));
    }

    [Fact]
    public void The_drop_in_image_has_the_defaults_of_etcd_unless_a_variable_of_Bitnami_is_set()
    {
        EtcdOptions options = Load("drop-in");
        Assert.Equal(("default.etcd", "http://localhost:2379"), (options.DataDir, options.ListenClientUrls[0].Text));
        _environment["ALLOW_NONE_AUTHENTICATION"] = "yes";
        Assert.Equal("http://0.0.0.0:2379", Load("drop-in").ListenClientUrls[0].Text);
        _environment["ETCD_LISTEN_CLIENT_URLS"] = "http://127.0.0.1:1";
        Assert.Equal("http://127.0.0.1:1", Load("drop-in").ListenClientUrls[0].Text);
    }

    [Fact]
    public void An_empty_data_directory_does_not_hide_the_data_of_Bitnami()
    {
        _environment["ETCD_DATA_DIR"] = _root.At("other");
        Assert.Equal(_root.At("other"), Load("drop-in", "bitnami/etcd").DataDir);
        CreateMember(_root.At(Bitnami));
        Assert.Matches(Bitnami, Assert.Throws<ConfigurationException>(() => Load("drop-in", "bitnami/etcd")).Message);
    }

    [Theory]
    [InlineData("ETCD_CFG_AUTO_TLS", "in ETCD_AUTO_TLS$")]
    [InlineData("ETCD_CERT_FILE_FILE", "in ETCD_CERT_FILE$")]
    [InlineData("ETCD_CFG_CLIENT_CERT_AUTH", "in ETCD_CLIENT_CERT_AUTH$")]
    [InlineData("ETCD_TRUSTED_CA_FILE_FILE", "in ETCD_TRUSTED_CA_FILE$")]
    [InlineData("opt/bitnami/etcd/conf", "set ETCD_CONFIG_FILE=")]
    public void An_unsupported_setting_stops_a_member_with_or_without_data(string setting, string advice)
    {
        if (setting.Contains('/'))
            File.WriteAllText(Path.Combine(Directory.CreateDirectory(_root.At(setting)).FullName, "etcd.yaml"), "");
        else
            _environment[setting] = "true";
        Assert.Matches(advice, Assert.Throws<ConfigurationException>(() => Load("default")).Message);
        CreateMember(_root.At(Own));
        Assert.Matches(advice, Assert.Throws<ConfigurationException>(() => Load("default")).Message);
    }

    [Fact]
    public void A_request_to_start_from_a_snapshot_stops_only_a_member_without_data()
    {
        _environment["ETCD_START_FROM_SNAPSHOT"] = "true";
        Assert.Matches("snapshot restore", Assert.Throws<ConfigurationException>(() => Load("default")).Message);
        CreateMember(_root.At(Own));
        Assert.Equal(_root.At(Own), Load("default").DataDir);
    }

    [Fact]
    public void The_drop_in_image_does_not_open_an_existing_store()
    {
        CreateMember(_root.At(Bitnami));
        _environment["ALLOW_NONE_AUTHENTICATION"] = "no";
        Assert.Matches("no password", Assert.Throws<ConfigurationException>(() => Load("drop-in")).Message);
        File.WriteAllText(_environment["ETCD_CONFIG_FILE"] = _root.At("etcd.yaml"), "name: a");
        _environment["ETCD_CFG_CLIENT_CERT_AUTH"] = "true";
        Assert.Matches("configuration file$", Assert.Throws<ConfigurationException>(() => Load("drop-in")).Message);
    }

    [Fact]
    public void A_damaged_member_is_chosen_so_that_startup_reports_it()
    {
        CreateMember(_root.At(Own));
        File.WriteAllText(_root.At($"{Own}/member/wal/0000000000000000-0000000000000001.wal"), "entries");
        File.Delete(_root.At($"{Own}/member/format"));
        Assert.Equal(_root.At(Own), Load("drop-in").DataDir);
    }

    internal static void CreateMember(string path)
    {
        using DataDirectory directory = DataDirectory.Open(FileDisk.Create(), path);
        directory.CompleteInitialisation();
    }

    private EtcdOptions Load(string image, string volume = "")
    {
        _environment["ETCDNET_IMAGE"] = image;
        _environment["ETCDNET_DEFAULT_DATA_DIR"] = image == "default" ? _root.At(Own) : "";
        using var log = ServerLog.ToWriter(_log, LogEventLevel.Warning);
        return new ConfigurationLoader(new FlagValues(), _environment, log.Logger)
        {
            Image = new ContainerImage(_environment, _root.Path, [_root.Path, _root.At(volume)]),
        }.Load();
    }
}
