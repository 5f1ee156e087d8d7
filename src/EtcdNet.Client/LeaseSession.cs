using EtcdNet.Protocol.Etcdserverpb;
using Grpc.Core;

namespace EtcdNet.Client;

/// <summary>A lease that is renewed in the background until the session is disposed, which revokes it.</summary>
internal sealed class LeaseSession : IAsyncDisposable
{
    private static readonly TimeSpan s_delayMax = TimeSpan.FromHours(1);
    private static readonly TimeSpan s_pollInterval = TimeSpan.FromMilliseconds(50);

    private readonly CancellationTokenSource _ended = new();
    private readonly ClusterClient _client;
    private readonly LeaseKeeper _keeper;
    private readonly Action<string> _warn;
    private readonly Task _renewing;

    private LeaseSession(
        ClusterClient client, LeaseGrantResponse lease, long sentAt, bool needsNotice, Action<string> warn,
        ClusterClient? shared)
    {
        (_client, Id, _warn) = (client, lease.ID, warn);
        ClusterClient renewals = shared ?? (needsNotice ? ForkForNotice(client, lease.TTL) : client.Fork());
        _keeper = new LeaseKeeper(renewals, Id) { NeedsNotice = needsNotice };
        _keeper.Confirm(lease.TTL, sentAt);
        Notice = _keeper.Notice;
        _renewing = RenewAsync(renewals, isShared: shared is not null);
    }

    public long Id { get; }

    /// <inheritdoc cref="LeaseKeeper.Notice"/>
    public TimeSpan Notice { get; }

    /// <inheritdoc cref="LeaseKeeper.Remaining"/>
    public TimeSpan Remaining => _keeper.Remaining;

    /// <summary>Is canceled when the cluster reports that the lease no longer exists, or the renewals stop.</summary>
    public CancellationToken Ended => _ended.Token;

    /// <summary>Creates a client for renewals, on which a silent endpoint leaves time for another.</summary>
    public static ClusterClient ForkForNotice(ClusterClient client, long ttl) => client.Options.Endpoints.Count > 1
        ? client.ForkWithDialTimeout(LeaseKeeper.LimitDial(client.Options.DialTimeout, ttl))
        : client.Fork();

    /// <summary>
    /// Grants a lease. The grant is safe to repeat, because an unused lease just expires. The session has its own
    /// connection for renewals, unless <c>renewals</c> is one that it shares with other sessions.
    /// </summary>
    public static Task<LeaseSession> StartAsync(
        ClusterClient client, long ttl, bool needsNotice, Action<string> warn, ClusterClient? renewals,
        CancellationToken cancellation) =>
        client.RunAsync(async member =>
        {
            long sentAt = client.Options.Time.GetTimestamp();
            LeaseGrantResponse lease =
                await member.CallAsync(EtcdMethods.LeaseGrant, new() { TTL = ttl }, cancellation).ConfigureAwait(false);
            return new LeaseSession(client, lease, sentAt, needsNotice, warn, renewals);
        }, cancellation);

    /// <summary>Waits until the lease is known to last for a while, which after an outage takes a renewal.</summary>
    public async Task ConfirmAsync(CancellationToken cancellation)
    {
        while (Remaining - Notice <= _keeper.Interval)
            await Task.Delay(s_pollInterval, _client.Options.Time, cancellation).ConfigureAwait(false);
        cancellation.ThrowIfCancellationRequested();
    }

    /// <summary>Waits for a task. Returns false earlier if the lease has ended or only the notice remains.</summary>
    public async Task<bool> OutlastsAsync(Task task)
    {
        while (!task.IsCompleted && !Ended.IsCancellationRequested && Remaining - Notice is { Ticks: > 0 } remaining)
        {
            await task.WaitAsync(remaining < s_delayMax ? remaining : s_delayMax, _client.Options.Time, Ended)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        return task.IsCompleted;
    }

    /// <summary>Stops the renewals.</summary>
    public void Stop() => _ = _ended.CancelAsync();

    /// <summary>Revokes the lease, unless it may have expired: its holder must then exit without delay.</summary>
    public async ValueTask DisposeAsync()
    {
        Stop();
        await _renewing.ConfigureAwait(false);
        if (Remaining <= Notice)
            return;
        try
        {
            await _client.RunAsync(
                member => member.CallAsync(EtcdMethods.LeaseRevoke, new() { ID = Id }, default),
                _client.Options.RequestTimeout, default).ConfigureAwait(false);
        }
        catch (ObjectDisposedException)
        {
            // The client was disposed first, so the lease has to expire.
        }
        catch (ClientCallException error)
        {
            if (error.StatusCode != StatusCode.NotFound)
                _warn($"the next candidate must wait until lease {Id:x} expires: {error.Message}");
        }
    }

    // Renewals continue through any outage, because a new leader extends all leases.
    private async Task RenewAsync(ClusterClient renewals, bool isShared)
    {
        bool isFailing = false;
        try
        {
            renewals.WaitForMembers = TimeSpan.Zero;
            await _keeper.RunAsync(_ => Note(null), Note, Ended).ConfigureAwait(false);
        }
        catch (Exception error) when (error is OperationCanceledException or ObjectDisposedException)
        {
            // The session or its client is being disposed.
        }
        finally
        {
            if (!isShared)
                renewals.Dispose();
            Stop();
        }

        bool Note(ClientCallException? error)
        {
            if (error is not null && !isFailing)
                _warn($"cannot renew the lease: {error.Message}");
            isFailing = error is not null;
            return true;
        }
    }
}
