namespace EtcdNet.Core.Watch;

/// <summary>Limits and intervals for watches. Where etcd has the same limit, the default matches it.</summary>
public sealed class WatchOptions
{
    /// <summary>Shortest progress interval.</summary>
    public static readonly TimeSpan ProgressIntervalMin = TimeSpan.FromMilliseconds(100);

    /// <summary>The longest progress interval. A timer supports at most 49 days, and jitter is added.</summary>
    public static readonly TimeSpan ProgressIntervalMax = TimeSpan.FromDays(40);

    private readonly TimeSpan _progressInterval = TimeSpan.FromMinutes(10);

    /// <summary>
    /// How often an idle watcher with progress_notify is notified (--watch-progress-notify-interval), plus up to 10%
    /// jitter per stream. Clamped between <see cref="ProgressIntervalMin"/> and <see cref="ProgressIntervalMax"/>.
    /// Default 10 minutes.
    /// </summary>
    public TimeSpan ProgressInterval
    {
        get => _progressInterval;
        init => _progressInterval = value < ProgressIntervalMin ? ProgressIntervalMin : value > ProgressIntervalMax ? ProgressIntervalMax : value;
    }

    /// <summary>
    /// The size in bytes at which a response with several events is split, if the watcher requested fragments:
    /// --max-request-bytes + 512 KiB. Default 2 MiB.
    /// </summary>
    public int FragmentBytes { get; init; } = 2 * 1024 * 1024;

    /// <summary>
    /// The number of event responses that a stream can queue before its watchers become unsynced. The effective limit
    /// is at least two per watcher. A queued response costs 16 bytes, because events are shared. Default 128, as in
    /// etcd.
    /// </summary>
    public int QueuedResponsesMax { get; init; } = 128;

    /// <summary>
    /// The number of create, cancel and progress responses that a stream can queue before it stops reading requests.
    /// Default 4096.
    /// </summary>
    public int QueuedControlMax { get; init; } = 4096;

    /// <summary>
    /// The maximum number of recent revisions whose events are cached while watchers are behind. They must
    /// outlast a read of the history, which visits every key of the range. The byte limit usually applies first.
    /// </summary>
    public int RecentRevisionsMax { get; init; } = 32 * 1024;

    /// <summary>
    /// The number of revisions that can wait in the hub's inbox for delivery. Above this limit, they are dropped and
    /// all watchers catch up from the history. The byte limit usually applies first.
    /// </summary>
    public int InboxRevisionsMax { get; init; } = 32 * 1024;

    /// <summary>The maximum number of historical revisions per response. Default 1000, as in etcd.</summary>
    public int ResponseRevisionsMax { get; init; } = 1000;

    /// <summary>The number of events per history read, exceeded only to complete a revision. Default 1000.</summary>
    public int CatchUpEventsMax { get; init; } = 1000;

    /// <summary>
    /// The target memory of a history read, in bytes. Larger reads occupy threads for longer and delay other requests
    /// when many streams catch up. Default 128 KiB.
    /// </summary>
    public int CatchUpBytesMax { get; init; } = 128 * 1024;

    /// <summary>
    /// The maximum number of cached history chunks, each from one read. Default 64, which is 8 MiB of small events.
    /// </summary>
    public int HistoryChunksMax { get; init; } = 64;

    /// <summary>Reads of the history that may run at a time. Default: number of processors, at least 2.</summary>
    public int HistoryReadersMax { get; init; } = Math.Max(2, Environment.ProcessorCount);
}
