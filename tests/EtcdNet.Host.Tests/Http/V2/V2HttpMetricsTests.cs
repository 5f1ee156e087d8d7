using System.Diagnostics;
using EtcdNet.Api.V2;
using EtcdNet.Core.Metrics;
using EtcdNet.Core.V2;
using Microsoft.AspNetCore.Http;
using Prometheus;
using Request = EtcdNet.Protocol.Etcdserverpb.Request;

namespace EtcdNet.Host.Tests.Http.V2;

public sealed class V2HttpMetricsTests
{
    [Fact]
    public async Task Requests_are_counted_by_method_and_outcome()
    {
        var registry = new CollectorRegistry();
        var metrics = new V2HttpMetrics(registry.Factory());

        await MeasureAsync(new Request { Method = "GET", Quorum = true }, 200, Task.CompletedTask);
        await MeasureAsync(new Request { Method = "PUT" }, 201, Task.CompletedTask);
        await MeasureAsync(new Request { Method = "PUT" }, 412, Task.CompletedTask);
        Task full = Task.FromException(new V2RejectedException(507, "full"));
        await Assert.ThrowsAsync<V2RejectedException>(() => MeasureAsync(new Request { Method = "PUT" }, 200, full));

        Dictionary<string, double> samples = Exposition.Of(registry).Samples;
        Assert.Equal(1, samples["""etcd_http_received_total{method="QGET"}"""]);
        Assert.Equal(3, samples["""etcd_http_received_total{method="PUT"}"""]);
        Assert.Equal(1, samples["""etcd_http_failed_total{code="412",method="PUT"}"""]);
        Assert.Equal(1, samples["""etcd_http_failed_total{code="507",method="PUT"}"""]);
        Assert.Equal(1, samples["""etcd_http_successful_duration_seconds_count{method="PUT"}"""]);

        Task MeasureAsync(Request request, int status, Task handling)
        {
            var context = new DefaultHttpContext();
            context.Response.StatusCode = status;
            return metrics.MeasureAsync(context, request, Stopwatch.GetTimestamp(), handling);
        }
    }
}
