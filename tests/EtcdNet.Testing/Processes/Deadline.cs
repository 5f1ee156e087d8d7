using System.Diagnostics;
using System.Runtime.CompilerServices;

namespace EtcdNet.Testing.Processes;

/// <summary>
/// Waits for a condition by polling instead of sleeping for a fixed time. A timeout reports the condition.
/// </summary>
public static class Deadline
{
    private const int YieldsMax = 100;
    private const int PauseMillisecondsMax = 500;

    /// <summary>The timeout for something that normally happens at once. It is generous on a busy machine.</summary>
    public static TimeSpan Limit { get; } = TimeSpan.FromSeconds(60);

    /// <summary>
    /// The timeout for a program that compiles or packages. It needs up to a minute of CPU time on a fast machine, and
    /// may get only an eighth of a core beside the other tests.
    /// </summary>
    public static TimeSpan BuildLimit { get; } = TimeSpan.FromMinutes(20);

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

    /// <summary>Polls a condition in another process until it is true.</summary>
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

    /// <summary>Repeats an observation until it meets a condition, and returns it.</summary>
    /// <exception cref="TimeoutException">The condition did not hold within <paramref name="limit"/>.</exception>
    public static async Task<T> UntilAsync<T>(
        Func<Task<T>> observe, Func<T, bool> condition, TimeSpan limit, Func<T, string> describe)
    {
        T seen = default!;
        await UntilAsync(async () => condition(seen = await observe()), limit, () => describe(seen));
        return seen;
    }

    private static async Task PollAsync(
        Func<Task<bool>> condition, TimeSpan limit, Func<string> describe, int pauseMilliseconds)
    {
        var watch = Stopwatch.StartNew();
        for (long began = 0; !await condition(); began = watch.ElapsedMilliseconds)
        {
            if (watch.Elapsed > limit)
                throw new TimeoutException($"waited {limit.TotalSeconds:0.#} s in vain for: {describe()}");
            // An attempt that starts a process or a TLS connection must leave most of the processor to other work.
            long pause = 3 * (watch.ElapsedMilliseconds - began);
            await Task.Delay((int)Math.Clamp(pause, pauseMilliseconds, PauseMillisecondsMax));
        }
    }
}
