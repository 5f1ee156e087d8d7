namespace EtcdNet.Core.Watch;

/// <summary>The events of one revision that watchers with the same range and filters receive.</summary>
/// <param name="Batch">The revision.</param>
/// <param name="Events">At least one event, in order.</param>
/// <param name="IsForOne">Whether only one watcher receives them, so that caching their bytes is pointless.</param>
internal sealed record EventSlice(EventBatch Batch, WatchEvent[] Events, bool IsForOne);
