using EtcdNet.Protocol.Etcdserverpb;
using Grpc.Core;

namespace EtcdNet.Client;

/// <summary>
/// A lease that is renewed in the background. Its keys, locks and leaderships end with it. Disposing the session
/// revokes the lease. A session that is lost stays lost, so open a new one. It is thread-safe.
/// </summary>
public sealed class Session : IAsyncDisposable
{
    private const int ClockStackBytes = 256 << 10;

    private readonly LossSignal _lost;
    private readonly Lazy<Task> _disposal;

    // The signals of the session's ownerships. The set is also the lock of the candidates.
    private readonly HashSet<LossSignal> _signals = [];
    private readonly Dictionary<Bytes, Candidate> _candidates = [];

    internal Session(EtcdClient client, LeaseSession lease, Action<string> warn)
    {
        (Client, Lease, Warn, _lost) = (client, lease, warn, new(warn));
        _disposal = new(() => lease.DisposeAsync().AsTask());
        // A timer would be late when the thread pool is starved, which is also when renewals stop.
        new Thread(WatchClock, ClockStackBytes) { IsBackground = true, Name = "etcd session" }.UnsafeStart();
    }

    /// <summary>The ID of the lease.</summary>
    public long LeaseId => Lease.Id;

    /// <summary>
    /// Is canceled when four fifths of the TTL have passed on the local clock without a confirmed renewal, which is
    /// before the lease can have expired. It is also canceled when a renewal finds the lease revoked, and when the
    /// session or its client is disposed.
    /// </summary>
    public CancellationToken Lost => _lost.Token;

    internal EtcdClient Client { get; }

    internal LeaseSession Lease { get; }

    internal Action<string> Warn { get; }

    private double MillisecondsLeft => (Lease.Remaining - Lease.Notice).TotalMilliseconds;

    /// <summary>Puts a key that is deleted when the session ends. Returns the revision.</summary>
    /// <exception cref="OwnershipLostException">The session is lost, and nothing was written.</exception>
    /// <exception cref="UnknownOutcomeException">The key may have been written.</exception>
    public async Task<long> PutAsync(Bytes key, Bytes value, CancellationToken cancellationToken = default)
    {
        if (Lost.IsCancellationRequested)
            throw Lose();
        var put = new PutRequest { Key = key.Wire, Value = value.Wire, Lease = LeaseId };
        try
        {
            return (await Client.Cluster.WriteAsync(EtcdMethods.Put, put, cancellationToken).ConfigureAwait(false))
                .Header.Revision;
        }
        catch (ClientCallException error)
        {
            throw error.StatusCode == StatusCode.NotFound ? Lose() : error.ToPublic();
        }
    }

    /// <summary>
    /// Waits for a lock, through any outage that the session survives. The lock excludes that of etcdctl and Go's
    /// <c>concurrency.Mutex</c>. It is not reentrant: another call for the name waits, even in this session.
    /// </summary>
    /// <param name="name">The name of the lock. Its keys are <c>NAME/LEASE</c>, so put no others under it.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="OwnershipLostException">The session was lost, or its waiting key was deleted.</exception>
    public Task<Ownership> LockAsync(Bytes name, CancellationToken cancellationToken = default) =>
        CampaignAsync(name, "", cancellationToken);

    /// <summary>Waits until this session leads an election. An election is a lock whose holder has a value.</summary>
    /// <param name="name">The name of the election.</param>
    /// <param name="value">What observers see, such as the address of this process.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="OwnershipLostException">The session was lost, or its waiting key was deleted.</exception>
    public async Task<Ownership> CampaignAsync(Bytes name, Bytes value, CancellationToken cancellationToken = default)
    {
        try
        {
            return await Enter(name).AcquireAsync(value.Wire, cancellationToken).ConfigureAwait(false);
        }
        catch (ClientCallException error)
        {
            throw error.StatusCode == StatusCode.NotFound ? Lose() : error.ToPublic();
        }
        catch (OperationCanceledException)
        {
            cancellationToken.ThrowIfCancellationRequested();
            throw Lose();
        }
    }

    /// <summary>Cancels <see cref="Lost"/> and revokes the lease. If that fails, the lease expires.</summary>
    public async ValueTask DisposeAsync()
    {
        End(isUrgent: false);
        await _disposal.Value.ConfigureAwait(false);
    }

    /// <summary>Returns the candidate for a name, and keeps it until the matching <see cref="Exit"/>.</summary>
    internal Candidate Enter(Bytes name)
    {
        lock (_signals)
        {
            if (!_candidates.TryGetValue(name, out Candidate? candidate))
                _candidates[name] = candidate = new(this, name, Client.QueueOf(name));
            candidate.Users++;
            return candidate;
        }
    }

    internal void Exit(Bytes name, LossSignal? signal = null)
    {
        lock (_signals)
        {
            _signals.Remove(signal!);
            if (--_candidates[name].Users == 0)
                _candidates.Remove(name);
        }
    }

    /// <summary>Fires a signal with the session's. A linked token would wait for the user's callbacks.</summary>
    internal void Attach(LossSignal signal)
    {
        lock (_signals)
        {
            Lost.ThrowIfCancellationRequested();
            _signals.Add(signal);
        }
    }

    private OwnershipLostException Lose()
    {
        End(isUrgent: false);
        return new($"The session with lease {LeaseId:x} has ended. Open a new session.");
    }

    private void End(bool isUrgent)
    {
        lock (_signals)
        {
            foreach (LossSignal signal in _signals.Prepend(_lost))
                signal.Fire(isUrgent);
        }
        Lease.Stop();
    }

    private void WatchClock()
    {
        using (Client.Cluster.Closing.UnsafeRegister(_ => Lease.Stop(), null))
        {
            // After each wait, a renewal may have moved the deadline.
            while (!Lease.Ended.IsCancellationRequested && MillisecondsLeft is > 0 and var left)
            {
                var wait = TimeSpan.FromMilliseconds(Math.Min(Math.Ceiling(left), int.MaxValue));
                // The timer follows a clock that a test advances. The timeout needs no thread of the pool.
                using var due = new CancellationTokenSource(wait, Client.Time);
                // If the clock has moved meanwhile, the timer would be late.
                if (left - MillisecondsLeft < 1)
                    WaitHandle.WaitAny([Lease.Ended.WaitHandle, due.Token.WaitHandle], wait);
            }
        }
        End(isUrgent: true);
    }
}
