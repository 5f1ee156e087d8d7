using EtcdNet.Epoll.Sockets;

namespace EtcdNet.Epoll.Tests.Sockets;

public sealed class PipeBypassTests
{
    private readonly PipeBypass _bypass = new() { Reader = static bytes => bytes.Length / 4 * 4 };

    [Fact]
    public async Task Bytes_go_past_the_pipe_only_while_its_reader_waits()
    {
        Assert.Equal(4, Piped(4));
        _bypass.Open(consumed: 4);
        Assert.Equal(0, Piped(8));
        await _bypass.CloseAsync();
        Assert.Equal(4, Piped(4));
    }

    [Fact]
    public async Task No_byte_overtakes_one_that_is_in_the_pipe()
    {
        _bypass.Open(consumed: 0);
        Assert.Equal([5, 6], _bypass.Offer(new byte[] { 1, 2, 3, 4, 5, 6 }).ToArray());
        Assert.Equal(4, Piped(4));
        await _bypass.CloseAsync();
        _bypass.Open(consumed: 4);
        Assert.Equal(6, Piped(6));
        await _bypass.CloseAsync();
        _bypass.Open(consumed: 12);
        Assert.Equal(0, Piped(4));
    }

    [Fact]
    public void A_reader_that_is_woken_during_a_call_waits_for_its_end()
    {
        Task? closing = null;
        _bypass.Reader = bytes =>
        {
            closing = _bypass.CloseAsync();
            Assert.False(closing.IsCompleted);
            return bytes.Length;
        };
        _bypass.Open(consumed: 0);
        Assert.Equal(0, Piped(4));
        Assert.True(closing!.IsCompleted);
        Assert.Equal(4, Piped(4));
        _bypass.Open(consumed: 4);
        Assert.Equal(0, Piped(4));
    }

    private int Piped(int bytes) => _bypass.Offer(new byte[bytes]).Length;
}
