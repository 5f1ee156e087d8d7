using System.Diagnostics;
using EtcdNet.Client;
using EtcdNet.Protocol.Etcdserverpb;
using Grpc.Core;

namespace EtcdNet.Cli.Client;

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
        ClusterClient client, LeaseGrantResponse lease, long sentAt, bool needsNotice, Action<string> warn)
    {
        (_client, Id, _warn) = (client, lease.ID, warn);
        ClusterClient renewals = needsNotice && client.Options.Endpoints.Count > 1
            ? client.ForkWithDialTimeout(LeaseKeeper.LimitDial(client.Options.DialTimeout, lease.TTL))
            : client.Fork();
        _keeper = new LeaseKeeper(renewals, Id) { NeedsNotice = needsNotice };
        _keeper.Confirm(lease.TTL, sentAt);
        Notice = _keeper.Notice;
        _renewing = RenewAsync(renewals);
    }

    public long Id { get; }

    /// <inheritdoc cref="LeaseKeeper.Notice"/>
    public TimeSpan Notice { get; }

    /// <inheritdoc cref="LeaseKeeper.Remaining"/>
    public TimeSpan Remaining => _keeper.Remaining;

    /// <summary>Is canceled when the cluster reports that the lease no longer exists.</summary>
    public CancellationToken Ended => _ended.Token;

    /// <summary>Grants a lease. The grant is safe to repeat, because an unused lease just expires.</summary>
    public static Task<LeaseSession> StartAsync(
        ClusterClient client, long ttl, bool needsNotice, Action<string> warn, CancellationToken cancellation) =>
        client.RunAsync(async member =>
        {
            long sentAt = Stopwatch.GetTimestamp();
            LeaseGrantResponse lease =
                await member.CallAsync(EtcdMethods.LeaseGrant, new() { TTL = ttl }, cancellation).ConfigureAwait(false);
            return new LeaseSession(client, lease, sentAt, needsNotice, warn);
        }, cancellation);

    /// <summary>Waits until the lease is known to last for a while, which after an outage takes a renewal.</summary>
    public async Task ConfirmAsync(CancellationToken cancellation)
    {
        while (Remaining - Notice <= _keeper.Interval)
            await Task.Delay(s_pollInterval, cancellation).ConfigureAwait(false);
        cancellation.ThrowIfCancellationRequested();
    }

    /// <summary>Waits for a task. Returns false earlier if the lease has ended or only the notice remains.</summary>
    public async Task<bool> OutlastsAsync(Task task)
    {
        while (!task.IsCompleted && !Ended.IsCancellationRequested && Remaining - Notice is { Ticks: > 0 } remaining)
        {
            await task.WaitAsync(remaining < s_delayMax ? remaining : s_delayMax, Ended)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        return task.IsCompleted;
    }

    /// <summary>Revokes the lease, unless it may have expired: its holder must then exit without delay.</summary>
    public async ValueTask DisposeAsync()
    {
        await _ended.CancelAsync().ConfigureAwait(false);
        await _renewing.ConfigureAwait(false);
        _ended.Dispose();
        if (Remaining <= Notice)
            return;
        _client.WaitForLimits = _client.WaitForMembers = _client.Options.RequestTimeout;
        try
        {
            await _client.ReadAsync(EtcdMethods.LeaseRevoke, new() { ID = Id }).ConfigureAwait(false);
        }
        catch (ClientCallException error)
        {
            if (error.StatusCode != StatusCode.NotFound)
                _warn($"the next candidate must wait until lease {Id:x} expires: {error.Message}");
        }
    }

    // Renewals continue through any outage, because a new leader extends all leases.
    private async Task RenewAsync(ClusterClient renewals)
    {
        bool isFailing = false;
        try
        {
            renewals.WaitForMembers = TimeSpan.Zero;
            await _keeper.RunAsync(_ => Note(null), Note, Ended).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // The session is being disposed.
        }
        finally
        {
            renewals.Dispose();
            await _ended.CancelAsync().ConfigureAwait(false);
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
