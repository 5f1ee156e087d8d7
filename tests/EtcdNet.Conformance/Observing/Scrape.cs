using System.Globalization;

namespace EtcdNet.Conformance.Observing;

/// <summary>The samples of one scrape of /metrics, by series, with the metric that each belongs to.</summary>
internal sealed class Scrape
{
    private readonly Dictionary<string, (string Metric, double Value)> _samples = new(StringComparer.Ordinal);
    private readonly HashSet<string> _histograms = new(StringComparer.Ordinal);

    private Scrape(string text)
    {
        foreach (var line in text.Split('\n', StringSplitOptions.RemoveEmptyEntries))
        {
            if (line.StartsWith("# TYPE ", StringComparison.Ordinal))
                Declare(line.Split(' '));
            else if (line[0] != '#')
                Add(line);
        }
    }

    /// <summary>Every metric that was declared.</summary>
    public HashSet<string> Metrics { get; } = new(StringComparer.Ordinal);

    /// <summary>Scrapes a server.</summary>
    public static async Task<Scrape> OfAsync(Uri server)
    {
        using var http = new HttpClient { BaseAddress = server };
        return new Scrape(await http.GetStringAsync("/metrics"));
    }

    /// <summary>Returns the sum over all series of a metric, or the observation count for a histogram.</summary>
    public double Sum(string metric) => _samples.Values.Where(sample => sample.Metric == metric).Sum(static sample => sample.Value);

    /// <summary>Returns the value of a series, such as <c>name{label="a"}</c>, or null if it is absent.</summary>
    public double? Value(string series) => _samples.TryGetValue(series, out var sample) ? sample.Value : null;

    /// <summary>Returns the metrics with a series that changed to a nonzero value since an earlier scrape.</summary>
    public IEnumerable<string> MovedSince(Scrape before) =>
        _samples.Where(sample => sample.Value.Value != 0 && (!before._samples.TryGetValue(sample.Key, out var old) || old.Value != sample.Value.Value))
            .Select(static sample => sample.Value.Metric).Distinct();

    private void Declare(string[] words)
    {
        Metrics.Add(words[2]);
        if (words[3] == "histogram")
            _histograms.Add(words[2]);
    }

    private void Add(string line)
    {
        var split = line.LastIndexOf(' ');
        var series = line[..split];
        var name = series.Split('{')[0];
        var metric = Metrics.Contains(name) ? name : name[..name.LastIndexOf('_')];
        if (!_histograms.Contains(metric) || name.EndsWith("_count", StringComparison.Ordinal))
            _samples[series] = (metric, double.Parse(line[(split + 1)..], CultureInfo.InvariantCulture));
    }
}
