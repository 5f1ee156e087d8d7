using EtcdNet.Epoll.Sockets;
using EtcdNet.Memory;

namespace EtcdNet.Epoll.Tests.Sockets;

/// <summary>The failures of an embedded member are reported to it and do not end the process.</summary>
public sealed class FailureScopeTests
{
    private readonly TaskCompletionSource<Exception> _failed = new(TaskCreationOptions.RunContinuationsAsynchronously);

    [Fact]
    public async Task A_caught_lack_of_memory_is_reported_unless_it_is_the_applications()
    {
        using FailureScope scope = await Task.Run(() => new FailureScope(ownsProcess: false, _failed.SetResult));
        Exhaust();
        Assert.False(_failed.Task.IsCompleted);

        scope.Enter();
        await Task.Run(Exhaust);
        Assert.True(_failed.Task.IsCompleted);

        static void Exhaust() => Assert.Throws<OutOfMemoryException>(static () => new byte[int.MaxValue]);
    }

    [Theory]
    [InlineData("timer")]
    [InlineData("pool")]
    [InlineData("loop")]
    public async Task An_unhandled_exception_is_reported(string place)
    {
        using var scope = new FailureScope(ownsProcess: false, _failed.SetResult);
        using var loop = new SocketLoop("scoped");
        var work = new FailingWork();
        TimeSpan never = Timeout.InfiniteTimeSpan;
        using ITimer timer =
            FailureScope.Clock.CreateTimer(_ => work.Execute(), null, place == "timer" ? TimeSpan.Zero : never, never);
        if (place == "pool")
            FailureScope.Queue(scope, work);
        if (place == "loop")
            loop.Post(work);

        Assert.Equal("a bug", (await _failed.Task.InTimeAsync()).Message);
    }

    private sealed class FailingWork : IThreadPoolWorkItem
    {
        public void Execute() => throw new InvalidOperationException("a bug");
    }
}
