using EtcdNet.Configuration.Options;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Host.Tests.Configuration;

/// <summary>Checks that EtcdNet accepts and rejects the same configuration files as etcd 3.5.30.</summary>
public sealed class BroughtFileTests
{
    [Fact]
    public void The_letter_case_of_a_key_does_not_matter() =>
        Assert.Equal("./elsewhere", Start("key-case.yml").Options.DataDir);

    [Theory]
    [InlineData("Data-Dir", "name", "n1.etcdnet", true)]
    [InlineData("data-dir", "Name", "n1.etcdnet", false)]
    [InlineData("data-dir", "name", "n1.etcdnet", false)]
    [InlineData("Data-Dir", "name", "other.etcdnet", false)]
    public void A_member_is_not_founded_anew_because_earlier_releases_ignored_a_key(string directoryKey, string nameKey, string stored, bool isRefused)
    {
        using var directory = new TempDirectory();
        string marker = Path.Combine(directory.At(stored), "member", "format");
        Directory.CreateDirectory(Path.GetDirectoryName(marker)!);
        File.WriteAllText(marker, "no longer readable");
        string file = directory.At("etcd.yml");
        File.WriteAllText(file, $"{nameKey}: {directory.At("n1")}\n{directoryKey}: {directory.At("elsewhere")}\n");
        Starter run = Starter.Run("--config-file", file);
        Assert.Equal(isRefused ? 1 : 0, run.Result.ExitCode);
        Assert.Equal(isRefused, run.Error.Contains($"the data of this member is in {directory.At(stored)}", StringComparison.Ordinal));
    }

    [Fact]
    public void A_key_may_be_given_twice()
    {
        Starter run = Start("key-twice.yml");
        Assert.Equal("http://127.0.0.1:2380", Assert.Single(run.Options.ListenPeerUrls).ToString());
        Assert.Contains("\"msg\":\"repeated key in the configuration file is ignored\",\"key\":\"listen-peer-urls\",\"line\":4,\"line-in-force\":7", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public void A_number_may_be_printed_as_a_float() =>
        Assert.Equal(4_294_967_296, Start("number-as-float.yml").Options.Member.QuotaBytes);

    [Fact]
    public void A_tab_is_refused_where_it_stands() =>
        Assert.Matches(@"tab-in-line-8.yml: line \d: not valid YAML: .* tab .* line 8\b", Refusal("tab-in-line-8.yml"));

    [Fact]
    public void A_duration_without_a_unit_is_warned_of_with_what_was_read_and_what_to_write() =>
        Assert.Contains(
            "\"msg\":\"duration without a unit in the configuration file is read as nanoseconds\",\"key\":\"watch-progress-notify-interval\",\"line\":7,\"value\":\"60ns\",\"instead\":\"60s\"",
            Start("duration-without-unit.yml").Error, StringComparison.Ordinal);

    [Fact]
    public void Sections_for_TLS_do_not_matter_to_listeners_without()
    {
        EtcdOptions options = Start("tls-section-unused.yml").Options;
        Assert.True(options is { ClientTls.IsEmpty: true, PeerTls.IsEmpty: true, CipherSuites: [] });
    }

    private static Starter Start(string file) => Starter.Run("--config-file", ReadFile.PathOf(file));

    private static string Refusal(string file)
    {
        Starter run = Start(file);
        Assert.Equal(1, run.Result.ExitCode);
        return run.Error;
    }
}
