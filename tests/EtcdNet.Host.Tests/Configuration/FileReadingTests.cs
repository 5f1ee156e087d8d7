using System.Text;
using EtcdNet.Configuration.Flags;
using EtcdNet.Runtime;

namespace EtcdNet.Host.Tests.Configuration;

/// <summary>
/// Checks that equivalent YAML forms are read as in etcd 3.5.30. EtcdNet also accepts unambiguous forms that etcd
/// rejects.
/// </summary>
public sealed class FileReadingTests
{
    [Theory]
    [InlineData("name: a\nname: b", "b")]
    [InlineData("Name: b\nname: a", "a")]
    [InlineData("name: a\nName: b", "a")]
    [InlineData("NAME: a\nName: b", "b")]
    [InlineData("name: x\nname:", "default")]
    [InlineData("name:\nNAME: x", "x")]
    public void Of_a_key_given_twice_one_counts(string text, string name) => Assert.Equal(name, ReadFile.Of(text).Values.Text("name"));

    [Theory]
    [InlineData("common: &c {name: m, wal-dir: w}\n<<: *c", "m w")]
    [InlineData("common: &c {name: m, wal-dir: w}\n<<: *c\nname: n", "n w")]
    [InlineData("name: n\ncommon: &c {name: m, wal-dir: w}\n<<: *c", "m w")]
    [InlineData("a: &a {name: m}\nb: &b {name: k, wal-dir: w}\n<<: [*a, *b]", "m w")]
    [InlineData("a: &a {name: m, wal-dir: v}\nb: &b {wal-dir: w}\n<<: *a\n<<: *b", "m w")]
    [InlineData("a: &a w\nname: n\nwal-dir: *a", "n w")]
    public void Anchors_and_merge_keys_stand_for_what_they_name(string text, string expected)
    {
        ReadFile file = ReadFile.Of(text);
        Assert.Equal(expected, $"{file.Values.Text("name")} {file.Values.Text("wal-dir")}");
    }

    [Fact]
    public void Only_what_somebody_wrote_and_lost_is_warned_of()
    {
        Assert.DoesNotContain("repeated key", ReadFile.Of("common: &c {name: m}\n<<: *c\nname: n").Log, StringComparison.Ordinal);
        Assert.Contains("\"key\":\"name\",\"line\":1,\"line-in-force\":2", ReadFile.Of("name: n\ncommon: &c {name: m}\n<<: *c").Log, StringComparison.Ordinal);
        Assert.Contains("\"key\":\"Name\",\"line\":2,\"line-in-force\":1", ReadFile.Of("name: n\nName: m").Log, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("1e9", 1_000_000_000)]
    [InlineData("8.589934592e+09", 8_589_934_592)]
    [InlineData("1.0", 1)]
    [InlineData("1_000_000", 1_000_000)]
    [InlineData("0x10000", 65_536)]
    [InlineData("010000", 4_096)]
    [InlineData("08", 8)]
    [InlineData("'1000'", 1_000)]
    [InlineData("!!int '5'", 5)]
    [InlineData("''", 0)]
    [InlineData("~", 0)]
    public void Numbers_have_many_forms(string text, long value) =>
        Assert.Equal(value, ReadFile.Of($"quota-backend-bytes: {text}").Values.Integer("quota-backend-bytes"));

    [Theory]
    [InlineData("60000000000")]
    [InlineData("6e+10")]
    [InlineData("60s")]
    [InlineData("'1m'")]
    public void Durations_are_nanoseconds_or_have_a_unit(string text)
    {
        ReadFile file = ReadFile.Of($"corrupt-check-time: {text}");
        Assert.Equal(TimeSpan.FromMinutes(1), file.Values.Duration("corrupt-check-time"));
        Assert.Empty(file.Log);
    }

    [Fact]
    public void A_few_nanoseconds_are_taken_as_etcd_does_and_warned_of() =>
        Assert.Contains(
            "\"msg\":\"duration without a unit in the configuration file is read as nanoseconds\",\"key\":\"Grpc-Keepalive-Min-Time\",\"line\":1,\"value\":\"5ns\",\"instead\":\"5s\"",
            ReadFile.Of("Grpc-Keepalive-Min-Time: 5").Log, StringComparison.Ordinal);

    [Theory]
    [InlineData("yes", true)]
    [InlineData("On", true)]
    [InlineData("y", true)]
    [InlineData("TRUE", true)]
    [InlineData("off", false)]
    [InlineData("N", false)]
    [InlineData("'false'", false)]
    [InlineData("", true)]
    public void Booleans_have_many_words(string text, bool value) => Assert.Equal(value, ReadFile.Of($"pre-vote: {text}").Values.Bool("pre-vote"));

    [Theory]
    [InlineData("log-outputs: []\ncipher-suites: []\ncors: ''\nmetrics: ''\nelection-timeout: ''\nlisten-metrics-urls: ''\nself-signed-cert-validity: 0")]
    [InlineData("log-outputs:\nclient-transport-security:\npeer-transport-security: {}\nsocket-options: ''")]
    public void Without_a_value_the_default_holds(string text)
    {
        FlagValues values = ReadFile.Of(text).Values;
        Assert.All(values.Given, name => Assert.Equal(FlagTable.ByName[name].Default, values.Text(name)));
        Assert.NotNull(Starter.RunFile(text).Result.Options);
    }

    [Fact]
    public void Lines_may_be_folded()
    {
        ReadFile file = ReadFile.Of("name: |\n  a\ninitial-cluster: >\n  a=http://127.0.0.1:1,\n  b=http://127.0.0.1:2\n");
        Assert.Equal("a", file.Values.Text("name"));
        Assert.Equal("a=http://127.0.0.1:1, b=http://127.0.0.1:2", file.Values.Text("initial-cluster"));
    }

    [Theory]
    [InlineData("")]
    [InlineData("# nothing\n")]
    [InlineData("---\n")]
    [InlineData("\n\n")]
    [InlineData("---\n---\nname: x\n")]
    public void An_empty_file_means_the_defaults(string text)
    {
        ReadFile file = ReadFile.Of(text);
        Assert.Empty(file.Values.Given);
        Assert.Contains("the configuration file is empty; everything has its default", file.Log, StringComparison.Ordinal);
    }

    [Fact]
    public void Only_the_first_document_counts()
    {
        ReadFile file = ReadFile.Of("---\nname: x\n---\nname: y\n");
        Assert.Equal("x", file.Values.Text("name"));
        Assert.Contains("\"msg\":\"only the first document of the configuration file is read\"", file.Log, StringComparison.Ordinal);
        Assert.Contains("\"line\":3", file.Log, StringComparison.Ordinal);
    }

    [Fact]
    public void Bytes_that_are_no_UTF8_do_no_harm_in_a_comment()
    {
        Assert.Equal("x", ReadFile.Of(Encoding.Latin1.GetBytes("# Größe\nname: x\n")).Values.Text("name"));
        Assert.Equal($"line 2: {TextFile.NotText}",
            ReadFile.Refusal(Encoding.Latin1.GetBytes("name: x\ndata-dir: Größe\n")));
    }

    [Theory]
    [InlineData("data_dir", "data-dir")]
    [InlineData("datadir", "data-dir")]
    [InlineData("ETCD_INITIAL_CLUSTER_TOKEN", "initial-cluster-token")]
    [InlineData("--name", "name")]
    [InlineData("peer-cert-file", "peer-transport-security.cert-file")]
    public void An_unknown_key_is_warned_of_with_the_nearest_one(string key, string nearest) =>
        Assert.Contains($"\"key\":\"{key}\",\"line\":1,\"did-you-mean\":\"{nearest}\"", ReadFile.Of($"{key}: x").Log, StringComparison.Ordinal);

    [Fact]
    public void Nothing_is_made_up_for_a_key_like_no_other() =>
        Assert.DoesNotContain("did-you-mean", ReadFile.Of("templates: [a]").Log, StringComparison.Ordinal);
}
