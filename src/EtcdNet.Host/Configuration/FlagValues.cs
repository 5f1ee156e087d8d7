namespace EtcdNet.Host.Configuration;

/// <summary>Texts of the flags that were given, from whatever source, already checked by kind; defaults for the rest.</summary>
/// <param name="table">The flags there are, by name.</param>
public sealed class FlagValues(IReadOnlyDictionary<string, Flag> table)
{
    private readonly Dictionary<string, (string Text, ValueOrigin Origin)> given = new(StringComparer.Ordinal);

    /// <summary>Values of the daemon's flags.</summary>
    public FlagValues()
        : this(FlagTable.ByName)
    {
    }

    /// <summary>Names of the flags that were given.</summary>
    public IReadOnlyCollection<string> Given => given.Keys;

    /// <summary>True when the flag was given.</summary>
    public bool IsGiven(string name) => given.ContainsKey(name);

    /// <summary>The flag of this name, or null.</summary>
    public Flag? Find(string name) => table.GetValueOrDefault(name);

    /// <summary>Notes a value that <see cref="FlagCheck"/> has passed. The last one counts.</summary>
    /// <param name="flag">Its flag.</param>
    /// <param name="text">The value.</param>
    /// <param name="origin">Where it was given; null: on the command line.</param>
    public void Set(Flag flag, string text, ValueOrigin? origin = null)
    {
        if (FlagCheck.Error(flag, text) is { } error) throw new ArgumentException($"{flag.Name}: {error}");
        given[flag.Name] = (text, origin ?? new ValueOrigin(ValueSource.Flag, "--" + flag.Name));
    }

    /// <summary>Takes a value out, so that the flag counts as not given any more; its default when it was not.</summary>
    public string Take(string name)
    {
        var text = Text(name);
        given.Remove(name);
        return text;
    }

    /// <summary>The value as text.</summary>
    public string Text(string name) =>
        given.TryGetValue(name, out var value) && !(value.Text.Length == 0 && table[name].EmptyIsDefault) ? value.Text : table[name].Default;

    /// <summary>Where the value was given.</summary>
    public ValueOrigin Origin(string name) => given.TryGetValue(name, out var value) ? value.Origin : ValueOrigin.Default;

    /// <summary>The value of a boolean.</summary>
    public bool Bool(string name) => GoValue.Bool(Text(name));

    /// <summary>The value of a number.</summary>
    public long Integer(string name) => checked((long)GoValue.Integer(Text(name)));

    /// <summary>The value of a duration.</summary>
    public TimeSpan Duration(string name) => GoValue.Duration(Text(name));

    /// <summary>The value of a list of URLs; empty for an empty text.</summary>
    public IReadOnlyList<EtcdUrl> Urls(string name)
    {
        var text = Text(name);
        if (text.Length == 0) return [];
        return EtcdUrl.TryParseList(text, out var urls) is { } error ? throw new FormatException(error) : urls;
    }

    /// <summary>The parts of a comma list, without blanks and empty ones.</summary>
    public IReadOnlyList<string> List(string name) =>
        Text(name).Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);

    /// <summary>Flags that are not built and whose value is not the default.</summary>
    public IReadOnlyList<Flag> NotBuilt() => GivenAs(FlagStatus.NotBuilt);

    /// <summary>Flags that have no effect and whose value is not the default.</summary>
    public IReadOnlyList<Flag> WithoutEffect() => [.. GivenAs(FlagStatus.Ignored), .. GivenAs(FlagStatus.Removed)];

    private Flag[] GivenAs(FlagStatus status) =>
        [.. given.Select(pair => (Flag: table[pair.Key], pair.Value.Text))
            .Where(pair => pair.Flag.Status == status && !FlagCheck.IsDefault(pair.Flag, pair.Text))
            .Select(pair => pair.Flag)
            .OrderBy(flag => flag.Name, StringComparer.Ordinal)];
}
