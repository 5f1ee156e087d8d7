using System.Text.RegularExpressions;

namespace EtcdNet.Configuration.Files;

/// <summary>
/// Explains YAML syntax errors. The parser often stops a line after the mistake and reports it in its own jargon, so
/// this class searches the nearby lines for common mistakes.
/// </summary>
internal static class YamlErrorExplainer
{
    private static (Regex Pattern, string Cause)[] Usual =>
    [
        (CodeFence, "three backticks, probably copied from a Markdown page; remove the line"),
        (SlashComment, "a comment that does not begin with #"),
        (TabIndentation, "a tab in the indentation; use spaces"),
        (ControlCharacter, "a control character; remove it"),
        (SpecialSpace, "a no-break space, as web pages and word processors write it; use a plain one"),
        (NoSpaceAfterColon, "no space after the colon; write 'key: value'"),
        (EqualsSign, "an equals sign; write 'key: value'"),
        (SpecialBeginning, "a value that begins with a character that YAML reserves; put it in quotes"),
        (OpenQuote, "a quote that is not closed; close it, or write it twice where it belongs to the text"),
        (ColonInValue, "a value with a colon and a space in it; put it in quotes"),
    ];

    /// <summary>Creates the exception for a syntax error.</summary>
    /// <param name="text">The contents of the file.</param>
    /// <param name="path">The path of the file.</param>
    /// <param name="begin">The line where the failed construct starts.</param>
    /// <param name="end">The line that the parser reached.</param>
    /// <param name="message">The parser's message.</param>
    public static ConfigurationException Explain(string text, string path, long begin, long end, string message)
    {
        string[] lines = LineBreak.Split(text);
        long first = LineBefore(lines, LineBefore(lines, begin));
        foreach ((Regex pattern, string cause) in Usual)
        {
            for (long line = first; line <= end && line <= lines.Length; line++)
            {
                if (pattern.IsMatch(lines[line - 1]))
                    return new ConfigurationException($"{path}: line {line}: not valid YAML: {cause}");
            }
        }
        return new ConfigurationException($"{path}: line {begin}: not valid YAML: {message.TrimEnd('.')}; write 'key: value', and all keys of a section in one column");
    }

    /// <summary>Returns the previous line that is neither blank nor a comment, or line 1.</summary>
    private static long LineBefore(string[] lines, long line)
    {
        do
            line--;
        while (line > 1 && NoContent.IsMatch(lines[line - 1]));
        return Math.Max(line, 1);
    }

    private static Regex LineBreak => field ??= new("\r\n|[\r\n\u0085\u2028\u2029]");

    private static Regex NoContent => field ??= new("^\\s*(#|$)");

    private static Regex CodeFence => field ??= new("^\\s*```");

    private static Regex SlashComment => field ??= new("^\\s*//");

    private static Regex TabIndentation => field ??= new("^ *\t");

    private static Regex ControlCharacter => field ??= new("[\0-\b\v\f\x0E-\x1F]");

    private static Regex SpecialSpace => field ??= new("^[^#]*[\u00A0\u2007\u202F]");

    private static Regex NoSpaceAfterColon => field ??= new("^\\s*[A-Za-z][\\w-]*:[^\\s/]");

    private static Regex EqualsSign => field ??= new("^\\s*[A-Za-z][\\w-]*\\s*=");

    private static Regex SpecialBeginning => field ??= new("^\\s*[^\\s:#]+:\\s+([%@`]|[*&](\\W|$))");

    private static Regex OpenQuote => field ??= new(":\\s+(?:'[^']*|\"[^\"]*)$");

    private static Regex ColonInValue => field ??= new("^\\s*[^\\s:#]+:\\s+[^\\s'\"\\[{].*:(\\s|$)");
}
