using Microsoft.Extensions.Logging;

namespace EtcdNet.Client.Extensions.Internal;

/// <summary>Keeps background work going through failures.</summary>
internal static class Repetition
{
    private static readonly TimeSpan s_pause = TimeSpan.FromSeconds(1);

    /// <summary>Repeats work until it is canceled, and logs each failure that differs from the previous one.</summary>
    public static async Task RunAsync(
        string subject, Func<CancellationToken, Task> work, ILogger logger, CancellationToken stopping)
    {
        string? previous = null;
        while (!stopping.IsCancellationRequested)
        {
            try
            {
                await work(stopping).ConfigureAwait(false);
                previous = null;
            }
            catch (Exception error)
            {
                if (!stopping.IsCancellationRequested && error.Message != previous)
                    logger.LogWarning(error, "{Subject} failed; retrying", subject);
                previous = error.Message;
            }
            await Task.Delay(s_pause, stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}
