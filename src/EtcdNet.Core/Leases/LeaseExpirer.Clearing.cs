using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Core.Leases;

/// <summary>
/// Clears lease checkpoints, so that a later leader does not shorten a renewed lease. Clearing one too many only lets
/// that leader restart the TTL.
/// </summary>
public sealed partial class LeaseExpirer
{
    private bool _mayHaveCheckpoints = true;

    /// <summary>Returns the requests that clear all checkpoints.</summary>
    internal InternalRaftRequest[] RequestsToClearAll()
    {
        lock (_gate)
        {
            TimedLease[] found = _mayHaveCheckpoints
                ? [.. _leases.Values.Where(static lease => lease.Lease.RemainingTtl != 0)]
                : [];
            _mayHaveCheckpoints = found.Length > 0;
            return [.. found.Chunk(_options.CheckpointBatchMax).Select(static batch => RequestOf(Cleared(batch)))];
        }
    }

    /// <summary>Clears the checkpoints of leases whose renewals are about to arrive one by one.</summary>
    internal async Task PrepareRenewalsAsync(long[] ids)
    {
        try
        {
            await ClearAsync(WithCheckpoints(ids), CancellationToken.None);
        }
        catch (Exception failed) when (failed is EtcdException or OperationCanceledException)
        {
            _log.Debug("failed to clear lease checkpoints: {Reason}", failed.Message);
        }
    }

    private static InternalRaftRequest RequestOf(IEnumerable<LeaseCheckpoint> checkpoints) =>
        new() { LeaseCheckpoint = new LeaseCheckpointRequest { Checkpoints = { checkpoints } } };

    private static IEnumerable<LeaseCheckpoint> Cleared(IEnumerable<TimedLease> leases) =>
        leases.Select(static lease => new LeaseCheckpoint { ID = lease.Lease.Id });

    /// <summary>Returns as many of the leases that may have a checkpoint as fit in one request.</summary>
    private TimedLease[] WithCheckpoints(IEnumerable<long> ids)
    {
        lock (_gate)
        {
            return
            [
                .. ids.Select(id => _leases.GetValueOrDefault(id)).OfType<TimedLease>()
                    .Where(static lease => lease.MayHaveCheckpoint).Distinct().Take(_options.CheckpointBatchMax),
            ];
        }
    }

    private async Task ClearAsync(TimedLease[] leases, CancellationToken cancellation)
    {
        int[] lost = Array.ConvertAll(leases, static lease => lease.LostCheckpoints);
        await ProposeCheckpointsAsync([.. Cleared(leases)], _status.Current.Term, cancellation);
        lock (_gate)
        {
            // Only the checkpoints that were proposed before this entry can no longer take effect.
            for (int i = 0; i < leases.Length; i++)
                leases[i].ClearedCheckpoints = Math.Max(leases[i].ClearedCheckpoints, lost[i]);
        }
    }
}
