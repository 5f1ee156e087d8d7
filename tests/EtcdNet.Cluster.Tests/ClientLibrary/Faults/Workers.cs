using System.Collections.Concurrent;
using EtcdNet.Testing.Clusters;

namespace EtcdNet.Cluster.Tests.ClientLibrary.Faults;

/// <summary>Loops that run in the background until disposal. Thread-safe.</summary>
internal sealed class Workers : IAsyncDisposable
{
    private readonly CancellationTokenSource _stop = new();
    private readonly ConcurrentQueue<Task> _running = new();

    public void Start(Func<CancellationToken, Task> work) => _running.Enqueue(Task.Run(async () =>
    {
        try
        {
            await work(_stop.Token);
        }
        catch (OperationCanceledException error) when (!_stop.IsCancellationRequested)
        {
            throw new InvalidOperationException("a call was canceled, but not by its caller", error);
        }
        catch (OperationCanceledException)
        {
            // This is how a loop ends.
        }
    }));

    public void ThrowIfFailed() => _running.FirstOrDefault(static task => task.IsFaulted)?.GetAwaiter().GetResult();

    /// <summary>Stops the loops, and throws their first failure.</summary>
    public async Task StopAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_running).WaitAsync(ProcessCluster.Limit);
    }

    public async ValueTask DisposeAsync()
    {
        // A failure here would hide the one that ended the test.
        await StopAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _stop.Dispose();
    }
}
