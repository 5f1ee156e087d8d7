using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using Google.Protobuf;

namespace EtcdNet.Conformance.Semantics;

/// <summary>Tests how past events are batched into watch responses.</summary>
public sealed class WatchHistoryTests(ServerFixture fixture) : IClassFixture<ServerFixture>, IDisposable
{
    private const int Revisions = 2100;
    private const int ValueBytes = 2200;
    private const int ResponseRevisionsMax = 1000;

    /// <summary>The default of --max-request-bytes plus 512 KiB.</summary>
    private const int FragmentBytesMax = (3 << 19) + (512 << 10);

    private readonly EtcdClient _client = new(fixture.Server.ClientUrl);

    public void Dispose() => _client.Dispose();

    [Fact]
    public async Task A_thousand_revisions_come_in_one_response_and_in_pieces_only_when_asked_for()
    {
        var value = ByteString.CopyFrom(new byte[ValueBytes]);
        long newest = (await _client.PutAsync("other", "1")).Answer.Header.Revision;
        long first = newest + 1;
        while (newest < first + Revisions - 1)
        {
            int count = (int)Math.Min(100, first + Revisions - 1 - newest);
            var puts = Enumerable.Range(0, count).Select(i => _client.PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8($"past/{i}"), Value = value }));
            newest = (await Task.WhenAll(puts)).Max(static put => put.Answer.Header.Revision);
        }

        List<WatchResponse> whole = await ReadAsync(first, fragment: false);
        Assert.Equal([1000, 1000, 100], whole.Select(static response => response.Events.Count));
        Assert.All(whole, response => Assert.Equal((newest, false), (response.Header.Revision, response.Fragment)));

        List<WatchResponse> pieces = await ReadAsync(first, fragment: true);
        Assert.Equal([true, false, true, false, false], pieces.Select(static response => response.Fragment));
        Assert.Equal(ResponseRevisionsMax, pieces[0].Events.Count + pieces[1].Events.Count);
        Assert.All(pieces, static piece => Assert.InRange(piece.CalculateSize(), 1, FragmentBytesMax));
    }

    private async Task<List<WatchResponse>> ReadAsync(long first, bool fragment)
    {
        using var stream = _client.Watch();
        var create = new WatchCreateRequest
        {
            Key = ByteString.CopyFromUtf8("past/"), RangeEnd = ByteString.CopyFromUtf8("past0"), StartRevision = first, Fragment = fragment,
        };
        stream.Send(new WatchRequest { CreateRequest = create });
        Assert.True((await stream.NextAsync()).Created);
        var responses = new List<WatchResponse>();
        for (long next = first; next < first + Revisions;)
        {
            responses.Add(await stream.NextAsync());
            Assert.All(responses[^1].Events, one => Assert.Equal(next++, one.Kv.ModRevision));
        }
        return responses;
    }
}
