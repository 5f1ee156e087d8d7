using Prometheus;

namespace EtcdNet.Observability;

/// <summary>
/// Reads a metrics registry family by family, and omits those without samples, as etcd does. prometheus-net exposes
/// its values only as text.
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
        ReadOnlyMemory<byte> rest = text.GetBuffer().AsMemory(0, (int)text.Length);
        while (rest.Length > 0)
        {
            int next = rest.Span.IndexOf("\n# HELP "u8) + 1;
            ReadOnlyMemory<byte> family = next > 0 ? rest[..next] : rest;
            if (HasSamples(family.Span))
                show(new MetricFamily(family));
            rest = rest[family.Length..];
        }
        text.SetLength(0);
        _spare = text;
    }

    private static bool HasSamples(ReadOnlySpan<byte> family)
    {
        ReadOnlySpan<byte> type = family[(family.IndexOf((byte)'\n') + 1)..];
        return type.IndexOf((byte)'\n') + 1 < type.Length;
    }
}
