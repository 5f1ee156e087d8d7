using System.Diagnostics.CodeAnalysis;

namespace EtcdNet.Client;

/// <summary>A token for users, whose callbacks can neither block nor fail the code that cancels it.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The source has no timer, and its token must remain usable.")]
internal sealed class LossSignal(Action<string> warn)
{
    private readonly CancellationTokenSource _source = new();

    public CancellationToken Token => _source.Token;

    /// <summary>Cancels the token before it returns.</summary>
    /// <param name="isUrgent">Whether the callbacks get a new thread, because the thread pool may be starved.</param>
    public void Fire(bool isUrgent)
    {
        if (_source.IsCancellationRequested)
            return;
        Task callbacks = isUrgent
            ? Task.Factory.StartNew(_source.Cancel, default, TaskCreationOptions.LongRunning, TaskScheduler.Default)
            : _source.CancelAsync();
        SpinWait.SpinUntil(() => _source.IsCancellationRequested);
        _ = callbacks.ContinueWith(
            failed => warn($"A callback of a Lost token has failed: {failed.Exception!.GetBaseException()}"),
            default, TaskContinuationOptions.OnlyOnFaulted, TaskScheduler.Default);
    }
}
