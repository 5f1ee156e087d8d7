using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace EtcdNet.Client.Extensions.Internal;

/// <summary>Keeps a URL in the key <c>FOLDER/LEASE</c>, but only while the application's server listens.</summary>
internal sealed partial class Registration(
    EtcdClient client, string folder, string url, TimeSpan? ttl, ILogger logger)
    : BackgroundService, IHostedLifecycleService
{
    private readonly TaskCompletionSource _started = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public Task StartingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken)
    {
        _started.TrySetResult();
        return Task.CompletedTask;
    }

    public Task StoppingAsync(CancellationToken cancellationToken) => StopAsync(cancellationToken);

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    protected override Task ExecuteAsync(CancellationToken stoppingToken) =>
        Repetition.RunAsync($"the registration in {folder}", RegisterAsync, logger, stoppingToken);

    [LoggerMessage(LogLevel.Information, "registered {Url} in {Folder}")]
    private static partial void LogRegistered(ILogger logger, string url, string folder);

    private async Task RegisterAsync(CancellationToken stopping)
    {
        await _started.Task.WaitAsync(stopping).ConfigureAwait(false);
        await using Session session = await client.OpenSessionAsync(ttl, stopping).ConfigureAwait(false);
        Bytes key = $"{folder}{session.LeaseId:x}";
        await session.PutAsync(key, url, stopping).ConfigureAwait(false);
        LogRegistered(logger, url, folder);
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(stopping, session.Lost);
        await WaitForDeletionAsync(key, ended.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!stopping.IsCancellationRequested)
            logger.LogWarning("lost the registration of {Url} in {Folder}", url, folder);
    }

    private async Task WaitForDeletionAsync(Bytes key, CancellationToken ended)
    {
        try
        {
            await client.FollowAsync(key, ended).AnyAsync(state => !state.ContainsKey(key), ended)
                .ConfigureAwait(false);
        }
        catch (EtcdClientException error)
        {
            // The user may be allowed only to write the key.
            logger.LogWarning(error, "cannot watch {Key}, so it is not restored if someone deletes it", key);
            await Task.Delay(Timeout.Infinite, ended).ConfigureAwait(false);
        }
    }
}
