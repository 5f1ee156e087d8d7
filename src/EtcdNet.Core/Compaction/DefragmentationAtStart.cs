using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Errors;
using Serilog;

namespace EtcdNet.Core.Compaction;

/// <summary>
/// Defragments once at startup if enough space can be reclaimed (<c>--bootstrap-defrag-threshold-megabytes</c>).
/// </summary>
/// <param name="thresholdMegabytes">The minimum reclaimable space; 0 disables the feature.</param>
/// <param name="backend">Reports the store's size.</param>
/// <param name="runOnApplier">Queues work for the applier, and returns false if the member is stopping.</param>
/// <param name="defragmentAsync">Starts the defragmentation. Must be called on the applier's thread.</param>
/// <param name="log">The process log.</param>
internal sealed class DefragmentationAtStart(long thresholdMegabytes, IBackend backend, Func<Action, bool> runOnApplier, Func<Task> defragmentAsync, ILogger log)
{
    /// <summary>Runs the defragmentation if it is needed. Reads and writes continue in the meantime.</summary>
    public async Task RunAsync(CancellationToken cancellation)
    {
        if (thresholdMegabytes == 0)
            return;
        (long size, long used) = (backend.SizeInBytes, backend.SizeInUseInBytes);
        ILogger line = log.ForContext<DefragmentationAtStart>().ForContext("CurrentDbSizeBytes", size).ForContext("CurrentDbSizeInUseBytes", used)
            .ForContext("BootstrapDefragThresholdMegabytes", thresholdMegabytes);
        if ((size - used) >> 20 < thresholdMegabytes)
        {
            line.Information("skipping defragmentation");
            return;
        }

        line.Information("defragmenting at startup");
        var done = new TaskCompletionSource<Task>(TaskCreationOptions.RunContinuationsAsynchronously);
        if (!runOnApplier(() => done.SetResult(defragmentAsync())))
            return;
        try
        {
            await done.Task.Unwrap().WaitAsync(cancellation).ConfigureAwait(false);
        }
        catch (EtcdException error)
        {
            line.ForContext("error", error.Message).Warning("failed to defragment at startup");
        }
    }
}
