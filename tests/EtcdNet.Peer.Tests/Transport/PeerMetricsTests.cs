using EtcdNet.Core.Metrics;
using EtcdNet.Peer.Transport;
using Prometheus;

namespace EtcdNet.Peer.Tests.Transport;

public sealed class PeerMetricsTests
{
    [Fact]
    public void Senders_cannot_fill_the_memory_with_ids()
    {
        var metrics = new PeerMetrics(new CollectorRegistry().Factory());
        HashSet<string> labels = [.. Enumerable.Range(1, 20_000).Select(id => metrics.LabelOf((ulong)id))];
        Assert.Equal(257, labels.Count);
        Assert.Equal("a", metrics.LabelOf(10));
        Assert.Equal("unknown", metrics.LabelOf(ulong.MaxValue));
    }
}
