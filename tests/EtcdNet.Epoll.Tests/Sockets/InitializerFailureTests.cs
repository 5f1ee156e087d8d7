using System.ComponentModel;
using EtcdNet.Epoll.Sockets;
using EtcdNet.Memory;

namespace EtcdNet.Epoll.Tests.Sockets;

/// <summary>
/// A shortage during a one-time initialization is retried or stops the member. The JSON gateway, for example, parses a
/// large request in <see cref="LargeObjects.Create"/>, and the first one runs the parser's static initializers.
/// </summary>
public sealed class InitializerFailureTests
{
    private const int Large = 1 << 20;

    private Exception? _reported;

    [Fact]
    public void A_lack_of_memory_in_a_static_initializer_is_reported_where_it_would_be_retried()
    {
        using FailureScope scope = NewScope();

        Assert.Throws<TypeInitializationException>(
            static () => LargeObjects.Create(Large, 0, static _ => Dependent<int>.Value));

        Assert.IsType<OutOfMemoryException>(_reported?.GetBaseException());
    }

    [Fact]
    public void A_static_initializer_that_ran_out_of_memory_elsewhere_is_reported_at_its_next_use()
    {
        Assert.Throws<TypeInitializationException>(static () => Exhausted<long>.Value);
        using FailureScope scope = NewScope();

        Assert.Throws<TypeInitializationException>(static () => Exhausted<long>.Value);

        Assert.IsType<OutOfMemoryException>(_reported?.GetBaseException());
    }

    [Fact]
    public void A_lack_of_memory_that_a_Lazy_has_cached_is_reported()
    {
        using FailureScope scope = NewScope();
        var cached = new Lazy<byte[]>(Exhaust);

        Assert.Throws<OutOfMemoryException>(() => LargeObjects.Create(Large, cached, static lazy => lazy.Value));

        Assert.IsType<OutOfMemoryException>(_reported);
    }

    // A restart would not help, and every member would stop for the same cause.
    [Fact]
    public void A_static_initializer_that_fails_for_another_reason_is_not_reported()
    {
        using FailureScope scope = NewScope();

        Assert.Throws<TypeInitializationException>(static () => Misconfigured.Value);

        Assert.Null(_reported);
    }

    [Fact]
    public async Task A_loop_for_outgoing_connections_that_could_not_start_is_started_again()
    {
        const int TooManyOpenFiles = 24;
        int attempts = 0;
        using var streams = new SocketStreams("retried")
        {
            NewLoop = () => ++attempts == 1 ? throw new Win32Exception(TooManyOpenFiles) : new SocketLoop("retried"),
        };
        var work = new Work();

        Assert.Throws<Win32Exception>(() => streams.PostLast(work));
        streams.PostLast(work);

        await work.Done.Task.InTimeAsync();
        Assert.Equal(2, attempts);
    }

    // The runtime rejects an array of this length without trying to allocate it.
    private static byte[] Exhaust() => new byte[int.MaxValue];

    private FailureScope NewScope() => new(ownsProcess: false, error => _reported = error);

    // Each type argument has an initializer of its own.
    private static class Exhausted<T>
    {
        public static readonly byte[] Value = Exhaust();
    }

    private static class Dependent<T>
    {
        public static readonly byte[] Value = Exhausted<T>.Value;
    }

    private static class Misconfigured
    {
        public static readonly Uri Value = new("no URL");
    }

    private sealed class Work : IThreadPoolWorkItem
    {
        public TaskCompletionSource<bool> Done { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public void Execute() => Done.SetResult(true);
    }
}
