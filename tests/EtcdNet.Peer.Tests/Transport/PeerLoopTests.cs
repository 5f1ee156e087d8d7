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

    private static Task<TestPeer> StartAsync() => TestPeer.StartAsync(1, static options => new PeerTransportOptions
    {
        MemberId = options.MemberId,
        ClusterId = options.ClusterId,
        AdvertisedUrls = options.AdvertisedUrls,
        StreamBufferBytes = 1000,
        ProbeInterval = TimeSpan.FromMilliseconds(10),
        DialRetryMax = TimeSpan.FromMilliseconds(50),
    });
}
