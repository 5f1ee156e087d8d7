using System.IO.Pipelines;
using System.Net.WebSockets;
using EtcdNet.Api.Gateway;
using EtcdNet.Api.Http;

namespace EtcdNet.Host.Tests.Http.Gateway;

/// <summary>Compares the text frames with those of .NET, and tests their order with control frames.</summary>
public sealed class WebSocketConnectionTests
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);

    [Fact]
    public async Task Frames_have_the_same_bytes_as_those_of_the_runtime()
    {
        var random = new Random(98);
        using MemoryStream actual = new(), expected = new();
        await using var connection = new WebSocketConnection(actual);
        using var reference = WebSocket.CreateFromStream(expected, new() { IsServer = true });
        int[] edges = [0, 125, 126, HttpResponseWriter.PieceBytes, HttpResponseWriter.PieceBytes + 1, 65_535, 65_536];
        foreach (int length in edges.Concat(Enumerable.Range(0, 200).Select(_ => random.Next(1 << random.Next(19)))))
        {
            byte[] text = random.GetItems("abc{}"u8, length);
            bool endsMessage = random.Next(2) == 0;
            Assert.True(await connection.SendTextAsync(text, endsMessage, CancellationToken.None));
            await reference.SendAsync(text, WebSocketMessageType.Text, endsMessage, CancellationToken.None);
        }
        Assert.Equal(expected.ToArray(), actual.ToArray());
    }

    [Fact]
    public async Task A_close_frame_waits_for_the_frame_in_progress_and_is_the_last()
    {
        var pipe = new Pipe(new PipeOptions(pauseWriterThreshold: 1, resumeWriterThreshold: 1));
        await using var connection = new WebSocketConnection(pipe.Writer.AsStream());
        using var socket = WebSocket.CreateFromStream(connection, new() { IsServer = true });

        Task<bool> sending = connection.SendTextAsync(new byte[1 << 20], true, CancellationToken.None).AsTask();
        Task closing = socket.CloseOutputAsync(WebSocketCloseStatus.NormalClosure, null, CancellationToken.None);
        Assert.True(pipe.Reader.TryRead(out ReadResult unread));
        Assert.Equal(10 + HttpResponseWriter.PieceBytes, unread.Buffer.Length);
        pipe.Reader.AdvanceTo(unread.Buffer.Start);

        using var received = new MemoryStream();
        Task reading = pipe.Reader.CopyToAsync(received);
        await Task.WhenAll(sending, closing).WaitAsync(s_limit);
        Assert.False(await connection.SendTextAsync(new byte[1], true, CancellationToken.None));
        await pipe.Writer.CompleteAsync();
        await reading.WaitAsync(s_limit);
        Assert.Equal([0x88, 2, 0x03, 0xE8], received.ToArray()[(10 + (1 << 20))..]);
    }

    [Fact]
    public async Task Nothing_follows_an_incomplete_frame()
    {
        var pipe = new Pipe(new PipeOptions(pauseWriterThreshold: 1, resumeWriterThreshold: 1));
        await using var connection = new WebSocketConnection(pipe.Writer.AsStream());
        using var cancellation = new CancellationTokenSource();
        Task sending = connection.SendTextAsync(new byte[1 << 20], true, cancellation.Token).AsTask();
        await cancellation.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => sending.WaitAsync(s_limit));
        Assert.False(await connection.SendTextAsync(new byte[1], true, CancellationToken.None));
    }
}
