using System.Diagnostics;
using System.Runtime.CompilerServices;

namespace EtcdNet.Testing.Processes;

/// <summary>
/// Waits for a condition in another process by polling instead of sleeping for a fixed time. A timeout reports the
/// condition.
/// </summary>
public static class Deadline
{
    /// <summary>Polls <paramref name="condition"/> every 20 ms until it is true.</summary>
    /// <exception cref="TimeoutException">The condition did not hold within <paramref name="limit"/>.</exception>
    public static Task UntilAsync(
        Func<Task<bool>> condition,
        TimeSpan limit,
        [CallerArgumentExpression(nameof(condition))] string awaited = "") =>
        UntilAsync(condition, limit, () => awaited);

    /// <summary>Polls a condition, whose description can include the last observation.</summary>
    /// <exception cref="TimeoutException">The condition did not hold within <paramref name="limit"/>.</exception>
    public static async Task UntilAsync(Func<Task<bool>> condition, TimeSpan limit, Func<string> describe)
    {
        var watch = Stopwatch.StartNew();
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(20));
        while (!await condition())
        {
            if (watch.Elapsed > limit)
                throw new TimeoutException($"waited {limit.TotalSeconds:0.#} s in vain for: {describe()}");
            await timer.WaitForNextTickAsync();
        }
    }
}
