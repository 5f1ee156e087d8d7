using Prometheus;

namespace EtcdNet.Observability;

/// <summary>
/// Reads a metrics registry in the form of etcd's <c>/metrics</c> output: families sorted by name, with empty ones
/// omitted. prometheus-net exposes its values only as text, in registration order.
/// </summary>
internal sealed class RegistryReader(CollectorRegistry registry)
{
    // Enough for the metrics of a single member. Growing to this size would leave as much garbage behind.
    public const int InitialBytes = 224 << 10;

    // The buffer is reused because it is on the large object heap, and each scrape needs about the same size.
    private MemoryStream? _spare;

    /// <summary>Passes each family to the callback. A family is valid only during that call. Thread-safe.</summary>
    public Task ReadAsync(Action<MetricFamily> show) =>
        ReadAsync(text => registry.CollectAndExportAsTextAsync(text), show);

    /// <summary>Reads the families from the text that <c>export</c> writes for the registry. Thread-safe.</summary>
    public async Task ReadAsync(Func<Stream, Task> export, Action<MetricFamily> show)
    {
        MemoryStream text = Interlocked.Exchange(ref _spare, null) ?? new MemoryStream(InitialBytes);
        await export(text).ConfigureAwait(false);
        foreach (ReadOnlyMemory<byte> family in Split(text.GetBuffer().AsMemory(0, (int)text.Length)))
            show(new MetricFamily(family));
        text.SetLength(0);
        _spare = text;
    }

    private static List<ReadOnlyMemory<byte>> Split(ReadOnlyMemory<byte> text)
    {
        var families = new List<ReadOnlyMemory<byte>>();
        while (text.Length > 0)
        {
            int next = text.Span.IndexOf("\n# HELP "u8) + 1;
            ReadOnlyMemory<byte> family = next > 0 ? text[..next] : text;
            if (HasSamples(family.Span))
                families.Add(family);
            text = text[family.Length..];
        }
        // This sorts by name: each family starts with its name, and the space after it sorts before any name character.
        families.Sort(static (a, b) => a.Span.SequenceCompareTo(b.Span));
        return families;
    }

    private static bool HasSamples(ReadOnlySpan<byte> family)
    {
        ReadOnlySpan<byte> type = family[(family.IndexOf((byte)'\n') + 1)..];
        return type.IndexOf((byte)'\n') + 1 < type.Length;
    }
}
