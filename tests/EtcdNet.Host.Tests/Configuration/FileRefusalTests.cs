using System.Text;
using EtcdNet.Runtime;

namespace EtcdNet.Host.Tests.Configuration;

/// <summary>Checks that an error names the line, the key as written, the parsed value and the fix.</summary>
public sealed class FileRefusalTests
{
    [Theory]
    [InlineData("Quota-Backend-Bytes: 4GB", "line 1: Quota-Backend-Bytes: invalid value \"4GB\": parse error; write a whole number with digits only")]
    [InlineData("name: x\nheartbeat-interval: 100.5", "line 2: heartbeat-interval: invalid value \"100.5\": parse error; write a whole number with digits only")]
    [InlineData("snapshot-count: 50.000",
        "line 1: snapshot-count: invalid value \"50.000\": parse error; write a whole number with digits only")]
    [InlineData("pre-vote: maybe", "line 1: pre-vote: invalid value \"maybe\": parse error; write true or false")]
    [InlineData("corrupt-check-time: 5 minutes", "line 1: corrupt-check-time: invalid value \"5 minutes\": parse error; write a number with a unit, like 100ms, 30s or 24h")]
    [InlineData("initial-cluster-state: fresh", "line 1: initial-cluster-state: invalid value \"fresh\": invalid value; it must be one of new, existing")]
    [InlineData("log-rotation-config-json: {maxsize: 1}", "line 1: log-rotation-config-json: a text value is expected; write one string, in quotes if it has brackets")]
    [InlineData("client-transport-security: off", "line 1: client-transport-security: expected keys with values under it, indented")]
    [InlineData("ETCD_NAME=x\nETCD_DATA_DIR=y", "line 1: expected keys with values; write 'key: value'")]
    [InlineData("name: {{ name }}", "line 1: a key must be text, not a list or { }")]
    [InlineData("name: x\n<<: y", "line 2: << takes keys with values, or a list of mappings")]
    [InlineData("name: *x", "line 1: the alias has no anchor before it; a text that begins with * needs quotes")]
    public void A_wrong_value(string text, string message) => Assert.Equal(message, ReadFile.Refusal(text));

    [Theory]
    [InlineData("name: x\nclient-transport-security:\n\tcert-file: y")]
    [InlineData("name: x\n\t\nwal-dir: y")]
    [InlineData("name: x\n\n# data\ndata-dir:y\n\n# log\nwal-dir: z")]
    [InlineData("name:\u00A0'x'\n\n# data\ndata-dir: y")]
    [InlineData("name: x\ndata-dir=y\n")]
    [InlineData("name: x\nhost-whitelist: *\n")]
    [InlineData("name: 'x\ndata-dir: 'y'\n")]
    [InlineData("name: x data-dir: y\n")]
    [InlineData("```yaml\nname: x\n```\n")]
    [InlineData("// mine\nname: x\n")]
    [InlineData("// mine\n{\n  \"name\": \"x\"\n}\n")]
    [InlineData("initial-cluster: >\n  a=http://a\ndata-dir:y\nname: x\n")]
    [InlineData("name: x\n\u001A")]
    [InlineData("log-outputs: [stderr\nname: x\n")]
    [InlineData("name: x\n  data-dir: y\n")]
    public void No_YAML(string text) => Assert.Matches(@"^line \d: not valid YAML: \w", ReadFile.Refusal(text));

    [Fact]
    public void Two_bytes_a_letter_and_no_mark() =>
        Assert.Equal($"line 1: {TextFile.NotText}", ReadFile.Refusal(Encoding.Unicode.GetBytes("name: x\n")));

    [Fact]
    public void Depth_has_a_bound() =>
        Assert.Equal("line 1: too deep", ReadFile.Refusal($"name: {new string('[', 5000)}"));
}
