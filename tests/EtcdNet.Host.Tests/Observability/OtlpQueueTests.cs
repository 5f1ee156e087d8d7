using System.Net;
using System.Net.Sockets;
using EtcdNet.Core.Metrics;
using EtcdNet.Observability;
using EtcdNet.Protocol.Otlp;
using EtcdNet.Testing;
using Prometheus;
using Serilog.Core;

namespace EtcdNet.Host.Tests.Observability;

/// <summary>Tests the batching of exported records.</summary>
public sealed class OtlpQueueTests
{
    [Fact]
    public async Task A_full_batch_is_sent_without_a_pause_and_an_overflow_is_reported()
    {
        using var collector = new TcpListener(IPAddress.Loopback, 0);
        collector.Start();
        using var client = new OtlpClient($"{collector.LocalEndpoint}", Logger.None);
        int overflows = 0;
        var queue = new OtlpQueue<int>("export", static _ => new Resource())
        {
            Time = new ManualTimeProvider(),
            Overflowed = () => overflows++,
        };
        while (queue.Dropped == 0)
            queue.Add(0);
        Assert.Equal(1, overflows);
        using var stop = new CancellationTokenSource();
        Counter.Child sent = new CollectorRegistry().Factory().CreateCounter("sent", "", ["signal"]).WithLabels("a");
        Task running = queue.RunAsync(client, sent, stop.Token, stop.Token);
        using Socket connection = await collector.AcceptSocketAsync().WaitAsync(TimeSpan.FromSeconds(60));
        queue.Complete();
        await stop.CancelAsync();
        await running.WaitAsync(TimeSpan.FromSeconds(60));
    }
}
