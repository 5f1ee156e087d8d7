using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;

namespace EtcdNet.Model.Script;

/// <summary>The kinds of script steps.</summary>
public enum StepKind
{
    /// <summary>Applies an <see cref="InternalRaftRequest"/> as a log entry.</summary>
    Write,

    /// <summary>Sets how many entries the durable replica logs and applies per batch.</summary>
    Group,

    /// <summary>A <see cref="RangeRequest"/>.</summary>
    Read,

    /// <summary>A read-only <see cref="TxnRequest"/>.</summary>
    ReadTxn,

    /// <summary>A <see cref="WatchCreateRequest"/> with a client-assigned ID.</summary>
    Watch,

    /// <summary>Cancels the watcher with the given ID.</summary>
    CancelWatch,

    /// <summary>Waits until the watchers have caught up, and compares their events with the model.</summary>
    CheckWatchers,

    /// <summary>Runs a compaction step over the given number of keys.</summary>
    Prune,

    /// <summary>Runs a space reclamation step over the given number of KiB.</summary>
    Collect,

    /// <summary>Starts a checkpoint, and waits for it if the number is 1.</summary>
    Checkpoint,

    /// <summary>Restarts gracefully.</summary>
    Restart,

    /// <summary>Restarts after power loss. The number seeds the choice of lost unsynced sectors.</summary>
    PowerCut,

    /// <summary>Moves the state to a new member. The number selects the way in which it arrives.</summary>
    Transfer,

    /// <summary>Compares the full state at a revision: pairs, later history, hashes, leases and sizes.</summary>
    Compare,
}

/// <summary>One step of a script. A step is valid after any other steps, which allows shrinking.</summary>
/// <param name="Kind">The action.</param>
/// <param name="Request">The request, if the kind needs one. Must not be modified.</param>
/// <param name="Number">See <see cref="StepKind"/>.</param>
public sealed record Step(StepKind Kind, IMessage? Request = null, long Number = 0)
{
    /// <inheritdoc/>
    public override string ToString()
    {
        if (Request is not null)
            return $"{Kind} {Text.Of(Request)}";
        if (!Relative.IsRelative(Number, out long offset))
            return $"{Kind} {Number}";
        return offset == 0 ? $"{Kind} now" : $"{Kind} now{offset:+0;-0}";
    }
}
