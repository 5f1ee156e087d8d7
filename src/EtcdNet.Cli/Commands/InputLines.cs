using System.Buffers;
using System.Runtime.CompilerServices;
using System.Text;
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

    private static readonly ConditionalWeakTable<Command, Command> s_withoutGlobalFlags = [];

    /// <summary>Returns the trimmed lines of standard input as they arrive.</summary>
    /// <remarks>A last line without a line break is dropped, because it may be truncated.</remarks>
    public static IEnumerable<string> Read(CommandTerminal terminal)
    {
        Stream input = terminal.RawInput ?? new MemoryStream(Encoding.UTF8.GetBytes(terminal.Input.ReadToEnd()));
        var line = new ArrayBufferWriter<byte>();
        byte[] buffer = new byte[16 << 10];
        for (int count; (count = input.Read(buffer)) > 0;)
        {
            int start = 0;
            for (int end; (end = Array.IndexOf(buffer, (byte)'\n', start, count - start)) >= 0; start = end + 1)
            {
                line.Write(buffer.AsSpan(start..end));
                if (line.WrittenSpan is [0xff, 0xfe, ..] or [0xfe, 0xff, ..])
                    throw new IOException("standard input is UTF-16; convert it to UTF-8");
                yield return RawText.Of(line.WrittenSpan).TrimStart('\uFEFF').Trim(s_blanks);
                line.ResetWrittenCount();
            }
            line.Write(buffer.AsSpan(start..count));
        }
    }

    /// <summary>Splits a line. Single quotes keep their text, and double quotes have Go's escapes.</summary>
    /// <exception cref="FormatException">A quote is not closed, or an escape is invalid.</exception>
    public static string[] Split(string line)
    {
        const string Separators = " \t\r\f";
        var words = new List<string>();
        for (ReadOnlySpan<char> rest = line; (rest = rest.TrimStart(Separators)).Length > 0;)
        {
            bool isQuoted = rest[0] is '"' or '\'';
            int end = isQuoted ? EndOfQuoted(rest) : rest.IndexOfAny(Separators);
            string word = (end < 0 ? rest : rest[..end]).ToString();
            words.Add(isQuoted ? Unquote(word) : word);
            rest = rest[word.Length..];
        }
        return [.. words];
    }

    /// <summary>Removes the first and last character, and resolves the escapes if those are double quotes.</summary>
    /// <exception cref="FormatException">An escape is invalid.</exception>
    public static string Unquote(string word)
    {
        if (word[0] != '"')
            return word[1..^1];
        ReadOnlySpan<char> rest = word.AsSpan(1..^1);
        var text = new StringBuilder(rest.Length);
        while (rest.IndexOf('\\') is >= 0 and var at && at + 1 < rest.Length)
        {
            ReadOnlySpan<char> escape = rest.Slice(at + 1, EscapeLength(rest[(at + 1)..]));
            text.Append(rest[..at]).Append(escape is "\"" or "\\" ? escape : Resolve(escape.ToString()));
            rest = rest[(at + 1 + escape.Length)..];
        }
        return text.Append(rest).ToString();
    }

    /// <summary>Parses the words of a line as the arguments of a command, without the global flags.</summary>
    public static CommandCall Parse(CommandCall outer, Command command, string[] arguments)
    {
        Command bare = s_withoutGlobalFlags.GetOrAdd(command, WithoutGlobalFlags);
        var values = new FlagValues(bare.FlagsByName);
        IReadOnlyList<string> words = CommandArguments.Read(bare, arguments, values, outer.Dialect)
            ?? throw new FormatException($"'etcdnet {command.Name} --help' describes this request");
        return outer with { Name = command.Name, Words = words, Flags = values, HasRawWords = true };
    }

    private static Command WithoutGlobalFlags(Command command)
    {
        Flag[] own = [.. command.Flags.ExceptBy(
            ClientCommand.EtcdctlFlags().Select(static flag => flag.Name), static flag => flag.Name)];
        return new Command(command.Name, command.Words, command.Help, own, command.RunAsync);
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

    private static int EndOfQuoted(ReadOnlySpan<char> text)
    {
        for (int at = 1; at < text.Length; at++)
        {
            if (text[at] == text[0])
                return at + 1;
            if (text[at] == '\\' && text[0] == '"')
                at++;
        }
        throw new FormatException("a quote is not closed");
    }

    // An escape with too few digits counts as its first character, which is invalid.
    private static int EscapeLength(ReadOnlySpan<char> text)
    {
        int digits = text[0] switch { 'x' or (>= '0' and <= '3') => 2, 'u' => 4, 'U' => 8, _ => 0 };
        string allowed = char.IsAsciiDigit(text[0]) ? "01234567" : "0123456789abcdefABCDEF";
        return digits > 0 && text.Length > digits && !text.Slice(1, digits).ContainsAnyExcept(allowed) ? 1 + digits : 1;
    }
}
