using System.Text;
using System.Text.Json;
using EtcdNet.Cli.Terminal;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Runtime;
using EtcdNet.Testing;

namespace EtcdNet.Host.Tests.Terminal;

/// <summary>Tests escaping, tables and JSON output.</summary>
public sealed class TerminalOutputTests
{
    [Theory]
    [InlineData("café 日本 [red]\\", "café 日本 [red]\\")]
    [InlineData("a\nb\t\e[2J\0", @"a\nb\t\x1b[2J\x00")]
    [InlineData("\u009b\u202e\u2028\U000e0041", @"\u009b\u202e\u2028\U000e0041")]
    public void Unsafe_characters_become_visible(string text, string expected)
    {
        Assert.Equal(expected, TerminalText.Escape(text));
        Assert.Equal(expected, TerminalText.Escape(Encoding.UTF8.GetBytes(text)));
    }

    [Fact]
    public void Invalid_encodings_become_visible()
    {
        Assert.Equal(@"a\xff\xe2\x82", TerminalText.Escape(new byte[] { 0x61, 0xff, 0xe2, 0x82 }));
        Assert.Equal(@"\ud800a", TerminalText.Escape("\ud800a"));
    }

    [Fact]
    public void Escaped_random_bytes_are_safe_and_are_not_escaped_again()
    {
        var random = new Random(TestSeed.Next());
        for (int i = 0; i < 2000; i++)
        {
            byte[] bytes = new byte[random.Next(40)];
            random.NextBytes(bytes);
            string escaped = TerminalText.Escape(bytes);
            Assert.All(escaped.ToCharArray(), static character => Assert.False(char.IsControl(character)));
            Assert.Equal(escaped, TerminalText.Escape(escaped));
        }
    }

    [Fact]
    public void Quoting_uses_the_escapes_of_Go() => Assert.Equal(
        """
        "\"\\\a\b\t\n\v\f\r\x00\x7f é😀\u00a0\u202e\ue000\U000e0001\xe2\x82"
        """,
        TerminalText.Quote([.. "\"\\\a\b\t\n\v\f\r\0\u007f é😀\u00a0\u202e\ue000\U000e0001"u8, 0xe2, 0x82]));

    [Fact]
    public void A_piped_table_is_aligned_and_has_no_colour_or_wrapping()
    {
        using var text = new StringWriter();
        new TextTable("NAME", "SIZE", "NOTE").AlignRight(1)
            .Add("日本", "1", new Cell("a\nb", Tone.Error))
            .Add("longer", "12345")
            .Write(new TerminalStream(text, Width: 5));
        Assert.Equal("NAME     SIZE  NOTE\n日本        1  a\\nb\nlonger  12345\n", text.ToString());
    }

    [Fact]
    public void A_table_wraps_on_a_narrow_terminal_without_losing_text()
    {
        using var text = new StringWriter();
        new TextTable("KEY", "VALUE").Add("[red]", string.Join(' ', Enumerable.Repeat("xxxx", 30)))
            .Write(new TerminalStream(text, IsTerminal: true, Width: 40));
        Assert.All(text.ToString().Split('\n'), static line => Assert.InRange(line.Length, 0, 40));
        Assert.Equal(120, text.ToString().Count(static character => character == 'x'));
        Assert.Contains("[red]", text.ToString(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(true, @"a\x1b[2J")]
    [InlineData(false, "a\e[2J")]
    public void Data_lines_are_escaped_only_on_a_terminal(bool isTerminal, string expected)
    {
        using var text = new StringWriter();
        new TerminalStream(text, isTerminal).WriteDataLine("a\e[2J");
        Assert.Equal(expected + Environment.NewLine, text.ToString());
    }

    [Fact]
    public void Only_the_tone_adds_escape_sequences()
    {
        using var text = new StringWriter();
        new TerminalStream(text, IsTerminal: true, HasColor: true).WriteLine(new Cell("ok", Tone.Good), " \e[0m");
        Assert.Equal("\e[32mok\e[0m \\x1b[0m\n", text.ToString());
    }

    [Fact]
    public void Json_keeps_its_value_and_is_safe_for_a_terminal()
    {
        const string Name = "a\e\u009b\u202e\U000e0041";
        using var text = new StringWriter();
        JsonOutput.Write(text, new AuthenticateRequest { Name = Name });
        Assert.True(text.ToString()[..^1].All(static character => character is >= ' ' and <= '~'));
        using JsonDocument json = JsonDocument.Parse(text.ToString());
        Assert.Equal(Name, json.RootElement.GetProperty("name").GetString());
    }
}
