using EtcdNet.Core.Auth;

namespace EtcdNet.Core.Watch;

/// <summary>
/// A subscription to the events of a key range. A watcher is in at most one <see cref="WatcherGroup{T}"/> at a time.
/// </summary>
public abstract class Watcher(WatchRange range, WatchFilters filters)
{
    /// <summary>The watched keys.</summary>
    public WatchRange Range { get; } = range;

    /// <summary>The excluded event types.</summary>
    public WatchFilters Filters { get; } = filters;

    /// <summary>
    /// The watcher's index in its WatcherBucket (the watchers with the same range and filters), or -1 if it is not in a
    /// WatcherGroup. Only the group changes it.
    /// </summary>
    internal int Slot { get; set; } = -1;
}
