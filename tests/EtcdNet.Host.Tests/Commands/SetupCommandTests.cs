using System.Security.Cryptography.X509Certificates;
using EtcdNet.Cli.Commands;
using EtcdNet.Cli.Setup;
using EtcdNet.Configuration;
using EtcdNet.Testing.Processes;
using EtcdNet.Tls;

namespace EtcdNet.Host.Tests.Commands;

/// <summary>Tests <c>etcdnet init</c> and <c>etcdnet cert</c> without running members.</summary>
public sealed partial class SetupCommandTests : IDisposable
{
    private readonly TempDirectory _directory = new();

    private string Root => _directory.At("my #1 cluster");

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("a=127.0.0.1")]
    [InlineData("a=192.0.2.1,Etcd.Example.", "007=[2001:db8::2]", "no=192.0.2.3")]
    public async Task The_files_are_private_pass_the_check_and_are_not_overwritten(params string[] members)
    {
        Assert.Equal(0, (await RunAsync(["init", .. members, "--install-dir", Root, "--output", Root])).Code);
        Dictionary<string, string> files = ReadFiles();
        foreach (string name in members.Select(static member => member.Split('=')[0]))
        {
            (int code, string text) = await RunAsync("config", "check", "--config-file", $"{Root}/{name}/etcdnet.yml");
            // A warning about the test machine's file system does not concern the generated file.
            Assert.True(code == 0 || (code == 3 && text.Contains("all data is lost", StringComparison.Ordinal)), text);
            string list = new ClusterFolder(Root, DateTimeOffset.UtcNow).RequireConfiguration(name).InitialCluster;
            Assert.Contains(list, text, StringComparison.Ordinal);
        }
        foreach (string path in files.Keys)
        {
            if (!OperatingSystem.IsWindows())
                Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(path));
        }
        Assert.Single(files.Values, files[$"{Root}/ca/ca.key"]);
        Assert.Single(files.Values, files[$"{Root}/ca/peer-ca.key"]);
        foreach (string again in (string[])["init b=localhost", "cert member a=localhost", "cert client root"])
            Assert.Equal(1, (await RunAsync([.. again.Split(' '), "--output", Root])).Code);
        Assert.Equal(files, ReadFiles());
    }

    [Theory]
    [InlineData("a=x,b=y,c=z", "Separate the members with spaces")]
    [InlineData("a=https://x", "without scheme or port")]
    [InlineData("a=[::1]:2380", "without scheme or port")]
    [InlineData("a=10.1", "invalid host")]
    [InlineData("a=0.0.0.0", "other hosts reach")]
    [InlineData("a=*.example", "invalid host")]
    [InlineData("../a=x", "invalid name")]
    [InlineData("root=x", "reserved")]
    [InlineData("a=x A=y c=z", "repeated")]
    [InlineData("a=x b=y", "odd number")]
    [InlineData("a=x b=X c=z", "its own host")]
    [InlineData("a=x b=y c=z --arbiter d", "\"d\" is not one of a, b, c")]
    [InlineData("a=x b=y c=z --arbiter b,c", "fewer than half")]
    [InlineData("a=x b=y c=z --arbiter b --arbiter c", "give it once")]
    [InlineData("a=x --arbiter a", "fewer than half")]
    [InlineData("a=x --days=0", "between 1 and 3650")]
    public async Task An_invalid_command_line_writes_nothing(string words, string cause)
    {
        (int code, string text) = await RunAsync(["init", .. words.Split(' '), "--output", Root]);
        Assert.Contains(cause, text, StringComparison.Ordinal);
        Assert.Equal((2, false), (code, Path.Exists(Root)));
    }

    [Fact]
    public void Every_accepted_host_fits_a_url_and_a_certificate()
    {
        var random = new Random(1);
        string[] pieces = ["a", "B", "1", "10.0.0.", ".", "-", ":", "::", "[", "]", "\n", " ", "é", "#", "xn--", "0x"];
        int accepted = 0;
        for (int round = 0; round < 5000; round++)
        {
            try
            {
                var member = MemberAddress.Parse("a=" + string.Concat(random.GetItems(pieces, random.Next(5))));
                Assert.Equal(2379, new Uri($"https://{member.UrlHost}:2379").Port);
                Assert.NotEmpty(SelfSignedCertificate.AlternativeNames(member.Hosts).RawData);
                accepted++;
            }
            catch (ConfigurationException error)
            {
                Assert.StartsWith("invalid host", error.Message, StringComparison.Ordinal);
            }
        }
        Assert.InRange(accepted, 100, 2500);
    }

    [Fact]
    public async Task Renewal_covers_expired_certificates_but_not_revoked_ones_and_ends_with_the_ca()
    {
        await RunAsync("init", "a=localhost", "--output", Root);
        var later = new ClusterFolder(Root, DateTimeOffset.UtcNow.AddYears(9).AddMonths(6));
        Assert.NotNull(later.Renew("a", 365));
        using X509Certificate2 ca = CertificateAuthority.ReadPair($"{Root}/ca/ca");
        using X509Certificate2 renewed = CertificateAuthority.ReadPair($"{Root}/a/server");
        Assert.Equal(ca.NotAfter, renewed.NotAfter);
        Assert.True(renewed.MatchesHostname("localhost"));

        Assert.Equal(4, later.Revoke("a"));
        Assert.Null(later.Renew("a", 365));
        later.AddMember(new MemberAddress("a", ["localhost"]), 1);
        using X509Certificate2 replaced = CertificateAuthority.ReadPair($"{Root}/a/server");
        Assert.NotEqual(renewed.GetPublicKey(), replaced.GetPublicKey());
        Assert.NotNull(later.Renew("a", 365));
        Assert.Throws<IOException>(() => new ClusterFolder(Root, DateTimeOffset.UtcNow.AddYears(11)).Renew("root", 1));
        File.Copy($"{Root}/a/peer.crt", $"{Root}/clients/root/client.crt", overwrite: true);
        Assert.Throws<IOException>(() => later.Renew("root", 1));
    }

    private static async Task<(int Code, string Text)> RunAsync(params string[] arguments)
    {
        using var text = new StringWriter();
        var terminal = new CommandTerminal(new Dictionary<string, string>(), TextReader.Null, text, text);
        return (await CommandRunner.RunAsync(arguments, terminal), text.ToString());
    }

    private Dictionary<string, string> ReadFiles() =>
        Directory.GetFiles(Root, "*", SearchOption.AllDirectories).ToDictionary(static path => path, File.ReadAllText);
}
