using System.Net;
using System.Net.Http.Headers;
using EtcdNet.Core;
using EtcdNet.Core.Calls;
using EtcdNet.Hosting;
using EtcdNet.Platform;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Host.Tests;

/// <summary>Tests when a member reports readiness, and what its shutdown does to streams.</summary>
public sealed class DaemonTests : IDisposable
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(90);

    private readonly TempDirectory _directory = new();
    private readonly int[] _ports = FreePorts.Take(4);

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task A_restarted_member_is_ready_when_it_has_rejoined_or_after_a_minute()
    {
        await using (DaemonRun first = Start(0, members: 2), second = Start(1, members: 2))
            await Task.WhenAll(first.UntilReadyAsync(), second.UntilReadyAsync());

        DaemonRun stopped = await RestartAloneAsync();
        await stopped.DisposeAsync();
        Assert.DoesNotContain(ServiceStates.Ready, stopped.States);

        await using (DaemonRun alone = await RestartAloneAsync())
        {
            alone.Clock.Advance(TimeSpan.FromSeconds(1));
            await alone.UntilReadyAsync();
        }

        await using DaemonRun waiting = await RestartAloneAsync();
        await using DaemonRun peer = Start(1, members: 2);
        await waiting.UntilReadyAsync();
        Assert.Equal([ServiceStates.NoStatus, ServiceStates.Ready], waiting.States.TakeLast(2));
    }

    [Fact]
    public async Task A_shutdown_lets_finite_streams_finish_and_ends_the_others()
    {
        const int Keys = 10, ValueBytes = 100_000;
        await using DaemonRun run = Start(0, members: 1);
        await run.UntilReadyAsync();
        RunningMember member = await run.Member.Task;
        ByteString value = ByteString.CopyFrom(new byte[ValueBytes]);
        for (byte i = 1; i <= Keys; i++)
        {
            var put = new PutRequest { Key = ByteString.CopyFrom(i), Value = value };
            await member.Services.Kv.PutAsync(put, new CallContext());
        }
        // Flow control holds back the responses until the test reads them.
        using var client = new HttpClient(new SocketsHttpHandler { InitialHttp2StreamWindowSize = 65_535 });
        var all = new RangeRequest { Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0) };
        using HttpResponseMessage range = await CallAsync(client, "etcdserverpb.KV/RangeStream", all.ToByteArray());
        using HttpResponseMessage snapshot = await CallAsync(client, "etcdserverpb.Maintenance/Snapshot", []);
        using HttpResponseMessage endless = await CallAsync(client, "grpc.health.v1.Health/Watch", []);

        await run.Stop.CancelAsync();
        Assert.Equal("14", (await ReadAsync(endless)).Status);
        foreach ((int bytes, string status) in await Task.WhenAll(ReadAsync(range), ReadAsync(snapshot)))
        {
            Assert.Equal("0", status);
            Assert.InRange(bytes, Keys * ValueBytes, int.MaxValue);
        }
    }

    /// <summary>Restarts the first of two members, and advances its clock to one second before the minute.</summary>
    private async Task<DaemonRun> RestartAloneAsync()
    {
        DaemonRun run = Start(0, members: 2);
        await Deadline.UntilAsync(() => run.Clock.ActiveTimers == 1);
        run.Clock.Advance(TimeSpan.FromSeconds(5));
        await run.Member.Task.WaitAsync(s_limit);
        await Deadline.UntilAsync(() => run.Clock.ActiveTimers == 1);
        run.Clock.Advance(TimeSpan.FromSeconds(54));
        Assert.Equal(1, run.Clock.ActiveTimers);
        Assert.Equal([ServiceStates.StillStarting, ServiceStates.Rejoining], run.States.Distinct());
        return run;
    }

    private DaemonRun Start(int number, int members, params string[] flags)
    {
        string cluster = string.Join(',', Enumerable.Range(0, members).Select(i => $"m{i}={Url(2 + i)}"));
        return new DaemonRun(
        [
            $"--name=m{number}", $"--data-dir={_directory.At($"m{number}")}", $"--initial-cluster={cluster}",
            $"--listen-client-urls={Url(number)}", $"--advertise-client-urls={Url(number)}",
            $"--listen-peer-urls={Url(2 + number)}", $"--initial-advertise-peer-urls={Url(2 + number)}", .. flags,
        ]);
    }

    private string Url(int port) => $"http://127.0.0.1:{_ports[port]}";

    private async Task<HttpResponseMessage> CallAsync(HttpClient client, string path, byte[] message)
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, $"{Url(0)}/{path}")
        {
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = new ByteArrayContent([0, 0, 0, 0, (byte)message.Length, .. message]),
        };
        request.Content.Headers.ContentType = new MediaTypeHeaderValue("application/grpc");
        request.Headers.Add("te", "trailers");
        return await client.SendAsync(request, HttpCompletionOption.ResponseHeadersRead).WaitAsync(s_limit);
    }

    private static async Task<(int Bytes, string Status)> ReadAsync(HttpResponseMessage response)
    {
        byte[] body = await response.Content.ReadAsByteArrayAsync().WaitAsync(s_limit);
        return (body.Length, Assert.Single(response.TrailingHeaders.GetValues("grpc-status")));
    }
}
