using System.Text;

namespace EtcdNet.Host.Tests.Configuration;

/// <summary>Checks that an error names the line, the key as written, the parsed value and the fix.</summary>
public sealed class YamlErrorExplainerTests
{
    [Theory]
    [InlineData("Quota-Backend-Bytes: 4GB", "line 1: Quota-Backend-Bytes: invalid value \"4GB\": parse error; write a whole number without a unit")]
    [InlineData("name: x\nheartbeat-interval: 100.5", "line 2: heartbeat-interval: invalid value \"100.5\": parse error; write a whole number without a unit")]
    [InlineData("pre-vote: maybe", "line 1: pre-vote: invalid value \"maybe\": parse error; write true or false")]
    [InlineData("corrupt-check-time: 5 minutes", "line 1: corrupt-check-time: invalid value \"5 minutes\": parse error; write a number with a unit, like 100ms, 30s or 24h")]
    [InlineData("initial-cluster-state: fresh", "line 1: initial-cluster-state: invalid value \"fresh\": invalid value; it must be one of new, existing")]
    [InlineData("log-rotation-config-json: {maxsize: 1}", "line 1: log-rotation-config-json: a text value is expected; write one string, in quotes if it has brackets")]
    [InlineData("client-transport-security: off", "line 1: client-transport-security: expected keys with values under it, indented")]
    [InlineData("ETCD_NAME=x\nETCD_DATA_DIR=y", "line 1: expected keys with values; write 'key: value'")]
    [InlineData("name: {{ name }}", "line 1: a key must be text; is this a template whose {{ }} were not filled in?")]
    [InlineData("name: x\n<<: y", "line 2: << takes keys with values, or a list of mappings")]
    [InlineData("name: *x", "line 1: the alias has no anchor before it; a text that begins with * needs quotes")]
    public void A_wrong_value(string text, string message) => Assert.Equal(message, ReadFile.Refusal(text));

    [Theory]
    [InlineData("name: x\nclient-transport-security:\n\tcert-file: y", 3, "a tab in the indentation; use spaces")]
    [InlineData("name: x\n\t\nwal-dir: y", 2, "a tab in the indentation; use spaces")]
    [InlineData("name: x\n\n# data\ndata-dir:y\n\n# log\nwal-dir: z", 4, "no space after the colon; write 'key: value'")]
    [InlineData("name:\u00A0'x'\n\n# data\ndata-dir: y", 1, "a no-break space, as web pages and word processors write it; use a plain one")]
    [InlineData("name: x\ndata-dir=y\n", 2, "an equals sign; write 'key: value'")]
    [InlineData("name: x\nhost-whitelist: *\n", 2, "a value that begins with a character that YAML reserves; put it in quotes")]
    [InlineData("name: 'x\ndata-dir: 'y'\n", 1, "a quote that is not closed; close it, or write it twice where it belongs to the text")]
    [InlineData("name: x data-dir: y\n", 1, "a value with a colon and a space in it; put it in quotes")]
    [InlineData("```yaml\nname: x\n```\n", 1, "three backticks, probably copied from a Markdown page; remove the line")]
    [InlineData("// mine\nname: x\n", 1, "a comment that does not begin with #")]
    [InlineData("// mine\n{\n  \"name\": \"x\"\n}\n", 1, "a comment that does not begin with #")]
    [InlineData("initial-cluster: >\n  a=http://a\ndata-dir:y\nname: x\n", 3, "no space after the colon; write 'key: value'")]
    [InlineData("name: x\n\u001A", 2, "a control character; remove it")]
    [InlineData("log-outputs: [stderr\nname: x\n", 2, "A bracket is not closed; write 'key: value', and all keys of a section in one column")]
    [InlineData("name: x\n  data-dir: y\n", 2, "While scanning a plain scalar value, found invalid mapping; write 'key: value', and all keys of a section in one column")]
    public void No_YAML(string text, int line, string cause) => Assert.Equal($"line {line}: not valid YAML: {cause}", ReadFile.Refusal(text));

    [Fact]
    public void Two_bytes_a_letter_and_no_mark() =>
        Assert.Equal("line 1: zero bytes, as in UTF-16 without a byte order mark; save the file as UTF-8", ReadFile.Refusal(Encoding.Unicode.GetBytes("name: x\n")));

    [Fact]
    public void Depth_has_a_bound() =>
        Assert.Equal("line 1: too deep", ReadFile.Refusal($"name: {new string('[', 5000)}"));
}
