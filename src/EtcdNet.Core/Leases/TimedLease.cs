using EtcdNet.StateMachine.Leases;

namespace EtcdNet.Core.Leases;

/// <summary>A lease with its expiry state on this member. Guarded by the expirer's lock.</summary>
internal sealed class TimedLease(Lease lease)
{
    /// <summary>
    /// A timestamp that is never reached. It is the expiry of every lease while this member is not the leader.
    /// </summary>
    public const long Never = long.MaxValue;

    public Lease Lease { get; } = lease;

    /// <summary>The expiry, as a timestamp of the time provider.</summary>
    public long Expiry { get; set; } = Never;

    /// <summary>
    /// When the heap next checks this lease. This is earlier than <see cref="Expiry"/> after a renewal, and later only
    /// while a revocation waits for its retry.
    /// </summary>
    public long NextCheck { get; set; } = Never;

    /// <summary>When the next checkpoint is due.</summary>
    public long NextCheckpoint { get; set; } = Never;

    /// <summary>Completes when the checkpoint in flight is applied or abandoned. Null if there is none.</summary>
    public Task? Checkpointing { get; set; }

    /// <summary>The number of checkpoints whose proposal has failed, and which may still be applied.</summary>
    public int LostCheckpoints { get; set; }

    /// <summary>How many of <see cref="LostCheckpoints"/> a later entry has cleared.</summary>
    public int ClearedCheckpoints { get; set; }

    /// <summary>Whether a renewal must clear a checkpoint, apart from one in flight.</summary>
    public bool MayHaveCheckpoint => Lease.RemainingTtl != 0 || LostCheckpoints != ClearedCheckpoints;

    /// <summary>Whether a revocation was proposed and its outcome is still unknown.</summary>
    public bool Revoking { get; set; }

    /// <summary>False after the lease was revoked.</summary>
    public bool Alive { get; set; } = true;

    /// <summary>Completes when the lease is revoked or this member loses leadership. Created on demand.</summary>
    public TaskCompletionSource? Gone { get; set; }
}
