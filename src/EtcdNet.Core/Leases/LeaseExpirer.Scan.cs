using EtcdNet.Core.Audit;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;

namespace EtcdNet.Core.Leases;

/// <summary>The periodic scan for leases that have expired or need a checkpoint.</summary>
public sealed partial class LeaseExpirer
{
    /// <summary>
    /// Leases ordered by the time of their next lease checkpoint. As in <see cref="LeaseTimers"/>, outdated items stay
    /// in the queue until they come due or it is rebuilt.
    /// </summary>
    private readonly PriorityQueue<TimedLease, long> _checkpoints = new();

    /// <summary>Records the keys that expire; null for none.</summary>
    internal KeyAudit? Audit { get; init; }

    /// <summary>The maximum number of revocations that one scan proposes.</summary>
    private int RevokesPerScan =>
        Math.Max(1, (int)(_options.RevokesPerSecondMax * _options.ScanInterval.TotalSeconds));

    private void Scan()
    {
        List<TimedLease> expired;
        List<TimedLease> checkpoints;
        var checkpointed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        CancellationToken leading;
        lock (_gate)
        {
            if (_leading is null || _isShuttingDown)
                return;
            leading = _leading.Token;
            long now = _clock.Now;
            expired = TakeExpiredUnderLock(now);
            checkpoints = TakeCheckpointsUnderLock(now);
            foreach (TimedLease lease in checkpoints)
                lease.Checkpointing = checkpointed.Task;
        }
        if (expired.Count > 0)
            _ = RevokeAllAsync(expired, leading);
        if (checkpoints.Count > 0)
            _ = CheckpointAllAsync(checkpoints, checkpointed, leading);
    }

    private List<TimedLease> TakeExpiredUnderLock(long now)
    {
        List<TimedLease> expired = [];
        long again = _clock.After(now, _options.RevokeRetryInterval);
        int budget = Math.Min(RevokesPerScan, _options.RevokesPerSecondMax - _revokesInFlight);
        while (expired.Count < budget && _timers.TakeExpired(now, again) is { } lease)
        {
            lease.Revoking = true;
            expired.Add(lease);
        }
        _revokesInFlight += expired.Count;
        return expired;
    }

    /// <summary>Proposes all revocations concurrently, so that the proposer can batch them.</summary>
    private async Task RevokeAllAsync(List<TimedLease> expired, CancellationToken leading)
    {
        try
        {
            if (await ConfirmedTermAsync(leading) is { } term)
                await Task.WhenAll(expired.Select(lease => RevokeAsync(lease, term, leading)));
        }
        catch (Exception failed) when (failed is EtcdException or OperationCanceledException)
        {
            _log.Debug(failed, "leadership not confirmed, {Count} expired leases will be retried", expired.Count);
        }
        catch (Exception failed)
        {
            _log.Error(failed, "expired leases could not be revoked, trying again");
        }
        finally
        {
            lock (_gate)
                _revokesInFlight -= expired.Count;
        }
    }

    /// <summary>
    /// Confirms leadership with a quorum and returns the term, or null if this member is no longer the leader.
    /// </summary>
    private async ValueTask<ulong?> ConfirmedTermAsync(CancellationToken leading)
    {
        ulong term = _status.Current.Term;
        await _readIndex.WaitAsync(leading);
        ConsensusStatus now = _status.Current;
        return now.IsLeader && now.Term == term && !leading.IsCancellationRequested ? term : null;
    }

    private async Task RevokeAsync(TimedLease lease, ulong term, CancellationToken leading)
    {
        long id = lease.Lease.Id;
        try
        {
            lock (_gate)
            {
                if (!lease.Alive)
                    return; // already revoked; a new lease may have the same ID
                ExpiredTotal++;
            }
            var request = new InternalRaftRequest { LeaseRevoke = new LeaseRevokeRequest { ID = id } };
            ValueTask<IMessage> outcome = _proposer.ProposeAsLeaderAsync(request, term, leading);
            await (Audit?.WatchAsync(outcome, request, null) ?? outcome);
        }
        catch (Exception failed) when (failed is EtcdException or OperationCanceledException)
        {
            // A later scan proposes the revocation again after the retry interval. The failed proposal may still be
            // applied, so the lease cannot be renewed until the outcome is known.
            _log.Debug("failed to revoke expired lease {LeaseId:x}: {Reason}", id, failed.Message);
        }
    }

    private List<TimedLease> TakeCheckpointsUnderLock(long now)
    {
        List<TimedLease> due = [];
        while (_checkpoints.TryPeek(out TimedLease? lease, out long look) && look <= now)
        {
            _checkpoints.Dequeue();
            if (!lease.Alive)
                continue;
            if (lease.NextCheckpoint <= now)
            {
                lease.NextCheckpoint = _clock.After(now, _options.CheckpointInterval);
                if (!PausesCheckpoints && lease.Expiry > now && !lease.Revoking && lease.Checkpointing is null)
                    due.Add(lease);
            }
            _checkpoints.Enqueue(lease, lease.NextCheckpoint);
        }
        return due;
    }

    private void TidyCheckpointsUnderLock()
    {
        if (!LeaseTimers.IsMostlyStale(_checkpoints.Count, _leases.Count))
            return;
        (TimedLease, long)[] alive = [.. _checkpoints.UnorderedItems.Where(static item => item.Element.Alive)];
        _checkpoints.Clear();
        _checkpoints.EnqueueRange(alive);
    }

    private async Task CheckpointAllAsync(List<TimedLease> due, TaskCompletionSource done, CancellationToken leading)
    {
        TimedLease[] unconfirmed = [];
        try
        {
            if (await ConfirmedTermAsync(leading) is { } term)
            {
                foreach (TimedLease[] batch in due.Chunk(_options.CheckpointBatchMax))
                {
                    unconfirmed = batch;
                    await ProposeCheckpointsAsync(Remainders(batch), term, leading);
                }
                unconfirmed = [];
            }
        }
        catch (Exception failed) when (failed is EtcdException or OperationCanceledException)
        {
            _log.Debug("failed to checkpoint {Count} leases: {Reason}", due.Count, failed.Message);
        }
        catch (Exception failed)
        {
            _log.Error(failed, "checkpoint of {Count} leases failed", due.Count);
        }
        finally
        {
            lock (_gate)
            {
                foreach (TimedLease lease in unconfirmed)
                    lease.LostCheckpoints++;
                foreach (TimedLease lease in due)
                    lease.Checkpointing = null;
            }
            done.SetResult();
        }
    }

    private List<LeaseCheckpoint> Remainders(TimedLease[] batch)
    {
        lock (_gate)
        {
            long now = _clock.Now;
            List<LeaseCheckpoint> remainders = [];
            foreach (TimedLease lease in batch)
            {
                long remaining = (long)Math.Ceiling(_clock.Between(now, lease.Expiry).TotalSeconds);
                if (lease.Alive && !lease.Revoking && remaining > 0)
                    remainders.Add(new LeaseCheckpoint { ID = lease.Lease.Id, RemainingTTL = Math.Min(remaining, lease.Lease.Ttl) });
            }
            return remainders;
        }
    }

    private async Task ProposeCheckpointsAsync(List<LeaseCheckpoint> batch, ulong term, CancellationToken cancellation)
    {
        if (batch.Count > 0)
            await _proposer.ProposeAsLeaderAsync(RequestOf(batch), term, cancellation);
    }
}
