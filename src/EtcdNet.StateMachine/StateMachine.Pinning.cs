using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Leasepb;

namespace EtcdNet.StateMachine;

/// <summary>Pins the state for long-running readers.</summary>
public sealed partial class StateMachine
{
    /// <summary>
    /// Pins the current state. The caller must dispose the result. Call it on the applier thread, outside a batch.
    /// </summary>
    public PinnedState Pin()
    {
        Invariant.Check(!_inBatch && Store.IsPublished);
        return new PinnedState(Store.PinHistory())
        {
            AppliedIndex = _index,
            AppliedTerm = _term,
            // Lease checkpoints are left out: a copy misses later renewals, and by default etcd never clears them.
            Leases = Array.ConvertAll(Leases.Snapshot(), static lease => new Lease { ID = lease.Id, TTL = lease.Ttl }),
            Alarms = Alarms.Get(AlarmType.None),
            Auth = Auth.View,
            Members = Members.Members,
            Removed = Members.Removed,
            ClusterVersion = Members.ClusterVersion,
            DowngradeTarget = Members.DowngradeTarget,
            ConfState = _confState,
            V2 = V2.Capture(),
        };
    }

    /// <summary>
    /// Pins the current state for hashing while later entries are applied. Only the metadata is copied. The caller must
    /// dispose the result. Call it on the applier thread, outside a batch.
    /// </summary>
    public PinnedHash PinHash()
    {
        Invariant.Check(!_inBatch && Store.IsPublished);
        // The v2 store is left out, so that the hash stays comparable with that of older releases.
        return new PinnedHash(Store, CaptureSmallState(v2: null));
    }
}
