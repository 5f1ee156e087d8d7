using System.Runtime.CompilerServices;
using EtcdNet.Runtime;

namespace EtcdNet.Core.Tests.Scheduling;

/// <summary>Starts each test in the thread pool. xunit starts it where the last one ended, possibly a lane.</summary>
public abstract class StartsInPool : IAsyncLifetime
{
    public async ValueTask InitializeAsync() =>
        await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);

    public ValueTask DisposeAsync()
    {
        GC.SuppressFinalize(this);
        return ValueTask.CompletedTask;
    }
}

/// <summary>Occupies all threads of a lane until it is disposed.</summary>
internal sealed class FullLane : IDisposable
{
    private readonly TaskCompletionSource _released = new();

    /// <summary>
    /// The caller always continues in the pool. It may still be on a thread of another lane, where medium work would
    /// run without queuing.
    /// </summary>
    public static ConfiguredTaskAwaitable<FullLane> OfAsync(LongWork lane) =>
        FillAsync(lane).ConfigureAwait(ConfigureAwaitOptions.ForceYielding);

    public void Dispose() => _released.TrySetResult();

    private static async Task<FullLane> FillAsync(LongWork lane)
    {
        var full = new FullLane();
        for (int i = 0; i < LongWork.ThreadsMax; i++)
        {
            var started = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            _ = Task.Run(() => full.BlockAsync(lane, started));
            await started.Task.WaitAsync(Deadline.Limit).ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        }
        return full;
    }

    private async Task BlockAsync(LongWork lane, TaskCompletionSource started)
    {
        await new LongWork.Turn(lane, CancellationToken.None);
        started.SetResult();
        _released.Task.Wait();
    }
}
