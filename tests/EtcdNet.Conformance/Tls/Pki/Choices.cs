namespace EtcdNet.Conformance.Tls.Pki;

/// <summary>Makes seeded random choices, and records the unusual ones for the failure message.</summary>
internal sealed class Choices(int seed)
{
    private readonly Random _random = new(seed);
    private readonly List<string> _notes = [];

    /// <summary>The certificate that the following choices are about.</summary>
    public string Scope { get; set; } = "";

    /// <summary>Scales the probability of faults, so that one aspect can vary without a failure in another.</summary>
    public double FaultRate { get; set; } = 1;

    public int Between(int min, int max) => _random.Next(min, max + 1);

    public bool Chance(double percent) => _random.NextDouble() * 100 < percent;

    /// <summary>Decides on a variation, and records it if it is chosen.</summary>
    public bool Vary(double percent, string note) => Chance(percent) && Note(true, note);

    /// <summary>Decides on a variation that is likely to make the chain invalid.</summary>
    public bool Fault(double percent, string note) => Vary(percent * FaultRate, note);

    public T Pick<T>(params T[] items) => items[_random.Next(items.Length)];

    /// <summary>Picks between min and max different items.</summary>
    public T[] Some<T>(T[] items, int min, int max) => Shuffle(items)[..Between(min, max)];

    public T[] Shuffle<T>(IEnumerable<T> items)
    {
        T[] shuffled = [.. items];
        _random.Shuffle(shuffled);
        return shuffled;
    }

    public T Note<T>(T value, string note)
    {
        _notes.Add($"{Scope}: {note}");
        return value;
    }

    public T Note<T>(string name, T value) =>
        Note(value, $"{name}={(value is string[] list ? $"[{string.Join(' ', list)}]" : value)}");

    public override string ToString() => string.Join("; ", _notes);
}
