using System.Text;

namespace EtcdNet.Conformance.EtcdCtl;

/// <summary>
/// One line of a session file: an etcdctl command, with single quotes to group words. The prefix <c>!</c> marks a
/// command that must fail, and <c>[3.5]</c> marks one that older versions lack. The suffix <c>-&gt; NAME</c> stores the
/// first new hexadecimal ID of the output as <c>$NAME</c>. <c>@ POST PATH JSON</c> sends a gateway request instead.
/// Following lines that start with <c>|</c> are the standard input, and those that start with <c>=</c> are the expected
/// output. <c>$ENDPOINT</c>, <c>$PEER</c> and <c>$MEMBER</c> expand to the server's values. <c>$ SCRIPT</c> runs in
/// a <see cref="ToolShell"/>.
/// </summary>
internal sealed record SessionLine(int Number, IReadOnlyList<string> Words, bool Fails, bool OnlyNewer, string? Kept)
{
    private readonly List<string> _input = [];
    private readonly List<string> _expected = [];

    /// <summary>The standard input, or null if there is none.</summary>
    public string? Input => _input.Count == 0 ? null : string.Concat(_input.Select(l => l + "\n"));

    /// <summary>
    /// The expected output as normalized by <see cref="SessionSide"/>, or null to compare only the two servers.
    /// </summary>
    public string? Expected => _expected.Count == 0 ? null : string.Concat(_expected.Select(l => l + "\n"));

    /// <summary>The command and its arguments, without any leading user flag.</summary>
    public IReadOnlyList<string> Command
    {
        get
        {
            var start = 0;
            while (Words[start] is "--user" or "--password")
                start += 2;
            return [.. Words.Skip(start)];
        }
    }

    /// <summary>Whether this is a request to the gateway.</summary>
    public bool IsHttp => Words[0] == "@";

    public static List<SessionLine> ReadAll(string file)
    {
        var session = new List<SessionLine>();
        var lines = File.ReadAllLines(file);
        for (var i = 0; i < lines.Length; i++)
        {
            if (lines[i].StartsWith('|'))
                session[^1]._input.Add(Rest(lines[i]));
            else if (lines[i].StartsWith('='))
                session[^1]._expected.Add(Rest(lines[i]));
            else if (lines[i].Length > 0 && !lines[i].StartsWith('#'))
                session.Add(Parse(i + 1, lines[i]));
        }

        return session;
    }

    public override string ToString() => $"line {Number}: {string.Join(' ', Words)}";

    private static string Rest(string line) => line.Length > 1 ? line[2..] : "";

    private static SessionLine Parse(int number, string line)
    {
        // A script is one word.
        if (line.Split("$ ", 2) is ["" or "! ", var rest])
        {
            string[] script = rest.Split(" -> ");
            return new SessionLine(number, ["$", script[0]], line[0] == '!', false, script.ElementAtOrDefault(1));
        }

        var words = Split(line);
        var onlyNewer = words.Remove("[3.5]");
        var fails = words.Remove("!");
        string? kept = null;
        if (words.Count > 2 && words[^2] == "->")
        {
            kept = words[^1];
            words.RemoveRange(words.Count - 2, 2);
        }

        return new SessionLine(number, words, fails, onlyNewer, kept);
    }

    private static List<string> Split(string line)
    {
        var words = new List<string>();
        var word = new StringBuilder();
        bool quoted = false, begun = false;
        foreach (var letter in line + " ")
        {
            if (letter == '\'')
            {
                quoted = !quoted;
                begun = true;
            }
            else if (letter != ' ' || quoted)
            {
                word.Append(letter);
                begun = true;
            }
            else if (begun)
            {
                words.Add(word.ToString());
                word.Clear();
                begun = false;
            }
        }

        return words;
    }
}
