using EtcdNet.Core.Auth;
using EtcdNet.Testing;

namespace EtcdNet.Core.Tests.Auth;

/// <summary>Tests the queue in which logins wait for their password check.</summary>
public sealed class FairSemaphoreTests
{
    [Fact]
    public async Task A_client_passes_the_backlog_of_one_that_has_filled_the_queue()
    {
        var semaphore = new FairSemaphore(slots: 1, waitersMax: 4);
        Assert.True(await WaitAsync(semaphore, "flooder"));
        Task<bool>[] flood = [.. Enumerable.Range(0, 4).Select(_ => WaitAsync(semaphore, "flooder"))];
        Assert.False(await WaitAsync(semaphore, "flooder"));

        Task<bool> other = WaitAsync(semaphore, "other");
        Assert.False(await flood[3]);
        Assert.False(await WaitAsync(semaphore, "flooder"));
        foreach (Task<bool> next in (Task<bool>[])[flood[0], other, flood[1], flood[2]])
        {
            Assert.False(next.IsCompleted);
            semaphore.Release();
            Assert.True(await next);
        }
    }

    [Fact]
    public async Task A_client_with_one_waiter_is_never_evicted()
    {
        var semaphore = new FairSemaphore(slots: 0, waitersMax: 1);
        Task<bool> first = WaitAsync(semaphore, "first");
        Assert.False(await WaitAsync(semaphore, "second"));
        semaphore.Release();
        Assert.True(await first);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task Cancellations_and_evictions_neither_lose_nor_add_slots(int seed)
    {
        var semaphore = new FairSemaphore(slots: 1, waitersMax: 4);
        int holders = 0;
        await Task.WhenAll(Enumerable.Range(0, 10).Select(i => Task.Run(() => UseAsync(new Random((seed * 10) + i)))))
            .WaitAsync(Deadline.Limit);

        Assert.True(await WaitAsync(semaphore, "last"));
        for (int i = 0; i < 4; i++)
            Assert.False(semaphore.WaitAsync("last", CancellationToken.None).IsCompleted);
        Assert.False(await WaitAsync(semaphore, "last"));

        async Task UseAsync(Random random)
        {
            for (int i = 0; i < 500; i++)
            {
                using var cancellation = new CancellationTokenSource();
                Task<bool> wait = semaphore.WaitAsync($"client-{random.Next(3)}", cancellation.Token);
                await Task.Yield();
                if (random.Next(3) == 0)
                    await cancellation.CancelAsync();
                await Task.WhenAny(wait);
                if (wait.IsCanceled || !await wait)
                    continue;
                Assert.Equal(1, Interlocked.Increment(ref holders));
                await Task.Yield();
                Interlocked.Decrement(ref holders);
                semaphore.Release();
            }
        }
    }

    [Theory]
    [InlineData("ann", "[::1]:2000", true)]
    [InlineData("bob", "[::1]:1000", false)]
    [InlineData("ann", "[::2]:1000", false)]
    [InlineData("ann", "@", false)]
    public void A_login_client_is_a_user_at_an_address(string user, string remote, bool isSame) =>
        Assert.Equal(isSame, Passwords.ClientOf(user, remote) == Passwords.ClientOf("ann", "[::1]:1000"));

    private static Task<bool> WaitAsync(FairSemaphore semaphore, string client) =>
        semaphore.WaitAsync(client, CancellationToken.None).WaitAsync(Deadline.Limit);
}
