using Prometheus;

namespace EtcdNet.Core.Metrics;

/// <summary>
/// Helpers for prometheus-net. Each member has its own registry, so that several members can run in one process.
/// </summary>
public static class RegistryExtensions
{
    // Disables exemplars. The default exemplar provider looks up the current trace span on every increment, although
    // the text format that is served cannot carry exemplars.
    private static readonly ExemplarBehavior s_noExemplars = new();

    /// <summary>Returns a factory that creates metrics in <paramref name="registry"/>.</summary>
    public static IMetricFactory Factory(this CollectorRegistry registry)
    {
        MetricFactory factory = Prometheus.Metrics.WithCustomRegistry(registry);
        factory.ExemplarBehavior = s_noExemplars;
        return factory;
    }

    /// <summary>Creates a gauge whose value is read only at scrape time.</summary>
    public static void GaugeFrom(this CollectorRegistry registry, string name, string help, Func<double> read)
    {
        Gauge gauge = registry.Factory().CreateGauge(name, help);
        registry.AddBeforeCollectCallback(() => gauge.Set(read()));
    }

    /// <summary>
    /// Creates a counter whose value is read only at scrape time. It keeps its value if the source decreases.
    /// </summary>
    public static void CounterFrom(this CollectorRegistry registry, string name, string help, Func<double> read)
    {
        Counter counter = registry.Factory().CreateCounter(name, help);
        registry.AddBeforeCollectCallback(() => counter.IncTo(read()));
    }

    /// <summary>Adds one observation in seconds.</summary>
    public static void Observe(this IHistogram histogram, TimeSpan duration) => histogram.Observe(duration.TotalSeconds);

    /// <summary>
    /// Sets the only label of an info gauge: the series for this value becomes 1, and other series are removed. An
    /// empty value removes all series.
    /// </summary>
    public static void Tell(this Gauge gauge, string fact)
    {
        foreach (string[] labels in gauge.GetAllLabelValues())
        {
            if (labels[0] != fact)
                gauge.RemoveLabelled(labels);
        }
        if (fact.Length > 0)
            gauge.WithLabels(fact).Set(1);
    }
}
