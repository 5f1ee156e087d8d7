using Grpc.Core;

namespace EtcdNet.Cli.Migration;

/// <summary>Waits for conditions in other processes.</summary>
/// <param name="timeout">The limit of each wait.</param>
/// <param name="time">The clock.</param>
/// <param name="delay">Pauses between attempts.</param>
internal sealed class Poller(TimeSpan timeout, TimeProvider time, Func<TimeSpan, Task> delay)
{
    private static readonly TimeSpan s_pauseMin = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan s_pauseMax = TimeSpan.FromSeconds(2);

    /// <summary>Pauses briefly.</summary>
    public Task PauseAsync() => delay(s_pauseMin);

    /// <summary>Repeats an attempt until it returns null instead of a problem. Failed calls are problems too.</summary>
    /// <exception cref="MigrationException">The time is up. The message names the last problem.</exception>
    public async Task UntilAsync(Func<Task<string?>> attempt)
    {
        long started = time.GetTimestamp();
        while (true)
        {
            string? problem;
            try
            {
                problem = await attempt().ConfigureAwait(false);
            }
            catch (RpcException error)
            {
                problem = MigrationException.Describe(error);
            }
            if (problem is null)
                return;
            TimeSpan elapsed = time.GetElapsedTime(started);
            if (elapsed >= timeout)
                throw new MigrationException($"--timeout has passed: {problem}");
            // The random factor separates hosts that compete for the lock.
            long ticks = Math.Clamp(elapsed.Ticks / 10, s_pauseMin.Ticks, s_pauseMax.Ticks);
            await delay(TimeSpan.FromTicks(ticks) * (0.5 + Random.Shared.NextDouble())).ConfigureAwait(false);
        }
    }
}
