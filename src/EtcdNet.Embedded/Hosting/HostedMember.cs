using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace EtcdNet.Embedded.Hosting;

/// <summary>
/// Runs a member as a hosted service. The member starts on first use, and at the latest before the host's other
/// services start.
/// </summary>
internal sealed class HostedMember(IOptions<EtcdMemberOptions> options, ILoggerFactory loggers) : IHostedLifecycleService, IAsyncDisposable
{
    private readonly Lock _gate = new();
    private readonly CancellationTokenSource _giveUp = new();
    private Task<EtcdMember>? _start;

    /// <summary>
    /// Starts the member and blocks until it serves. This supports constructor injection, which is synchronous and
    /// happens before the host starts any service.
    /// </summary>
    public EtcdMember Started() => Start().GetAwaiter().GetResult();

    /// <inheritdoc/>
    public async Task StartingAsync(CancellationToken cancellationToken)
    {
        await using (cancellationToken.UnsafeRegister(static giveUp => ((CancellationTokenSource)giveUp!).Cancel(), _giveUp))
            await Start().ConfigureAwait(false);
    }

    /// <summary>Starts the member in hosts that do not call <see cref="StartingAsync"/>.</summary>
    public Task StartAsync(CancellationToken cancellationToken) => StartingAsync(cancellationToken);

    /// <inheritdoc/>
    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <inheritdoc/>
    public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <inheritdoc/>
    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <inheritdoc/>
    public Task StoppedAsync(CancellationToken cancellationToken) => DisposeAsync().AsTask();

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        Task<EtcdMember>? start;
        lock (_gate)
            start = _start;
        if (start is null)
            return;
        await _giveUp.CancelAsync().ConfigureAwait(false);
        // A startup failure was already reported to the caller that awaited it.
        await ((Task)start).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (start.IsCompletedSuccessfully)
            await start.Result.DisposeAsync().ConfigureAwait(false);
    }

    private Task<EtcdMember> Start()
    {
        lock (_gate)
            return _start ??= Task.Run(StartMemberAsync);
    }

    private Task<EtcdMember> StartMemberAsync()
    {
        EtcdMemberOptions settings = options.Value;
        settings.LoggerFactory ??= loggers;
        return EtcdMember.StartAsync(settings, _giveUp.Token);
    }
}
