using System.Text;

namespace EtcdNet.Cli.Migration;

/// <summary>Reads the quoting that shells and systemd have in common. Nothing is expanded.</summary>
internal static class ShellWords
{
    /// <summary>Splits text at unquoted white space, and removes the quotes.</summary>
    public static List<string> Split(string text)
    {
        List<string> words = [];
        for (int at = 0; at < text.Length; at++)
        {
            if (!char.IsWhiteSpace(text[at]))
                words.Add(Read(text, ref at, char.IsWhiteSpace));
        }
        return words;
    }

    /// <summary>Returns the <c>NAME=VALUE</c> items of an environment file, and skips all other lines.</summary>
    public static List<string> ReadAssignments(string text)
    {
        List<string> assignments = [];
        for (int at = 0; at < text.Length; at++)
        {
            int end = text.IndexOf('\n', at) is >= 0 and var found ? found : text.Length;
            int equals = text.IndexOf('=', at, end - at);
            string name = equals < 0 ? "" : text[at..equals].Trim();
            if (name.StartsWith("export ", StringComparison.Ordinal))
                name = name["export ".Length..];
            if (name.Length == 0 || !name.All(static c => char.IsAsciiLetterOrDigit(c) || c == '_'))
            {
                at = end;
                continue;
            }
            for (at = equals + 1; at < end && char.IsWhiteSpace(text[at]);)
                at++;
            assignments.Add($"{name}={Read(text, ref at, static c => c == '\n')}");
        }
        return assignments;
    }

    /// <summary>Reads up to an unquoted terminator, without the unquoted white space that precedes it.</summary>
    private static string Read(string text, ref int at, Func<char, bool> isTerminator)
    {
        var word = new StringBuilder();
        (char quote, int length) = ('\0', 0);
        for (; at < text.Length && (quote != '\0' || !isTerminator(text[at])); at++)
        {
            char c = text[at];
            bool isEscape = c == '\\' && at + 1 < text.Length
                && (quote == '\0' || (quote == '"' && "\"\\$`\n".Contains(text[at + 1])));
            if (isEscape && text[++at] != '\n')
                word.Append(text[at]);
            else if (!isEscape && (quote == '\0' ? c is '"' or '\'' : c == quote))
                quote = quote == '\0' ? c : '\0';
            else if (!isEscape)
                word.Append(c);
            if (quote != '\0' || !char.IsWhiteSpace(c))
                length = word.Length;
        }
        return word.ToString(0, length);
    }
}
