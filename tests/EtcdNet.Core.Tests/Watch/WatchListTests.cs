using EtcdNet.Core.Calls;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Watch;

/// <summary>Tests the list of a stream's watches that the call context receives.</summary>
public sealed class WatchListTests
{
    [Fact]
    public async Task The_list_is_bounded_and_follows_the_stream_until_it_ends()
    {
        using var world = new WatchWorld();
        using var leave = new CancellationTokenSource();
        var context = new ListedCall { Cancellation = leave.Token };
        var requests = new FakeRequests<WatchRequest>();
        var responses = new FakeResponses<WatchResponse>();
        Task serving = world.Service.WatchAsync(requests, responses, context);
        IWatchList list = Assert.Single(context.Streams);
        foreach (string key in new[] { "a", "long-key", "c" })
        {
            var create = new WatchCreateRequest { Key = Bytes(key), RangeEnd = Bytes("z") };
            requests.Send(new WatchRequest { CreateRequest = create });
            Assert.True((await responses.NextAsync()).Created);
        }

        List<WatchedRange> ranges = [];
        Assert.Equal(3, list.List(ranges, countMax: 2, keyBytesMax: 4));
        WatchedRange[] expected =
        [
            new() { Key = Bytes("a"), RangeEnd = Bytes("z") },
            new() { Key = Bytes("long"), RangeEnd = Bytes("z"), IsTruncated = true },
        ];
        Assert.Equal(expected, ranges);

        ranges.Clear();
        requests.Send(new WatchRequest { CancelRequest = new WatchCancelRequest { WatchId = 0 } });
        Assert.True((await responses.NextAsync()).Canceled);
        Assert.Equal(2, list.List(ranges, countMax: 0, keyBytesMax: 4));

        await leave.CancelAsync();
        await Task.WhenAny(serving);
        Assert.Empty(context.Streams);
        Assert.Equal(0, list.List(ranges, countMax: 2, keyBytesMax: 4));
        Assert.Empty(ranges);
    }

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    private sealed class ListedCall : CallContext
    {
        public List<IWatchList> Streams { get; } = [];

        public override void WatchStreamOpened(IWatchList watches) => Streams.Add(watches);

        public override void WatchStreamClosed(IWatchList watches) => Streams.Remove(watches);
    }
}
