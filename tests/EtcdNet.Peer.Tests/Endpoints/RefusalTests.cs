using System.Text;
using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Peer.Bootstrap;
using EtcdNet.Peer.Tests.Support;
using EtcdNet.Peer.Transport;
using EtcdNet.Testing;
using Serilog.Events;

namespace EtcdNet.Peer.Tests.Endpoints;

/// <summary>Checks that the peer listener rejects requests with etcd's status codes and messages.</summary>
public sealed class RefusalTests
{
    private const ulong Self = 0x71405583d3e2d5ce;
    private const string Cluster = "8d9fa1f3dd2c1d34";

    /// <summary>
    /// Each row has a method, a path, headers (name=value, separated by |), a status and a response body.
    /// </summary>
    public static TheoryData<string, string, string, int, string> Refused => new()
    {
        { "POST", "/raft/stream/message/321b4ccd5c32edea", "", 405, "Method Not Allowed\n" },
        { "GET", "/raft", "", 405, "Method Not Allowed\n" },
        { "GET", "/raft/snapshot", "", 405, "Method Not Allowed\n" },
        { "POST", "/raft/probing", "", 405, "Method Not Allowed\n" },
        { "GET", "/raft/stream/message/321b4ccd5c32edea", "X-Server-Version=", 412, "incompatible version\n" },
        { "GET", "/raft/stream/message/321b4ccd5c32edea", "X-Server-Version=2.3.0", 412, "incompatible version\n" },
        { "GET", "/raft/stream/message/321b4ccd5c32edea", "X-Server-Version=3.4.23", 412, "incompatible version\n" },
        { "GET", "/raft/stream/message/321b4ccd5c32edea", "X-Server-Version=three", 412, "incompatible version\n" },
        { "GET", "/raft/stream/message/321b4ccd5c32edea", "X-Server-Version=4.0.0|X-Min-Cluster-Version=4.0.0", 412, "incompatible version\n" },
        { "GET", "/raft/stream/message/321b4ccd5c32edea", "X-Etcd-Cluster-ID=1", 412, "cluster ID mismatch\n" },
        { "GET", "/raft/stream/message/321b4ccd5c32edea", "X-Etcd-Cluster-ID=", 412, "cluster ID mismatch\n" },
        { "POST", "/raft", "X-Server-Version=2.3.0", 412, "incompatible version\n" },
        { "POST", "/raft", "X-Etcd-Cluster-ID=1", 412, "cluster ID mismatch\n" },
        { "POST", "/raft/snapshot", "X-Etcd-Cluster-ID=1", 412, "cluster ID mismatch\n" },
        { "GET", "/raft/stream/votes/321b4ccd5c32edea", "", 404, "invalid path\n" },
        { "GET", "/raft/stream/message", "", 404, "invalid path\n" },
        { "GET", "/raft/stream/message/me", "", 404, "invalid from\n" },
        { "GET", "/raft/stream/message/dead", "", 410, "removed member\n" },
        { "GET", "/raft/stream/msgapp/77", "X-PeerURLs=", 404, "error sender not found\n" },
        { "GET", "/raft/stream/msgapp/321b4ccd5c32edea", "X-Raft-To=1", 412, "to field mismatch\n" },
        { "GET", "/raft/stream/msgapp/321b4ccd5c32edea", "X-Raft-To=", 412, "to field mismatch\n" },
        { "GET", "/health", "", 404, "404 page not found\n" },
        { "GET", "/metrics", "", 404, "404 page not found\n" },
    };

    [Theory]
    [MemberData(nameof(Refused))]
    public async Task A_request_is_refused_as_etcd_does(string method, string path, string headers, int status, string text)
    {
        await using var peer = await TestPeer.StartAsync(Self);
        using var fake = new FakeMember();
        peer.Knows((FakeMember.Id, fake.Url));
        peer.Receiver.Removed[0xdead] = true;
        var sent = new Dictionary<string, string>
        {
            ["X-Server-From"] = $"{FakeMember.Id:x}", ["X-Server-Version"] = "3.6.14", ["X-Min-Cluster-Version"] = "3.0.0",
            ["X-Etcd-Cluster-ID"] = Cluster, ["X-Raft-To"] = $"{Self:x}",
        };
        foreach (var header in headers.Split('|', StringSplitOptions.RemoveEmptyEntries).Select(h => h.Split('=')))
            sent[header[0]] = header[1];

        using var http = await RawHttp.ConnectAsync(peer.Url);
        var head = string.Concat(sent.Where(h => h.Value.Length > 0).Select(h => $"{h.Key}: {h.Value}\r\n"));
        await http.WriteAsync($"{method} {path} HTTP/1.1\r\nHost: x\r\n{head}Content-Length: 0\r\n\r\n");
        await http.ReadHeadAsync();
        Assert.StartsWith($"HTTP/1.1 {status} ", http.StartLine, StringComparison.Ordinal);
        Assert.Equal(text, Encoding.UTF8.GetString(await http.ReadWholeBodyAsync()));
        Assert.Equal(Cluster, http.Headers["X-Etcd-Cluster-ID"]);
        Assert.Equal("3.6.14", http.Headers["X-Server-Version"]);
        if (status == 405)
            Assert.Equal(method == "GET" ? "POST" : "GET", http.Headers["Allow"]);
    }

    [Fact]
    public async Task The_log_says_who_is_refused_and_what_to_do_but_not_again_and_again()
    {
        var lines = new LogLines();
        await using var log = lines.NewLogger();
        var time = new ManualTimeProvider();
        await using var peer = await TestPeer.StartAsync(Self,
            options => new() { MemberId = options.MemberId, ClusterId = 0xbeef, AdvertisedUrls = options.AdvertisedUrls, Time = time }, log: log);
        using var fake = new FakeMember();
        for (var i = 0; i < 5; i++)
            (await fake.PostAsync(peer.Url, "/raft", [])).Dispose();
        var line = Assert.Single(lines.Events);
        Assert.Equal(LogEventLevel.Warning, line.Level);
        Assert.StartsWith("rejected \"a request\" from a peer: \"cluster ID mismatch: the two members belong to different clusters; compare --initial-cluster", line.RenderMessage(), StringComparison.Ordinal);
        Assert.Equal(
            ("\"321b4ccd5c32edea\"", $"\"{Cluster}\"", "\"beef\""),
            (line.Properties["remote-peer-id"].ToString(), line.Properties["remote-peer-cluster-id"].ToString(), line.Properties["cluster-id"].ToString()));

        time.Advance(TimeSpan.FromSeconds(10));
        (await fake.PostAsync(peer.Url, "/raft", [])).Dispose();
        Assert.Equal("4", lines.Events.Last().Properties["omitted"].ToString());
    }

    [Theory]
    [InlineData("http://127.0.0.1:1", true)]
    [InlineData("unix:///run/x,http://127.0.0.1:1", false)]
    public async Task Who_is_no_member_is_answered_over_TCP_only(string url, bool isAnswered)
    {
        var lines = new LogLines();
        await using var log = lines.NewLogger();
        await using var peer = await TestPeer.StartAsync(Self, log: log);
        using var http = await RawHttp.ConnectAsync(peer.Url);
        await http.WriteAsync(
            $"GET /raft/stream/msgapp/77 HTTP/1.1\r\nHost: x\r\nX-Server-Version: 3.6.14\r\nX-Min-Cluster-Version: 3.0.0\r\nX-Etcd-Cluster-ID: {Cluster}\r\nX-PeerURLs: {url}\r\n\r\n");
        await http.ReadHeadAsync();
        Assert.StartsWith("HTTP/1.1 404 ", http.StartLine, StringComparison.Ordinal);
        Assert.Equal(isAnswered, lines.Texts.Any(static text => text.StartsWith("added remote peer", StringComparison.Ordinal)));
    }

    [Theory]
    [InlineData("http://Node-1:2380", "http://node-1:2380", null)]
    [InlineData("https://[::1]:2380", "https://[::1]:2380", null)]
    [InlineData("http://b%C3%BCcher:2380", "http://bücher:2380", null)]
    [InlineData("unix://localhost:2380", "unix://localhost:2380", "localhost:2380")]
    [InlineData("unixs:///run/a%20b/Ä", "unixs:///run/a b/Ä", "/run/a b/Ä")]
    [InlineData("ftp://a:1", null, null)]
    [InlineData("http://\u0627a:1", null, null)]
    [InlineData("x", null, null)]
    public void Urls_of_sockets_survive_the_way_through_the_http_client(string url, string? text, string? socket)
    {
        Uri? uri = PeerUri.Parse(url);
        Assert.Equal((text, socket), (uri is null ? null : PeerUri.Text(uri), uri is null ? null : PeerUri.SocketOf(uri.Host)));
    }

    /// <summary>
    /// These URLs are in every member's log, so crashing on them would keep all members from starting again.
    /// </summary>
    [Theory]
    [InlineData("unix://")]
    [InlineData("unix://?x")]
    [InlineData("http://member.socket.invalid:2380")]
    [InlineData("http://78.socket\u3002invalid:2380")]
    [InlineData("unix:///run/0123456789012345678901234567890123456789012345678901234567890123456789012345678901234567890123456789012")]
    public async Task A_member_whose_url_nobody_can_use_is_left_out(string url)
    {
        var lines = new LogLines();
        await using var log = lines.NewLogger();
        await using (var peer = await TestPeer.StartAsync(Self, log: log))
        {
            using var fake = new FakeMember();
            peer.Transport.MembersChanged([new() { Id = 0x77, PeerUrls = [url] }, new() { Id = FakeMember.Id, PeerUrls = [fake.Url.ToString()] }], []);
            await Deadline.UntilAsync(() =>
                lines.Texts.Any(static text => text.StartsWith("added peer", StringComparison.Ordinal)));
        }
        Assert.Contains("peer 77 has no usable peer URL", lines.Texts);
        using var inquiry = new ClusterInfoClient(TimeSpan.FromSeconds(5));
        var refused = new List<string>();
        Assert.Empty(await inquiry.AskAsync([url], (refusing, _) => refused.Add(refusing), CancellationToken.None));
        Assert.Equal([url], refused);
    }

    /// <summary>
    /// Members of a new cluster dial each other before all of them know their peers. A peer may connect before its
    /// earlier rejection is read.
    /// </summary>
    [Fact]
    public async Task A_refusal_from_before_a_member_knew_this_one_is_no_warning()
    {
        var lines = new LogLines();
        await using var log = lines.NewLogger();
        await using var peer = await TestPeer.StartAsync(Self, log: log);
        using var fake = new FakeMember();
        peer.Knows((FakeMember.Id, fake.Url));
        using var early = await fake.AcceptAsync("GET /raft/stream/");
        using var connected = await fake.DialStreamAsync(peer.Url, "message", Self);
        await Deadline.UntilAsync(() => lines.Texts.Contains("peer became active"));
        await early.WriteAsync("HTTP/1.1 404 Not Found\r\nContent-Length: 23\r\nConnection: close\r\n\r\nerror sender not found\n");
        await Deadline.UntilAsync(() =>
            lines.Texts.Any(static text => text.Contains("error sender not found", StringComparison.Ordinal)));
        Assert.DoesNotContain(lines.Events, static line => line.Level >= LogEventLevel.Warning);
    }

    [Fact]
    public async Task A_member_that_does_not_start_is_warned_of_after_a_while()
    {
        var lines = new LogLines();
        await using var log = lines.NewLogger();
        var time = new ManualTimeProvider();
        await using var peer = await TestPeer.StartAsync(Self,
            options => new() { MemberId = options.MemberId, ClusterId = options.ClusterId, AdvertisedUrls = options.AdvertisedUrls, Time = time }, log: log);
        using var fake = new FakeMember();
        var url = fake.Url;
        fake.StopListening();
        peer.Knows((FakeMember.Id, url));
        await Deadline.UntilAsync(() =>
            lines.Texts.Any(text => text.StartsWith("waiting for peer ", StringComparison.Ordinal)));
        Assert.DoesNotContain(lines.Events, static line => line.Level >= LogEventLevel.Warning);
        // The prober may be the first to warn.
        await Deadline.UntilAsync(() =>
        {
            time.Advance(TimeSpan.FromSeconds(1));
            return lines.Events.Any(line => line.Level == LogEventLevel.Warning
                && line.RenderMessage().StartsWith($"cannot connect to peer \"{url.ToString().TrimEnd('/')}\"", StringComparison.Ordinal));
        });
    }

    [Theory]
    [InlineData(ReceiveResult.Taken, 204, "")]
    [InlineData(ReceiveResult.Removed, 403, "{\"message\":\"cannot process message from removed member\"}")]
    [InlineData(ReceiveResult.Refused, 403, "{\"message\":\"cannot process message to mismatch member\"}")]
    [InlineData(ReceiveResult.Stopped, 500, "error processing raft message\n")]
    public async Task A_posted_message_is_answered_by_what_became_of_it(ReceiveResult verdict, int status, string text)
    {
        await using var peer = await TestPeer.StartAsync(Self);
        peer.Receiver.Verdict = verdict;
        using var fake = new FakeMember();
        using var answer = await fake.PostAsync(peer.Url, "/raft", Convert.FromHexString("081210ceab8b9fbdb095a07118eadbcbe1d599d38d322002"));
        Assert.StartsWith($"HTTP/1.1 {status} ", answer.StartLine, StringComparison.Ordinal);
        if (text.Length > 0)
            Assert.Equal(text, Encoding.UTF8.GetString(await answer.ReadWholeBodyAsync()));
        var (sender, message) = Assert.Single(peer.Receiver.Messages);
        Assert.Equal((FakeMember.Id, EtcdNet.Raft.MessageType.PreVoteResp, 2ul), (sender, message.Type, message.Term));
    }

    [Theory]
    [InlineData("/raft", "0880", "error unmarshalling raft message\n")]
    [InlineData("/raft/snapshot", "00000000000000020803", "wrong raft message type\n")]
    public async Task Bytes_that_are_no_message_are_a_bad_request(string path, string hex, string text)
    {
        await using var peer = await TestPeer.StartAsync(Self);
        using var fake = new FakeMember();
        using var answer = await fake.PostAsync(peer.Url, path, Convert.FromHexString(hex));
        Assert.StartsWith("HTTP/1.1 400 ", answer.StartLine, StringComparison.Ordinal);
        Assert.Equal(text, Encoding.UTF8.GetString(await answer.ReadWholeBodyAsync()));
    }

    [Fact]
    public async Task A_body_that_is_larger_than_any_message_is_refused_unread()
    {
        await using var peer = await TestPeer.StartAsync(Self);
        using var fake = new FakeMember();
        using var answer = await fake.PostAsync(peer.Url, "/raft", [], announced: (512L << 20) + 1);
        Assert.StartsWith("HTTP/1.1 400 ", answer.StartLine, StringComparison.Ordinal);
        Assert.Equal("error reading raft message\n", Encoding.UTF8.GetString(await answer.ReadWholeBodyAsync()));
    }

    [Fact]
    public async Task A_snapshot_that_breaks_off_is_a_bad_request()
    {
        await using var peer = await TestPeer.StartAsync(Self);
        using var fake = new FakeMember();
        using var answer = await fake.PostAsync(peer.Url, "/raft/snapshot", Convert.FromHexString("00000000000000ff0807"));
        Assert.StartsWith("HTTP/1.1 400 ", answer.StartLine, StringComparison.Ordinal);
        Assert.StartsWith("failed to read raft message", Encoding.UTF8.GetString(await answer.ReadWholeBodyAsync()), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_probe_is_answered()
    {
        await using var peer = await TestPeer.StartAsync(Self);
        using var http = await RawHttp.ConnectAsync(peer.Url);
        await http.WriteAsync("GET /raft/probing HTTP/1.1\r\nHost: x\r\n\r\n");
        await http.ReadHeadAsync();
        Assert.Matches("""^\{"OK":true,"Now":"20\d\d-\d\d-\d\dT\d\d:\d\d:\d\d\.\d+Z"\}$""", Encoding.UTF8.GetString(await http.ReadWholeBodyAsync()));
    }
}
