using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Peer.Tests.Support;
using EtcdNet.Peer.Transport;
using EtcdNet.Raft;

namespace EtcdNet.Peer.Tests.Transport;

/// <summary>The loops for a peer hold limited memory and survive unexpected errors.</summary>
public sealed class PeerLoopTests
{
    [Fact]
    public async Task Without_a_stream_queued_entries_are_limited_but_heartbeats_pass()
    {
        await using var peer = await StartAsync();
        using var fake = new FakeMember();
        peer.Knows((FakeMember.Id, fake.Url));
        Entry[] entries = [new(EntryType.Normal, 1, 1, new byte[2000])];

        for (int i = 0; i < 4; i++)
            peer.Transport.Send(new Message { Type = MessageType.App, To = FakeMember.Id, Entries = entries });
        peer.Transport.Send(new Message { Type = MessageType.Heartbeat, To = FakeMember.Id });

        Assert.Equal(3, peer.Receiver.Unreachable.Count);
    }

    [Fact]
    public async Task Probes_continue_after_a_response_that_causes_an_exception()
    {
        await using var peer = await StartAsync();
        using var fake = new FakeMember();
        peer.Knows((FakeMember.Id, fake.Url));

        for (int i = 0; peer.MetricsText().Split('\n').All(static line => !IsSecondProbe(line)); i++)
        {
            Assert.True(i < 500, "only the tests of new connections continue");
            using var probe = await fake.AcceptAsync("GET /raft/probing");
            await probe.WriteAsync("HTTP/1.1 200 OK\r\nContent-Length: 2\r\nConnection: close\r\n\r\n[]");
        }

        static bool IsSecondProbe(string line) =>
            line.Contains("round_trip_time_seconds_count", StringComparison.Ordinal) && line[^1] is >= '2' and <= '9';
    }

    [Theory]
    [InlineData("")]
    [InlineData("0100")] // an incomplete message
    [InlineData("03")] // an invalid message, which ends the stream
    public async Task Posted_work_runs_after_the_messages_of_one_read_whatever_follows_them(string rest)
    {
        const string Append = "01" + "0000000000000000" + "0000000000000004";
        var receiver = new PostingReceiver();
        await using var peer = await TestPeer.StartAsync(1, receiver: receiver, configure: static options => new()
        {
            MemberId = options.MemberId,
            ClusterId = options.ClusterId,
            AdvertisedUrls = options.AdvertisedUrls,
            ReadTimeout = TimeSpan.FromHours(1),
        });
        using var fake = new FakeMember();
        peer.Knows((FakeMember.Id, fake.Url));
        using var stream = await fake.AcceptStreamAsync("msgapp");

        byte[] bytes = Convert.FromHexString(Append + Append + Append + rest);
        await stream.WriteAsync([.. "100\r\n"u8, .. bytes]);

        Assert.Equal(3, await receiver.Ran.Task.WaitAsync(Deadline.Limit));
    }

    private static Task<TestPeer> StartAsync() => TestPeer.StartAsync(1, static options => new PeerTransportOptions
    {
        MemberId = options.MemberId,
        ClusterId = options.ClusterId,
        AdvertisedUrls = options.AdvertisedUrls,
        StreamBufferBytes = 1000,
        ProbeInterval = TimeSpan.FromMilliseconds(10),
        DialRetryMax = TimeSpan.FromMilliseconds(50),
    });

    /// <summary>Posts work for the first message. The work reports how many messages have arrived.</summary>
    private sealed class PostingReceiver : RecordingReceiver, IThreadPoolWorkItem
    {
        public TaskCompletionSource<int> Ran { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public override ReceiveResult Receive(ulong peer, Message message, Action<IThreadPoolWorkItem>? post = null)
        {
            if (Messages.IsEmpty)
                post!(this);
            return base.Receive(peer, message, post);
        }

        public void Execute() => Ran.SetResult(Messages.Count);
    }
}
