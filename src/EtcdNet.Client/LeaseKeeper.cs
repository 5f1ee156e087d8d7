using EtcdNet.Protocol.Etcdserverpb;

namespace EtcdNet.Client;

/// <summary>Renews a lease three times per TTL, or five times if its holder needs notice of the end.</summary>
/// <param name="client">A client for renewals only, because a slow one makes it leave its member.</param>
/// <param name="id">The ID of the lease.</param>
internal sealed class LeaseKeeper(ClusterClient client, long id)
{
    private const double IntervalSecondsMax = 3600;

    private static readonly TimeSpan s_retryDelay = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan s_reconnectTime = TimeSpan.FromSeconds(2);

    private readonly TimeProvider _time = client.Options.Time;
    private volatile Confirmation _last = new(0, client.Options.Time.GetTimestamp());

    /// <summary>Whether the holder needs time to stop its work before the lease can expire.</summary>
    public bool NeedsNotice { get; init; }

    /// <summary>The last part of the TTL, in which the holder stops its work.</summary>
    public TimeSpan Notice => NeedsNotice ? Interval : TimeSpan.Zero;

    /// <summary>How long the lease lasts at least, unless it is revoked. Any thread can read this.</summary>
    public TimeSpan Remaining => _last.RemainingOn(_time);

    /// <summary>The time between renewals.</summary>
    public TimeSpan Interval =>
        TimeSpan.FromSeconds(Math.Min(_last.Ttl / (NeedsNotice ? 5.0 : 3.0), IntervalSecondsMax));

    /// <summary>Limits a dial timeout, so that an endpoint that does not respond leaves time for another.</summary>
    public static TimeSpan LimitDial(TimeSpan timeout, long ttl)
    {
        double limit = Math.Clamp(ttl / 5.0, s_reconnectTime.TotalSeconds, IntervalSecondsMax);
        return timeout > TimeSpan.Zero && timeout.TotalSeconds < limit ? timeout : TimeSpan.FromSeconds(limit);
    }

    /// <summary>Records the TTL in the response to a request that was sent at the timestamp.</summary>
    public void Confirm(long ttl, long sentAt) => _last = new(ttl, sentAt);

    /// <summary>Renews the lease. Returns true if it has ended, and false if the caller has stopped.</summary>
    /// <param name="renewed">Receives each renewal, and returns whether to continue.</param>
    /// <param name="failed">Receives each failure, and returns whether to continue instead of throwing it.</param>
    /// <param name="cancellation">Stops the renewals.</param>
    public async Task<bool> RunAsync(
        Func<LeaseKeepAliveResponse, bool> renewed, Func<ClientCallException, bool> failed,
        CancellationToken cancellation)
    {
        while (true)
        {
            try
            {
                LeaseKeepAliveResponse lease = await client
                    .RunAsync(member => RenewAsync(member, cancellation), cancellation).ConfigureAwait(false);
                if (lease.TTL <= 0 || !renewed(lease))
                    return lease.TTL <= 0;
                client.WaitForMembers = TimeSpan.Zero;
                // A slow response has already used a part of the interval.
                TimeSpan pause = Interval - _time.GetElapsedTime(_last.SentAt);
                await Task.Delay(pause > TimeSpan.Zero ? pause : TimeSpan.Zero, _time, cancellation)
                    .ConfigureAwait(false);
            }
            catch (ClientCallException error) when (failed(error))
            {
                await Task.Delay(s_retryDelay, _time, cancellation).ConfigureAwait(false);
            }
        }
    }

    private async Task<LeaseKeepAliveResponse> RenewAsync(ClientConnection member, CancellationToken cancellation)
    {
        using var timeout = new CancellationTokenSource(Timeout.InfiniteTimeSpan, _time);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation, timeout.Token);
        // A member that stops responding must leave time to try another one. A single endpoint may be a load
        // balancer, so it gets one new connection if the lease leaves enough time for that.
        if (client.Options.Endpoints.Count > 1 ? _last.Ttl > 0 : Remaining - Notice > Interval + s_reconnectTime)
            timeout.CancelAfter(Interval);
        long sentAt = _time.GetTimestamp();
        LeaseKeepAliveResponse lease = await member
            .CallAsync(EtcdMethods.LeaseKeepAliveOnce, new() { ID = id }, limit.Token).ConfigureAwait(false);
        Confirm(lease.TTL, sentAt);
        return lease;
    }

    private sealed record Confirmation(long Ttl, long SentAt)
    {
        public TimeSpan RemainingOn(TimeProvider time) => TimeSpan.FromSeconds(Ttl) - time.GetElapsedTime(SentAt);
    }
}
