namespace EtcdNet.Runtime;

/// <summary>
/// The lanes in which one member runs its <see cref="LongWork"/>. Members in one process have separate lanes, so that
/// the work of one never queues behind that of another. Thread-safe.
/// </summary>
public sealed class WorkLanes
{
    /// <summary>For work of some milliseconds, including each step of longer work.</summary>
    public LongWork Medium { get; } = new("medium-work", isForSteps: true);

    /// <summary>For requests that cannot be divided into such steps.</summary>
    public LongWork Heavy { get; } = new("heavy-work");

    /// <summary>For maintenance that scans the whole store, and can take minutes.</summary>
    public LongWork Scans { get; } = new("scan-work");

    /// <summary>For the hash that a compaction waits for, which the scans of clients must not delay.</summary>
    public LongWork Compactions { get; } = new("compaction-hash");

    /// <summary>Returns the lane for work on a number of items, or null if the work is short.</summary>
    public LongWork? For(long items) =>
        items <= LongWork.ShortItemsMax ? null : items <= LongWork.MediumItemsMax ? Medium : Heavy;

    /// <summary>Enters the lane for a number of items. Short work continues on the calling thread.</summary>
    public LongWork.Turn EnterAsync(long items, CancellationToken cancellation) =>
        For(items)?.EnterAsync(cancellation) ?? default;
}
