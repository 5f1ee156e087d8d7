using System.Diagnostics;
using System.Net.Sockets;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Conformance.Garbage;

/// <summary>
/// Sends invalid data to both ports on many connections while a normal client writes from another process.
/// ETCDNET_GARBAGE_SECONDS sets the duration (default 15).
/// </summary>
public sealed class GarbageTests(ITestOutputHelper output)
{
    private const int Attackers = 4;
    private const int LeftOpenMax = 50;
    private const long ResidentBytesMax = 1L << 30;

    private static readonly TimeSpan _limit = TimeSpan.FromSeconds(60);

    private static readonly ByteString _honest = ByteString.CopyFromUtf8("honest");

    private readonly int _seed = TestSeed.Next();
    private long _connections;

    [Fact]
    public async Task An_honest_client_is_served_while_others_send_garbage()
    {
        int seconds = Soak.Size("ETCDNET_GARBAGE_SECONDS", 15, soak: 120);
        output.WriteLine($"seed {_seed}");
        await using var server = await ServerProcess.StartAsync(ServerTarget.EtcdNet);
        var ports = new[] { server.ClientUrl.Port, new Uri(server.PeerUrl).Port };
        var writer = SteadyWriter.Start(server.ClientUrl, "/etcdserverpb.KV/Put", new PutRequest { Key = _honest, Value = _honest }, int.MaxValue);
        await using (writer)
        {
            using var end = new CancellationTokenSource();
            // A loop whose sockets never make it wait must not keep the others from starting.
            Task attacks = Task.WhenAll(Enumerable.Range(0, Attackers).Select(number =>
                Task.Run(() => AttackAsync(ports, new Random(_seed + number), end.Token))));
            try
            {
                await SimulatedDelay.PassAsync(TimeSpan.FromSeconds(seconds));
                Assert.True(server.IsRunning, $"seed {_seed}: the server has ended\n{server.Log}");
                long before = await CountPutsAsync(server);
                await Deadline.UntilAsync(
                    async () => await CountPutsAsync(server) > before + 1, _limit, () => $"a put\n{server.Log}");
            }
            finally
            {
                await end.CancelAsync();
                await attacks;
            }

            double[] times = await writer.StopAsync();
            output.WriteLine($"{_connections} connections; {times.Length} puts: median {times[times.Length / 2]:0.0} ms, 99 % {times[times.Length * 99 / 100]:0.0} ms, "
                + $"longest {times[^1]:0.0} ms; over 100 ms: {times.Count(time => time > 100)}");
            output.WriteLine(await DiskAsync(server));
            await AssertWrittenAsync(server, times.Length);
        }

        using var http = new HttpClient { BaseAddress = server.ClientUrl };
        await Deadline.UntilAsync(async () => (await http.GetStringAsync("/metrics"))
            .Contains("\netcd_debugging_mvcc_watch_stream_total 0\n", StringComparison.Ordinal), _limit);
        using var process = Process.GetProcessById(server.Id);
        output.WriteLine($"resident {process.WorkingSet64 >> 20} MiB");
        Assert.InRange(process.WorkingSet64, 0, ResidentBytesMax);
        var alarming = server.Log.Split('\n').FirstOrDefault(line => line.Contains("\"level\":\"fatal\"", StringComparison.Ordinal)
            || line.Contains("\"handler failed\"", StringComparison.Ordinal));
        Assert.True(alarming is null, $"seed {_seed}: {alarming}");
        Assert.Equal(0, await server.TerminateAsync());
    }

    /// <summary>Returns the server's fsync latency histogram, which helps to explain a slow put.</summary>
    private static async Task<string> DiskAsync(ServerProcess server)
    {
        using var http = new HttpClient { BaseAddress = server.ClientUrl };
        string[] lines = (await http.GetStringAsync("/metrics")).Split('\n');
        return string.Join("; ", lines.Where(static line =>
            line.StartsWith("etcd_disk_wal_fsync_duration_seconds_count", StringComparison.Ordinal)
            || (line.StartsWith("etcd_disk_wal_fsync_duration_seconds_bucket", StringComparison.Ordinal) && line.Contains("0.064", StringComparison.Ordinal))));
    }

    /// <summary>
    /// Checks that each acknowledged put created one version. A put in flight at the end may have created one more.
    /// </summary>
    private async Task AssertWrittenAsync(ServerProcess server, int answered)
    {
        long versions = await CountPutsAsync(server);
        Assert.True(versions >= answered && versions <= answered + 2, $"seed {_seed}: {answered} puts were answered, {versions} were made\n{server.Log}");
    }

    private static async Task<long> CountPutsAsync(ServerProcess server)
    {
        using var client = new EtcdClient(server.ClientUrl);
        RangeResponse found = (await client.RangeAsync(new RangeRequest { Key = _honest }).WaitAsync(_limit)).Answer;
        return found.Kvs.Count == 0 ? 0 : found.Kvs[0].Version;
    }

    private async Task AttackAsync(int[] ports, Random random, CancellationToken end)
    {
        var garbage = new GarbageMaker(random);
        var leftOpen = new Queue<TcpClient>();
        var buffer = new byte[4096];
        while (!end.IsCancellationRequested)
        {
            var socket = new TcpClient();
            leftOpen.Enqueue(socket);
            Interlocked.Increment(ref _connections);
            try
            {
                await socket.ConnectAsync("127.0.0.1", ports[random.Next(4) == 0 ? 1 : 0], CancellationToken.None);
                await socket.GetStream().WriteAsync(garbage.Next(), CancellationToken.None);
                if (random.Next(3) == 0)
                {
                    // Wait briefly for a response.
                    using var soon = new CancellationTokenSource(TimeSpan.FromMilliseconds(50));
                    await socket.Client.ReceiveAsync(buffer, soon.Token);
                }
            }
            catch (Exception error) when (error is IOException or SocketException or OperationCanceledException)
            {
                // The server is allowed to close the connection.
            }

            if (random.Next(2) == 0 || leftOpen.Count > LeftOpenMax)
                leftOpen.Dequeue().Dispose();
        }

        foreach (var socket in leftOpen)
            socket.Dispose();
    }
}
