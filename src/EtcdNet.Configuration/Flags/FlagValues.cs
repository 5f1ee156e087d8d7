namespace EtcdNet.Configuration.Flags;

/// <summary>
/// The type-checked values of the flags that were set, from any source. Other flags return their defaults.
/// </summary>
/// <param name="table">The known flags, by name.</param>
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

    /// <summary>True when the flag was given a value that is not empty.</summary>
    public bool HasText(string name) => given.TryGetValue(name, out var value) && value.Text.Length > 0;

    /// <summary>The flag of this name, or null.</summary>
    public Flag? Find(string name) => table.GetValueOrDefault(name);

    /// <summary>
    /// Sets a value that has passed <see cref="FlagCheck"/>, replacing any earlier one. A null origin means the command
    /// line.
    /// </summary>
    public void Set(Flag flag, string text, ValueOrigin? origin = null)
    {
        if (FlagCheck.Error(flag, text) is { } error) throw new ArgumentException($"{flag.Name}: {error}");
        given[flag.Name] = (text, origin ?? new ValueOrigin(ValueSource.Flag, "--" + flag.Name));
    }

    /// <summary>Unsets a flag and returns its value, or its default if it was not set.</summary>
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
    public long Integer(string name) => long.CreateSaturating(GoValue.Integer(Text(name)));

    /// <summary>The value of a duration.</summary>
    public TimeSpan Duration(string name) => GoValue.Duration(Text(name));

    /// <summary>The value of a list of URLs; empty for an empty text.</summary>
    public IReadOnlyList<EtcdUrl> Urls(string name)
    {
        var text = Text(name);
        if (text.Length == 0) return [];
        return EtcdUrl.TryParseList(text, out var urls) is { } error ? throw new FormatException(error) : urls;
    }

    /// <summary>The items of a comma-separated list, trimmed and without empty ones.</summary>
    public IReadOnlyList<string> List(string name) => Split(Text(name));

    /// <summary>Splits a text as <see cref="List"/> does.</summary>
    public static IReadOnlyList<string> Split(string text) =>
        text.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);

    /// <summary>Returns the unsupported flags that are set to a non-default value.</summary>
    public IReadOnlyList<Flag> NotBuilt() => GivenAs(FlagStatus.NotBuilt);

    /// <summary>Flags that have no effect and whose value is not the default.</summary>
    public IReadOnlyList<Flag> WithoutEffect() => [.. GivenAs(FlagStatus.Ignored), .. GivenAs(FlagStatus.Removed)];

    private Flag[] GivenAs(FlagStatus status) =>
        [.. given.Select(pair => (Flag: table[pair.Key], pair.Value.Text))
            .Where(pair => pair.Flag.Status == status && !FlagCheck.IsDefault(pair.Flag, pair.Text))
            .Select(pair => pair.Flag)
            .OrderBy(flag => flag.Name, StringComparer.Ordinal)];
}
