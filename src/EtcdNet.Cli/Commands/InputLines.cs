using System.Text;
using System.Text.RegularExpressions;
using EtcdNet.Configuration.Flags;
using EtcdNet.Protocol.Wire;

namespace EtcdNet.Cli.Commands;

/// <summary>Reads the lines of <c>txn</c> and <c>watch -i</c>, whose words are quoted as in etcdctl.</summary>
internal static class InputLines
{
    /// <summary>The pattern of a string in double quotes.</summary>
    public const string Quoted = @"""(?>[^""\\]+|\\.)*""";

    /// <summary>The white space between words. Other white space, such as U+00A0, is data.</summary>
    private static readonly char[] s_blanks = [' ', '\t', '\r', '\f', '\v'];

    /// <summary>Returns the trimmed lines of standard input as they arrive.</summary>
    /// <remarks>A last line without a line break is dropped, because it may be truncated.</remarks>
    public static IEnumerable<string> Read(CommandTerminal terminal)
    {
        Stream input = terminal.RawInput ?? new MemoryStream(Encoding.UTF8.GetBytes(terminal.Input.ReadToEnd()));
        var buffered = new BufferedStream(input);
        var line = new List<byte>();
        for (int next; (next = buffered.ReadByte()) >= 0;)
        {
            if (next != '\n')
            {
                line.Add((byte)next);
                continue;
            }
            if (line is [0xff, 0xfe, ..] or [0xfe, 0xff, ..])
                throw new IOException("standard input is UTF-16; convert it to UTF-8");
            yield return RawText.Of([.. line]).TrimStart('\uFEFF').Trim(s_blanks);
            line.Clear();
        }
    }

    /// <summary>Splits a line. Single quotes keep their text, and double quotes have Go's escapes.</summary>
    /// <exception cref="FormatException">A quote is not closed, or an escape is invalid.</exception>
    public static string[] Split(string line) => [.. Word.Matches(line).Select(static word => word.Value switch
    {
        "\"" or "'" => throw new FormatException("a quote is not closed"),
        ['"' or '\'', ..] => Unquote(word.Value),
        _ => word.Value,
    })];

    /// <summary>Removes the first and last character, and resolves the escapes if those are double quotes.</summary>
    /// <exception cref="FormatException">An escape is invalid.</exception>
    public static string Unquote(string word) =>
        word[0] == '"' ? Escape.Replace(word[1..^1], static escape => Resolve(escape.Value[1..])) : word[1..^1];

    /// <summary>Parses the words of a line as the arguments of a command, without the global flags.</summary>
    public static CommandCall Parse(CommandCall outer, Command command, string[] arguments)
    {
        Flag[] own = [.. command.Flags.ExceptBy(
            ClientCommand.EtcdctlFlags().Select(static flag => flag.Name), static flag => flag.Name)];
        var bare = new Command(command.Name, command.Words, command.Help, own, command.RunAsync);
        var values = new FlagValues(bare.FlagsByName);
        IReadOnlyList<string> words = CommandArguments.Read(bare, arguments, values, outer.Dialect)
            ?? throw new FormatException($"'etcdnet {command.Name} --help' describes this request");
        return outer with { Name = command.Name, Words = words, Flags = values, HasRawWords = true };
    }

    private static string Resolve(string escape) => escape switch
    {
        [var letter] when "abfnrtv\\\"".IndexOf(letter, StringComparison.Ordinal) is >= 0 and var index =>
            "\a\b\f\n\r\t\v\\\""[index].ToString(),
        ['x', _, _] => RawText.Of([Convert.ToByte(escape[1..], 16)]),
        [_, _, _] => RawText.Of([Convert.ToByte(escape, 8)]),
        ['u' or 'U', _, ..] when Rune.TryCreate(Convert.ToUInt32(escape[1..], 16), out Rune rune) => rune.ToString(),
        _ => throw new FormatException($"invalid escape \\{escape}"),
    };

    private static Regex Word => field ??= new(Quoted + @"|'[^']*'|['""]|[^ \t\r\f]+");

    private static Regex Escape => field ??= new(
        @"\\(x[0-9a-fA-F]{2}|[0-3][0-7]{2}|u[0-9a-fA-F]{4}|U[0-9a-fA-F]{8}|.)");
}
