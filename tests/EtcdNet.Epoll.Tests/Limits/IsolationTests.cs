using EtcdNet.Epoll.Protocol;
using static EtcdNet.Epoll.Tests.TestApplication;
using static EtcdNet.Epoll.Tests.Wire;

namespace EtcdNet.Epoll.Tests.Limits;

/// <summary>A stream that stalls affects no other stream, and a connection that fails no other connection.</summary>
public sealed class IsolationTests
{
    [Fact]
    public async Task A_flood_of_window_changes_closes_the_connection()
    {
        await using var server = new TestServer();
        using TestClient client = await server.ConnectAsync();
        await client.ExchangeAsync(Enumerable.Range(0, 100).Select(static i => Open((2 * i) + 1)));
        Frame[] changes = [.. Enumerable.Range(0, 1000).Select(static i => Setting(4, 65_536 + (i % 2)))];
        Assert.Null(await client.ExchangeAsync(changes));
        for (int round = 0; round < 1000 && !client.IsClosed; round++)
            await client.ExchangeAsync(changes);
        Assert.Equal([new Rejection(0, Http2Error.EnhanceYourCalm)], client.Rejections);
    }

    [Fact]
    public async Task A_wait_for_room_ends_although_the_send_buffer_is_refilled()
    {
        var sending = new TaskCompletionSource();
        SendBuffer? buffer = null;
        buffer = new SendBuffer(new Lock(), _ => new ValueTask(sending.Task), Refill, static () => { });
        buffer.Reserve(100);
        buffer.Flush();
        Task room = buffer.WhenLeftAsync(50);
        Assert.False(room.IsCompleted);
        sending.SetResult();
        await room.WaitAsync(TimeSpan.FromSeconds(30));

        void Refill()
        {
            sending = new TaskCompletionSource();
            buffer!.Reserve(10);
        }
    }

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
