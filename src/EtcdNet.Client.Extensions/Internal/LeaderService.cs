using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace EtcdNet.Client.Extensions.Internal;

/// <summary>Campaigns in an election, and runs the hosted service with the given key during each term.</summary>
internal sealed partial class LeaderService(
    EtcdClient client, string name, TimeSpan? ttl, IServiceProvider services, object key, ILogger logger)
    : BackgroundService
{
    protected override Task ExecuteAsync(CancellationToken stoppingToken) =>
        Repetition.RunAsync($"the leader service {name}", LeadAsync, logger, stoppingToken);

    [LoggerMessage(LogLevel.Information, "leading {Election} with the fencing token {Token}")]
    private static partial void LogLeading(ILogger logger, string election, long token);

    private async Task LeadAsync(CancellationToken stopping)
    {
        // Disposal is in reverse order, so a successor is admitted only after the service is gone.
        await using Session session = await client.OpenSessionAsync(ttl, stopping).ConfigureAwait(false);
        await using Ownership leadership = await session
            .CampaignAsync(name, $"{Environment.MachineName}:{Environment.ProcessId}", stopping).ConfigureAwait(false);
        await using AsyncServiceScope scope = services.CreateAsyncScope();
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(stopping, leadership.Lost);
        scope.ServiceProvider.GetRequiredService<Term>().Leadership = leadership;
        // The scope disposes what it has resolved in reverse order, and must release the leadership last.
        scope.ServiceProvider.GetRequiredService<Ownership>();
        LogLeading(logger, name, leadership.FencingToken);
        try
        {
            var service = scope.ServiceProvider.GetRequiredKeyedService<IHostedService>(key);
            await RunAsync(service, ended.Token, leadership.Lost).ConfigureAwait(false);
        }
        catch (Exception error)
        {
            if (!ended.IsCancellationRequested || error is not (OperationCanceledException or OwnershipLostException))
                logger.LogError(error, "the leader service {Election} failed; resigning", name);
        }
    }

    private async Task RunAsync(IHostedService service, CancellationToken ended, CancellationToken lost)
    {
        await service.StartAsync(ended).ConfigureAwait(false);
        Task work = (service as BackgroundService)?.ExecuteTask ?? Task.CompletedTask;
        // A service that has finished keeps the leadership, or every process would run it again and again.
        await work.WaitAsync(ended).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (work.IsCompletedSuccessfully)
            await Task.Delay(Timeout.Infinite, ended).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (lost.IsCancellationRequested)
            logger.LogWarning("lost the leadership of {Election}", name);
        // The service must stop completely, or it could overlap with that of the next term.
        await Task.WhenAll(service.StopAsync(CancellationToken.None), work).ConfigureAwait(false);
    }

    /// <summary>Carries the leadership into the scope of its term.</summary>
    internal sealed class Term
    {
        public Ownership? Leadership { get; set; }
    }
}
