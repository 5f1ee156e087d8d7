using System.Globalization;
using System.Text;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;

namespace EtcdNet.Host.Tests.Configuration;

/// <summary>
/// Writes a configuration file with random key order, case, quoting, number formats, sections, encoding and line
/// breaks.
/// </summary>
internal sealed class Speller(Random random)
{
    private static readonly Encoding[] Encodings = [new UTF8Encoding(false), new UTF8Encoding(true), Encoding.Unicode, Encoding.BigEndianUnicode];

    /// <summary>What <see cref="Spell"/> wrote, for the report of a failure.</summary>
    public string Text { get; private set; } = "";

    public byte[] Spell(IReadOnlyDictionary<Flag, string> configuration)
    {
        KeyValuePair<Flag, string>[] settings = [.. configuration];
        random.Shuffle(settings);
        var root = new Section();
        foreach ((Flag flag, string value) in settings)
            root.Add(flag.YamlPath!.Split('.'), Value(flag, value));
        Text = Chance(4) ? Flow(root, "", "\t") : Block(root, "");
        Text = Text.Replace("\n", Any("\n", "\r\n", "\r"), StringComparison.Ordinal);
        Encoding encoding = Encodings[random.Next(Encodings.Length)];
        return [.. encoding.GetPreamble(), .. encoding.GetBytes(Text)];
    }

    private bool Chance(int oneIn) => random.Next(oneIn) == 0;

    private string Any(params string[] texts) => texts[random.Next(texts.Length)];

    private string Block(Section section, string indentation)
    {
        var text = new StringBuilder();
        foreach ((string key, object value) in section.Keys)
        {
            if (Chance(5))
                text.Append(Any("\n", "# größe: 'x\n", "  \n"));
            text.Append(indentation).Append(Quoted(Cased(key), plain: true)).Append(Chance(6) ? " :" : ":");
            if (value is Section inner && !Chance(4))
                text.Append('\n').Append(Block(inner, indentation + new string(' ', random.Next(1, 5))));
            else
                text.Append(Any(" ", "  ", "\t")).Append(value is Section other ? Flow(other, "", "  ") : value).Append(Any("", "  ", " # why")).Append('\n');
        }
        return text.ToString();
    }

    /// <summary>
    /// Writes a section in flow style with quoted keys, like JSON. Tabs may indent a line only if the entire file has
    /// this style.
    /// </summary>
    private string Flow(Section section, string indentation, string step)
    {
        string between = Chance(2) ? " " : $"\n{indentation}{step}";
        IEnumerable<string> keys = section.Keys.Select(pair => $"{between}\"{Cased(pair.Key)}\":{(Chance(2) ? "" : " ")}{(pair.Value is Section inner ? Flow(inner, indentation + step, step) : pair.Value)}");
        return $"{{{string.Join(',', keys)}{between}}}";
    }

    private string Cased(string key) => random.Next(5) switch
    {
        0 => key.ToUpperInvariant(),
        1 => char.ToUpperInvariant(key[0]) + key[1..],
        _ => key,
    };

    private string Value(Flag flag, string text) => flag.Kind switch
    {
        FlagKind.Bool => Quoted(text == "true" ? Any("true", "True", "TRUE", "yes", "on") : Any("false", "False", "FALSE", "no", "off"), plain: true),
        FlagKind.Int or FlagKind.UInt or FlagKind.UInt32 => Quoted(Number(long.Parse(text, CultureInfo.InvariantCulture)), plain: true),
        FlagKind.Duration => Quoted(Chance(2) ? text : Number(GoValue.Duration(text).Ticks * TimeSpan.NanosecondsPerTick), plain: true),
        FlagKind.List or FlagKind.Urls when Chance(2) => $"[{string.Join(", ", text.Split(',').Select(item => Quoted(item, plain: false)))}]",
        _ => Quoted(text, plain: false),
    };

    private string Number(long value) => random.Next(5) switch
    {
        0 => value.ToString("0.0", CultureInfo.InvariantCulture),
        1 => value.ToString("0.################e+00", CultureInfo.InvariantCulture),
        2 => $"0x{value:X}",
        3 => value.ToString("#_0", CultureInfo.InvariantCulture).TrimStart('_'),
        _ => value.ToString(CultureInfo.InvariantCulture),
    };

    private string Quoted(string text, bool plain) => random.Next(3) switch
    {
        0 when plain => text,
        1 => $"'{text.Replace("'", "''", StringComparison.Ordinal)}'",
        _ => $"\"{string.Concat(text.Select(letter => letter > '~' && Chance(2) ? $"\\u{(int)letter:x4}" : letter.ToString()))}\"",
    };

    private sealed class Section
    {
        /// <summary>Maps each key to a string or a nested section.</summary>
        public Dictionary<string, object> Keys { get; } = new(StringComparer.Ordinal);

        public void Add(ReadOnlySpan<string> path, string value)
        {
            if (path.Length == 1)
            {
                Keys.Add(path[0], value);
                return;
            }
            if (!Keys.TryGetValue(path[0], out object? inner))
                Keys.Add(path[0], inner = new Section());
            ((Section)inner).Add(path[1..], value);
        }
    }
}
