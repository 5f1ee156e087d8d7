using System.Buffers;
using System.IO.Pipelines;
using EtcdNet.Epoll.Protocol;

namespace EtcdNet.Epoll.Tests.Protocol;

/// <summary>Tests request data that arrives after the handler has stopped reading.</summary>
public sealed class RequestBodyTests : IDisposable
{
    private readonly CountedMemory _memory = new();

    public void Dispose() => _memory.Dispose();

    /// <summary>The client has not seen the reset yet, and has other calls on the connection.</summary>
    [Fact]
    public void ABodyThatWasCutTakesNoMore()
    {
        RequestBody body = New();
        Assert.True(body.Receive(Bytes(100), isLast: false));
        body.Abort(new IOException("cut"));
        Assert.False(body.Receive(Bytes(100), isLast: false));
        Assert.False(body.Receive(default, isLast: true));
        Assert.Throws<IOException>(() => body.TryRead(out _));
    }

    /// <summary>A truncated body must never look complete, even if the reader has consumed all of it.</summary>
    [Theory]
    [InlineData(100)]
    [InlineData(60)]
    public async Task A_pending_read_fails_when_the_stream_is_reset(int used)
    {
        RequestBody body = New();
        Assert.True(body.Receive(Bytes(100), isLast: false));
        ReadResult read = await body.ReadAsync();
        body.AdvanceTo(read.Buffer.GetPosition(used), read.Buffer.End);
        Task<ReadResult> reading = body.ReadAsync().AsTask();
        body.Abort(new IOException("cut"));
        await Assert.ThrowsAsync<IOException>(() => reading);
    }

    [Fact]
    public void WhatNobodyReadsIsGivenBackAtTheEnd()
    {
        long taken = 0;
        RequestBody body = New(bytes => taken += bytes);
        for (int i = 0; i < 3; i++)
        {
            Assert.True(body.Receive(Bytes(100_000), isLast: false));
            Assert.True(_memory.Rented > 0);
            body.Close();
            Assert.Equal((0, 100_000 * (i + 1)), (_memory.Rented, taken));
            Assert.False(body.Receive(Bytes(1), isLast: false));
            body.Reset();
        }
    }

    [Fact]
    public async Task AWholeBodyThatWasReadIsEmptyAndComplete()
    {
        long taken = 0;
        RequestBody body = New(bytes => taken += bytes);
        body.ReceiveComplete(Bytes(100));
        foreach (int left in (int[])[100, 40, 0, 0])
        {
            ReadResult read = await body.ReadAsync();
            Assert.Equal((left, true), (read.Buffer.Length, read.IsCompleted));
            body.AdvanceTo(read.Buffer.GetPosition(Math.Min(60, left)));
        }
        body.Close();
        Assert.Equal(100, taken);
    }

    private static byte[] Bytes(int count) => new byte[count];

    private RequestBody New(Action<int>? taken = null)
    {
        var body = new RequestBody(_memory, PipeScheduler.ThreadPool, taken ?? (static _ => { }));
        body.Reset();
        return body;
    }
}
