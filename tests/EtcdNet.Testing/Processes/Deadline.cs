using System.Diagnostics;
using System.Runtime.CompilerServices;

namespace EtcdNet.Testing.Processes;

/// <summary>
/// Waits for a condition by polling instead of sleeping for a fixed time. A timeout reports the condition.
/// </summary>
public static class Deadline
{
    private const int YieldsMax = 100;

    /// <summary>The timeout for something that normally happens at once. It is generous on a busy machine.</summary>
    public static TimeSpan Limit { get; } = TimeSpan.FromSeconds(60);

    /// <summary>Waits until another thread makes a condition true, by default for the <see cref="Limit"/>.</summary>
    /// <exception cref="TimeoutException">The condition did not hold in time.</exception>
    public static async Task UntilAsync(
        Func<bool> condition,
        [CallerArgumentExpression(nameof(condition))] string awaited = "",
        TimeSpan? limit = null)
    {
        // Most waits are short. A long one must leave the processor to the threads that it waits for.
        for (int checks = 0; checks < YieldsMax; checks++)
        {
            if (condition())
                return;
            await Task.Yield();
        }

        await PollAsync(() => Task.FromResult(condition()), limit ?? Limit, () => awaited, pauseMilliseconds: 2);
    }

    /// <summary>Polls a condition in another process every 20 ms until it is true.</summary>
    /// <exception cref="TimeoutException">The condition did not hold within <paramref name="limit"/>.</exception>
    public static Task UntilAsync(
        Func<Task<bool>> condition,
        TimeSpan limit,
        [CallerArgumentExpression(nameof(condition))] string awaited = "") =>
        UntilAsync(condition, limit, () => awaited);

    /// <summary>Polls a condition, whose description can include the last observation.</summary>
    /// <exception cref="TimeoutException">The condition did not hold within <paramref name="limit"/>.</exception>
    public static Task UntilAsync(Func<Task<bool>> condition, TimeSpan limit, Func<string> describe) =>
        PollAsync(condition, limit, describe, pauseMilliseconds: 20);

    private static async Task PollAsync(
        Func<Task<bool>> condition, TimeSpan limit, Func<string> describe, int pauseMilliseconds)
    {
        var watch = Stopwatch.StartNew();
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(pauseMilliseconds));
        while (!await condition())
        {
            if (watch.Elapsed > limit)
                throw new TimeoutException($"waited {limit.TotalSeconds:0.#} s in vain for: {describe()}");
            await timer.WaitForNextTickAsync();
        }
    }
}
