using EtcdNet.Http2.Protocol;
using static EtcdNet.Http2.Tests.TestApplication;
using static EtcdNet.Http2.Tests.Wire;

namespace EtcdNet.Http2.Tests.Limits;

/// <summary>A stream that stalls affects no other stream, and a connection that fails no other connection.</summary>
public sealed class IsolationTests
{
    [Fact]
    public async Task Streams_that_are_not_read_leave_credit_for_the_others()
    {
        const int Stalled = 48, Bytes = Http2Connection.StreamWindowBytes;
        await using var server = new TestServer();
        using TestClient client = await server.ConnectAsync();
        await client.ExchangeAsync();
        long sent = 0;
        // The streams that are read send more than the stalled ones have left of the initial window.
        for (int i = 0; i < Stalled + 40; i++)
        {
            int id = (2 * i) + 1;
            Assert.InRange(client.Granted - sent, Bytes, Http2Connection.WindowBytes);
            await client.ExchangeAsync([Open(id, i < Stalled ? Wait : Echo), .. Fill(id, Bytes), Data(id, 0, true)]);
            sent += Bytes;
            if (i >= Stalled)
                Assert.EndsWith($"body={Bytes}/0", (await client.ReadResponseAsync(id)).Body);
        }
        Assert.Empty(client.Rejections);
    }

    [Fact]
    public async Task An_unexpected_exception_closes_its_connection_and_is_reported()
    {
        await using var server = new TestServer();
        using TestClient failing = await server.ConnectAsync();
        using TestClient other = await server.ConnectAsync();
        await failing.ExchangeAsync(Request(1, Wait), Request(3, FailLate));
        await failing.ReadUntilAsync(static () => false);
        Assert.True(server.Errors.TryDequeue(out Exception? error));
        Assert.Equal(FailLate, error.Message);
        await Eventually.TrueAsync(() => server.Application.Running == 0, "the other request is aborted");
        await other.ExchangeAsync(Request(1));
        await other.ReadResponseAsync(1);
    }
}
