using System.Net;
using System.Net.Sockets;
using EtcdNet.Core.Consensus.Snapshots;
using EtcdNet.Peer.Bootstrap;
using EtcdNet.Peer.Tests.Support;

namespace EtcdNet.Peer.Tests.Endpoints;

/// <summary>Tests which callers may download a member's full state.</summary>
public sealed class StateEndpointTests
{
    private const string Member = "2";

    [Theory]
    [InlineData(Member, "8d9fa1f3dd2c1d34", false, HttpStatusCode.Forbidden, "the request has no proof")]
    [InlineData(Member, "8d9fa1f3dd2c1d34", true, HttpStatusCode.Forbidden, "with authentication the state is sent only")]
    [InlineData(Member, "1", false, HttpStatusCode.PreconditionFailed, "cluster ID mismatch")]
    [InlineData("77", "8d9fa1f3dd2c1d34", false, HttpStatusCode.Forbidden, "only members of the cluster")]
    public async Task Only_members_get_it_and_with_users_only_those_with_a_certificate(string from, string cluster, bool hasUsers, HttpStatusCode status, string text)
    {
        await using var peer = await TestPeer.StartAsync(1, receiver: new Receiver { IsAuthEnabled = hasUsers });
        await using var other = await TestPeer.StartAsync(2);
        peer.Knows(other);
        using var http = new HttpClient();
        using var request = new HttpRequestMessage(HttpMethod.Get, new Uri(peer.Url, "/etcdnet/state"));
        request.Headers.Add("X-Etcd-Cluster-ID", cluster);
        request.Headers.Add("X-Server-From", from);
        using HttpResponseMessage answer = await http.SendAsync(request);
        Assert.Equal(status, answer.StatusCode);
        Assert.StartsWith(text, await answer.Content.ReadAsStringAsync(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(2, false, true)]
    [InlineData(2, true, false)]
    [InlineData(77, false, false)]
    public async Task Who_is_refused_need_not_ask_again(ulong from, bool hasUsers, bool later)
    {
        await using var peer = await TestPeer.StartAsync(1, receiver: new Receiver { IsAuthEnabled = hasUsers });
        await using var other = await TestPeer.StartAsync(3);
        peer.Knows((2, other.Url));
        using var download = NewDownload(CancellationToken.None);
        Exception? error = await Record.ExceptionAsync(
            () => Task.Run(() => download.Open(from, TestPeer.ClusterId, 1, peer.Url.ToString())));
        Assert.Equal(later ? typeof(IOException) : typeof(StateRefusedException), error?.GetType());
        Assert.Contains(
            later ? "503 Service Unavailable: cannot confirm the request" : "403 Forbidden: ",
            error!.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_release_that_this_one_cannot_read_is_refused()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        using var download = NewDownload(CancellationToken.None);
        Task<Stream> opening = Task.Run(
            () => download.Open(2, TestPeer.ClusterId, 1, $"http://{listener.LocalEndpoint}"));
        using RawHttp asker = await RawHttp.AcceptAsync(listener);
        await asker.WriteAsync("HTTP/1.1 200 OK\r\nX-Server-Version: 3.8.1\r\nX-Min-Cluster-Version: 3.7.0\r\nContent-Length: 0\r\n\r\n");
        StateRefusedException refused = await Assert.ThrowsAsync<StateRefusedException>(() =>
            opening.WaitAsync(Deadline.Limit));
        Assert.StartsWith("the peer runs release 3.8.1, whose state can be read by 3.7.0 and later; this is 3.6.", refused.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("")]
    [InlineData("HTTP/1.1 200 OK\r\nX-Server-Version: 3.6.14\r\nContent-Length: 100\r\n\r\nabc")]
    public async Task A_stop_waits_for_no_answer(string answer)
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        using var stop = new CancellationTokenSource();
        using var download = NewDownload(stop.Token);
        Task reading = Task.Run(() =>
        {
            using Stream stream = download.Open(2, TestPeer.ClusterId, 1, $"http://{listener.LocalEndpoint}");
            stream.ReadExactly(new byte[100]);
        });
        using RawHttp asker = await RawHttp.AcceptAsync(listener);
        await asker.WriteAsync(answer);
        await stop.CancelAsync();
        Exception? error = await Record.ExceptionAsync(() => reading.WaitAsync(TimeSpan.FromSeconds(8)));
        Assert.True(error is OperationCanceledException or IOException, $"{error}");
    }

    private static StateDownload NewDownload(CancellationToken stop) =>
        new(null, null, static _ => Task.CompletedTask, new(TimeSpan.FromSeconds(1), TimeProvider.System), stop);

    private sealed class Receiver : SilentReceiver;
}
