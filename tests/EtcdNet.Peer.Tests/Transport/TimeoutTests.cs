using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using EtcdNet.Peer.Tests.Support;
using EtcdNet.Peer.Transport;
using EtcdNet.Testing;

namespace EtcdNet.Peer.Tests.Transport;

/// <summary>Slow peers get as much time as in etcd, and stalled ones are disconnected.</summary>
public sealed class TimeoutTests
{
    private const ulong Self = 1;

    private readonly ManualTimeProvider _time = new();

    [Theory]
    [InlineData(1, 2, 7, 30)]
    [InlineData(10, 11, 25, 30)]
    [InlineData(50, 51, 105, 105)]
    public void Timeouts_follow_the_election_timeout(int election, int dial, int request, int hash)
    {
        PeerTransportOptions options = Options(election);
        Assert.Equal(dial, options.Connect.Dial.TotalSeconds);
        Assert.Equal(request, options.ForwardTimeout.TotalSeconds);
        Assert.Equal(hash, options.HashTimeout.TotalSeconds);
        Assert.Equal(dial + 5, options.ResponseTimeout(new Uri("http://localhost:1")).TotalSeconds);
        Assert.Equal(dial + 15, options.SendTimeout(new Uri("https://localhost:1")).TotalSeconds);
    }

    [Theory]
    [InlineData(5, 60)]
    [InlineData(60, 5)]
    [InlineData(60, 60)]
    public async Task An_idle_stream_has_heartbeats_for_a_peer_with_default_timeouts(int read, int write)
    {
        using var fake = new FakeMember();
        await using TestPeer peer = await TestPeer.StartAsync(Self, _ => Options(read: read, write: write));
        peer.Knows((FakeMember.Id, fake.Url));
        using RawHttp stream = await fake.DialStreamAsync(peer.Url, "msgapp", Self);
        using RawHttp other = await fake.DialStreamAsync(peer.Url, "message", Self);
        await Deadline.UntilAsync(() => peer.Transport.HasStreamsTo(FakeMember.Id));

        _time.Advance(TimeSpan.FromSeconds(4));
        Assert.Equal([0], await stream.ReadBodyAsync(1));
    }

    [Theory]
    [InlineData(1, 6)]
    [InlineData(10, 15)]
    public async Task A_stream_that_opens_slowly_is_used(int election, int delay)
    {
        using var fake = new FakeMember();
        await using TestPeer peer = await TestPeer.StartAsync(Self, _ => Options(election));
        peer.Knows((FakeMember.Id, fake.Url));
        using RawHttp first = await fake.AcceptAsync();
        using RawHttp second = await fake.AcceptAsync();

        _time.Advance(TimeSpan.FromSeconds(delay));
        await first.WriteAsync("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n");

        await Deadline.UntilAsync(() => peer.Transport.ActiveSince(FakeMember.Id) is not null);
    }

    [Fact]
    public async Task A_handshake_has_its_own_timeout_and_uses_the_configured_server_name()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        using var http = new HttpClient(BoundDialer.NewHandler(
            null, () => new SslClientAuthenticationOptions { TargetHost = "domain.test" }, null, Options().Connect));
        Task<HttpResponseMessage> request = http.GetAsync(new Uri($"https://{listener.LocalEndpoint}/"));
        using Socket accepted = await listener.AcceptSocketAsync().WaitAsync(Deadline.Limit);
        byte[] hello = new byte[4096];
        int length = await accepted.ReceiveAsync(hello).WaitAsync(Deadline.Limit);
        Assert.True(hello.AsSpan(0, length).IndexOf("domain.test"u8) > 0);

        _time.Advance(TimeSpan.FromSeconds(9.9));
        Assert.Equal(1, _time.ActiveTimers);
        _time.Advance(TimeSpan.FromSeconds(0.1));

        var error = await Assert.ThrowsAsync<HttpRequestException>(() => request.WaitAsync(Deadline.Limit));
        Assert.Equal("TLS handshake timeout after 10 s", error.InnerException?.Message);
    }

    [Theory]
    [InlineData("/raft")]
    [InlineData("/raft/snapshot")]
    public async Task A_sender_that_stalls_within_a_message_is_disconnected(string path)
    {
        using var fake = new FakeMember();
        await using TestPeer peer = await TestPeer.StartAsync(Self, _ => Options());
        using RawHttp sender = await RawHttp.ConnectAsync(peer.Url);
        await sender.WriteAsync($"POST {path} HTTP/1.1\r\nHost: x\r\n{fake.Headers}Content-Length: 900000\r\n\r\n");
        // The length of a snapshot message, then enough bytes to satisfy Kestrel's minimum data rate for minutes.
        await sender.WriteAsync([0, 0, 0, 0, 0, 8, 0, 0, .. new byte[100_000]]);

        Task<bool> closed = sender.IsClosedAsync();
        await Deadline.UntilAsync(() =>
        {
            _time.Advance(TimeSpan.FromSeconds(5));
            return closed.IsCompleted;
        });
        Assert.True(await closed);
    }

    [Fact]
    public async Task A_stream_that_times_out_also_ends_the_one_in_the_other_direction()
    {
        using var fake = new FakeMember();
        await using TestPeer peer = await TestPeer.StartAsync(Self, _ => Options(write: 1_000_000));
        peer.Knows((FakeMember.Id, fake.Url));
        using RawHttp silent = await fake.AcceptAsync();
        await silent.WriteAsync("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n");
        await Deadline.UntilAsync(() => peer.Transport.ActiveSince(FakeMember.Id) is not null);
        using RawHttp appends = await fake.DialStreamAsync(peer.Url, "msgapp", Self);
        using RawHttp messages = await fake.DialStreamAsync(peer.Url, "message", Self);
        await Deadline.UntilAsync(() => peer.Transport.HasStreamsTo(FakeMember.Id));

        await Deadline.UntilAsync(() =>
        {
            _time.Advance(TimeSpan.FromSeconds(1));
            return !peer.Transport.HasStreamsTo(FakeMember.Id);
        });
    }

    [Theory]
    [InlineData(1, 2)]
    [InlineData(1, 5)]
    [InlineData(1, 60)]
    [InlineData(60, 5)]
    public void A_watchdog_cancels_at_its_last_deadline(int suspended, int within)
    {
        using var watch = new IdleWatchdog(Options(), CancellationToken.None);
        watch.Expect(TimeSpan.FromSeconds(5));
        watch.Expect(Timeout.InfiniteTimeSpan);
        _time.Advance(TimeSpan.FromSeconds(suspended));
        watch.Expect(TimeSpan.FromSeconds(within));

        _time.Advance(TimeSpan.FromSeconds(within) - TimeSpan.FromMilliseconds(1));
        Assert.False(watch.Token.IsCancellationRequested);
        _time.Advance(TimeSpan.FromMilliseconds(1));
        Assert.True(watch.Token.IsCancellationRequested);
        Assert.Equal(0, _time.ActiveTimers);
    }

    private PeerTransportOptions Options(int election = 1, int read = 5, int write = 5) => new()
    {
        MemberId = Self,
        ClusterId = TestPeer.ClusterId,
        AdvertisedUrls = [],
        ElectionTimeout = TimeSpan.FromSeconds(election),
        ReadTimeout = TimeSpan.FromSeconds(read),
        WriteTimeout = TimeSpan.FromSeconds(write),
        Time = _time,
    };
}
