using System.Text;
using EtcdNet.Api.Gateway;
using EtcdNet.Cli.Commands;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Wire;
using EtcdNet.Runtime;
using EtcdNet.Testing;

namespace EtcdNet.Host.Tests.Commands;

/// <summary>Tests the parser of <c>etcdnet txn</c>.</summary>
public sealed class TxnInputTests
{
    [Fact]
    public void Any_bytes_survive_quoting_and_truncated_input_is_rejected()
    {
        var random = new Random(TestSeed.Next());
        byte[][] pieces = [.. "\"|\\|'|`| |\n|\r|)|-|é|😀|\uFEFF|\u00A0|x41".Split('|').Select(Encoding.UTF8.GetBytes)];
        for (int round = 0; round < 500; round++)
        {
            (byte[] key, byte[] value) = (Bytes(), Bytes());
            Assert.Equal(key, RawText.BytesOf(RawText.Of(key)).ToByteArray());
            (string k, string v) = (TerminalText.Quote(key), TerminalText.Quote(value));
            string text = $"value({k}) != {v}\n\nput -- {k} {v}\n\ndel -- {k}\n\n";
            byte[] input = Encoding.UTF8.GetBytes(round % 2 == 0 ? text : "\uFEFF" + text.ReplaceLineEndings("\r\n"));
            TxnRequest txn = Read(input);
            Assert.All([txn.Compare[0].Key, txn.Success[0].RequestPut.Key, txn.Failure[0].RequestDeleteRange.Key],
                each => Assert.Equal(key, each.ToByteArray()));
            Assert.All([txn.Compare[0].Value, txn.Success[0].RequestPut.Value],
                each => Assert.Equal(value, each.ToByteArray()));
            Assert.Throws<ConfigurationException>(() => Read(input[..random.Next(input.Length)]));
        }

        byte[] Bytes() => [.. Enumerable.Range(0, random.Next(8))
            .SelectMany(_ => random.Next(2) == 0 ? [(byte)random.Next(256)] : pieces[random.Next(pieces.Length)])];
    }

    [Theory]
    [InlineData("put a b", "line 1: expected a comparison")]
    [InlineData("mod(\"a\") >= \"1\"", "line 1: expected a comparison")]
    [InlineData("mod(\"a\") = \"1\" and mod(\"b\") = \"1\"", "line 1: expected a comparison")]
    [InlineData("mod(\"a\") = \"\"", "line 1: \"\" is not an integer")]
    [InlineData("\nput a two words", "line 2: put needs KEY [VALUE]")]
    [InlineData("\nput a", "line 2: put needs a value")]
    [InlineData("\nput a \"open", "line 2: a quote is not closed")]
    [InlineData("\n\nput a \"C:\\data\"", "line 3: invalid escape \\d")]
    [InlineData("\nput a \"open\\\"", "line 2: a quote is not closed")]
    [InlineData("\nput a 'open", "line 2: a quote is not closed")]
    [InlineData("\nput a \"\\x4\"", "line 2: invalid escape \\x")]
    [InlineData("\nput a \"\\400\"", "line 2: invalid escape \\4")]
    [InlineData("\nput a \"\\018\"", "line 2: invalid escape \\0")]
    [InlineData("\nput a \"\\ud800\"", "line 2: invalid escape \\ud800")]
    [InlineData("\nget a --endpoints b", "line 2: unknown flag")]
    public void An_error_names_its_line(string text, string message) => Assert.StartsWith(
        message, Assert.Throws<ConfigurationException>(() => Read(Encoding.UTF8.GetBytes(text + "\n\n\n\n"))).Message,
        StringComparison.Ordinal);

    [Theory]
    [InlineData("a\"b \t c\"", "a\"b", "c\"")]
    [InlineData(@"""a\""""b'c' 'd\' """"", "a\"", "b'c'", @"d\", "")]
    [InlineData(@"""\x414\1010\u00e9f\U0001F600\\n\n""", "A4A0éf😀\\n\n")]
    public void A_line_is_split_into_words(string line, params string[] words) =>
        Assert.Equal(words, InputLines.Split(line));

    [Fact]
    public void A_line_may_be_longer_than_a_read()
    {
        string value = string.Concat(Enumerable.Repeat("é€", 20_000));
        TxnRequest txn = Read(Encoding.UTF8.GetBytes($"\nput a {value}\nput b {value}\n\n\n"));
        Assert.Equal([value, value], txn.Success.Select(static each => each.RequestPut.Value.ToStringUtf8()));
    }

    private static TxnRequest Read(byte[] input)
    {
        using var stream = new MemoryStream(input);
        var terminal =
            new CommandTerminal(new Dictionary<string, string>(), TextReader.Null, TextWriter.Null, TextWriter.Null);
        var flags = new FlagValues(TxnCommand.Definition.FlagsByName);
        return TxnCommand.Read(new CommandCall([], flags, terminal with { RawInput = stream }));
    }
}
