using EtcdNet.Storage;
using EtcdNet.Storage.Faster;
using Serilog;

namespace EtcdNet.Core.Persistence;

/// <summary>Verifies the part of a large store that startup skipped, and logs the outcome.</summary>
internal sealed class StoreScrub(MemberStorage storage, TimeProvider time, ILogger log)
{
    /// <summary>Completes at once if startup has verified the entire store.</summary>
    public Task RunAsync(CancellationToken cancellation) =>
        storage.Backend is { SkippedBytes: > 0 } store ? ScrubAsync(store, cancellation) : Task.CompletedTask;

    private async Task ScrubAsync(FasterBackend store, CancellationToken cancellation)
    {
        ILogger own = log.ForContext<StoreScrub>();
        own.Information("verifying {Bytes} bytes of the store in the background", store.UnverifiedBytes);
        long started = time.GetTimestamp();
        await store.ScrubAsync(cancellation).ConfigureAwait(false);
        // A snapshot from the leader has replaced the store, so its condition no longer matters.
        if (store != storage.Backend)
            return;
        if (store.Corruption is { } corruption)
        {
            own.Error(
                "the store is damaged: {Damage:l}. Requests for intact records are still served. {Advice:l}",
                corruption.Message, RecoveryHints.WhileRunning);
        }
        else if (store.UnverifiedBytes == 0)
        {
            own.Information("verified the store; took {Took}", time.GetElapsedTime(started));
        }
    }
}
