using System.Globalization;

namespace EtcdNet.Benchmarks.Large;

/// <summary>The contents of a large store.</summary>
internal sealed record StoreShape(string Title, int Keys, int ValueBytes)
{
    private const int RecordOverheadBytes = 100;
    private const long WalBytes = 3_000_000_000;

    /// <summary>
    /// The disk space that a run needs. At most two copies of the data exist at a time, each with some padding.
    /// </summary>
    public long DiskBytes => (long)(2.2 * Keys * (ValueBytes + RecordOverheadBytes)) + WalBytes;

    /// <summary>Parses <c>small</c> or a number of GB. Returns null for anything else.</summary>
    public static StoreShape? Parse(string word)
    {
        if (word == "small")
            return new StoreShape("1,000,000 keys of 256 B", 1_000_000, 256);
        return double.TryParse(word, CultureInfo.InvariantCulture, out double size) && size is >= 0.01 and <= 900
            ? new StoreShape($"{word} GB of 10 kB values", (int)Math.Round(size * 100_000), 10_000)
            : null;
    }
}
