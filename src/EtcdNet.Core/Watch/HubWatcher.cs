using EtcdNet.Core.Auth;

namespace EtcdNet.Core.Watch;

/// <summary>The delivery state of a watcher.</summary>
internal enum WatcherState
{
    /// <summary>Receives live events from the applier.</summary>
    Synced,

    /// <summary>Has fallen behind. The stream's writer reads its events from the history.</summary>
    Unsynced,

    /// <summary>Was cancelled and receives no more events.</summary>
    Closed,
}

/// <summary>The parameters of a client's request to create a watcher.</summary>
internal readonly record struct WatcherParameters(WatchRange Range)
{
    public WatchFilters Filters { get; init; }

    public long Id { get; init; }

    public long StartRevision { get; init; }

    public bool PreviousPair { get; init; }

    public bool Fragment { get; init; }

    public bool ProgressNotify { get; init; }
}

/// <summary>A watcher on a client stream. Its mutable properties are guarded by the hub's lock.</summary>
internal sealed class HubWatcher(WatchStream stream, long id, WatcherParameters requested)
    : Watcher(requested.Range, requested.Filters)
{
    /// <summary>Unique in its stream.</summary>
    public long Id { get; } = id;

    public WatchStream Stream { get; } = stream;

    public bool PreviousPair { get; } = requested.PreviousPair;

    public bool Fragment { get; } = requested.Fragment;

    public bool ProgressNotify { get; } = requested.ProgressNotify;

    public WatcherState State { get; set; }

    /// <summary>
    /// For an unsynced watcher, the first revision that was not sent. A synced watcher skips earlier events, which were
    /// either sent from the history or precede its start revision.
    /// </summary>
    public long NextRevision { get; set; }

    /// <summary>
    /// The revision of the last event that was written, or the one before the start. Only the writer changes it.
    /// </summary>
    public long LastRevision { get; set; }

    /// <summary>The memory of the first event that an unsynced watcher has missed, or 0 if it is unknown.</summary>
    public long MissedBytes { get; set; }

    /// <summary>Whether an event was queued or written since the last tick of the progress timer.</summary>
    public bool Active { get; set; }
}
