using System.Text.RegularExpressions;
using EtcdNet.Benchmarks.Http2;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Conformance.Diagnostics;

/// <summary>A member that lacks CPU time. The load would disturb other tests, so these run alone.</summary>
[RunsAlone]
public sealed class DoctorSaturationTests
{
    private const string Put = "/etcdserverpb.KV/Put";
    private static readonly PutRequest s_put = new() { Key = ByteString.CopyFromUtf8("key") };

    [Fact]
    public async Task An_overloaded_member_says_so_and_then_returns_to_its_earlier_latency()
    {
        Require.Probe("needs the scheduler's statistics", "grep -qv '^0 0 0' /proc/1/schedstat");
        await using ServerProcess server = Create(), control = Create();
        await Task.WhenAll(server.StartAsync(), control.StartAsync());
        var doctor = DoctorClient.Of(server, "--command-timeout=30s");
        await doctor.UntilAsync("cpu", "ok");

        using var ended = new CancellationTokenSource();
        Task<double[]> load = new UnaryLoad(server.ClientUrl, Put, connections: 200, streams: 10)
            .RunAsync(int.MaxValue, _ => ended.IsCancellationRequested ? null : s_put);
        int answered = 0;
        // The doctor's hash of a growing store would add to the load.
        await Deadline.UntilAsync(() => Task.FromResult(Warnings(server) > 0 || load.IsCompleted), DoctorClient.Limit);
        await doctor.CureAsync("cpu-saturated", async fix =>
        {
            Assert.Matches("more cores.*replicas", fix.Finding.Fix);
            Assert.Contains("\netcdnet_server_cpu_saturated 1\n", await MetricsAsync());
            await ended.CancelAsync();
            answered = (await load.WaitAsync(DoctorClient.Limit)).Length;
            await fix.RunAsync();
        });

        using var client = new EtcdClient(server.ClientUrl);
        Assert.Equal(1 + answered, (await client.StatusAsync()).Answer.Header.Revision);
        Assert.Contains("\netcd_server_proposals_pending 0\n", await MetricsAsync());
        Assert.Equal((1, 0), (Warnings(server), Warnings(control)));
        // The machine's speed varies, so a member that had no overload stands for the earlier latency.
        await Deadline.UntilAsync(
            async () => await MedianAsync(server) < 1.25 * await MedianAsync(control), DoctorClient.Limit);

        async Task<string> MetricsAsync()
        {
            using var http = new HttpClient();
            return await http.GetStringAsync(new Uri(server.ClientUrl, "metrics"));
        }
    }

    private static ServerProcess Create() => ServerProcess.Create(
        ServerTarget.EtcdNet, ServerPlace.OnLoopback("default").OnOneProcessor(), null, "--unsafe-no-fsync");

    private static int Warnings(ServerProcess server) => Regex.Count(server.Log, "member lacks CPU time");

    private static async Task<double> MedianAsync(ServerProcess server) =>
        (await new UnaryLoad(server.ClientUrl, Put, connections: 1, streams: 1).RunAsync(1001, static _ => s_put))[500];
}
