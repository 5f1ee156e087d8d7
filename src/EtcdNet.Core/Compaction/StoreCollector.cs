using System.Diagnostics;
using EtcdNet.Core.Persistence;
using EtcdNet.StateMachine;
using EtcdNet.Storage;
using EtcdNet.Storage.Faster;
using Serilog;

namespace EtcdNet.Core.Compaction;

/// <summary>
/// Reclaims dead space in the store, one slice (a few milliseconds of work) at a time. Files are deleted only two
/// checkpoints later, because older checkpoints still need them. Runs on the applier's thread.
/// </summary>
internal sealed class StoreCollector
{
    // The bytes scanned between two checks of the clock: a few hundred records, which take a fraction of a slice.
    private const long BytesPerStep = 32 << 10;

    private const int CheckpointsToRelease = 2;

    // On a disk that is filling up, collection pauses when the collected space that checkpoints have not released yet
    // reaches 1/8 of the disk reserve.
    private const int UnreleasedReserveShare = 8;

    private static readonly TimeSpan s_rateWindow = TimeSpan.FromSeconds(10);

    private readonly MemberStorage _storage;
    private readonly CollectionPolicy _policy;
    private readonly ILogger _log;
    private Exception? _damage;
    private FasterBackend _backend;
    private long _appendedBytes;
    private (long Start, long Bytes) _window = (Stopwatch.GetTimestamp(), 0);
    private long _bytesPerSecond;
    private long _freeBytes;

    // The cumulative number of bytes collected, followed by its value when each of three checkpoints began: the running
    // one and the two that are kept.
    private long _collected;
    private long _collectedAtRunning;
    private long _collectedAtNewest;
    private long _collectedAtOlder;
    private volatile bool _isCollecting;

    public StoreCollector(MemberStorage storage, CollectionPolicy policy, ILogger log)
    {
        _storage = storage;
        _policy = policy;
        _backend = storage.Backend;
        _appendedBytes = _backend.AppendedBytes;
        _log = log.ForContext<StoreCollector>();
    }

    /// <summary>Automatic collection wants another slice. Thread-safe.</summary>
    public bool IsCollecting => _isCollecting;

    /// <summary>Writes are outpacing collection.</summary>
    public bool IsBehind => _policy.IsBehind;

    /// <summary>The disk will soon be low on space, and collection can free some.</summary>
    public bool IsUrgent => !HasEnoughFreeSpace && _damage is null && _policy.IsWorthwhile(Usage);

    /// <summary>The number of checkpoints still needed to release all collected space to the file system.</summary>
    public int CheckpointsDue { get; private set; }

    /// <summary>The size of the store in bytes.</summary>
    public long SizeBytes => _storage.Backend.SizeInBytes;

    /// <summary>Bytes that collection can reclaim.</summary>
    public long DeadBytes => _storage.Backend.ReclaimableBytes;

    /// <summary>Whether the disk has enough free space to move records. If not, space must be released first.</summary>
    /// <remarks>While writes are accepted, moving records must not use the reserve and so raise NOSPACE.</remarks>
    public bool MayMove => _storage.Space.HasSpaceToCollect && (!HasMuchUnreleased || HasEnoughFreeSpace || !HasRoom);

    /// <summary>False if the disk is so low on space that writes are rejected.</summary>
    public bool HasRoom => _storage.Space.HasRoom;

    /// <summary>False if the disk will soon be low on space.</summary>
    public bool HasEnoughFreeSpace => _storage.Space.HasEnoughFreeSpace;

    private bool HasMuchUnreleased =>
        _collected - _collectedAtOlder >= _storage.Space.StoreReserveBytes / UnreleasedReserveShare;

    private StoreUsage Usage => new(
        _backend.SizeInUseInBytes, _backend.ReclaimableBytes,
        _backend.StoredRecords - _storage.Machine.Store.Footprint.Revisions, !HasEnoughFreeSpace)
    {
        BytesPerSecond = _bytesPerSecond,
        FreeBytes = _freeBytes,
    };

    /// <summary>Whether a checkpoint should begin in order to release collected space. Thread-safe.</summary>
    /// <param name="intervalBytes">The amount that justifies a checkpoint while the disk has ample space.</param>
    public bool IsReleaseDue(long intervalBytes) => _isCollecting
        ? _collected - _collectedAtNewest >= intervalBytes
        : _collected - _collectedAtOlder >= intervalBytes || (CheckpointsDue > 0 && !HasEnoughFreeSpace);

    /// <summary>
    /// Records the start of a checkpoint. That checkpoint does not depend on any space that was collected before it.
    /// </summary>
    public void CheckpointBegins()
    {
        CheckpointsDue = Math.Max(0, CheckpointsDue - 1);
        _collectedAtRunning = _collected;
    }

    /// <summary>
    /// Records the end of a checkpoint. A stored checkpoint replaces the older of the two kept ones, which releases the
    /// files that only that one needed.
    /// </summary>
    /// <param name="isStored">
    /// False if the checkpoint was discarded because a snapshot from the leader replaces the store.
    /// </param>
    public void CheckpointEnded(bool isStored)
    {
        _collectedAtOlder = isStored ? _collectedAtNewest : _collectedAtRunning;
        _collectedAtNewest = _collectedAtRunning;
        Resume();
    }

    /// <summary>
    /// Accounts for the writes since the last call, and detects whether a snapshot has replaced the store.
    /// </summary>
    public void Observe()
    {
        if (_backend != _storage.Backend)
        {
            // A snapshot has replaced the store. Count the entire old store as collected: the next checkpoints release
            // it.
            _collected += _backend.SizeInBytes;
            _backend = _storage.Backend;
            _appendedBytes = _backend.AppendedBytes;
            ReleaseAll();
        }

        long appended = _backend.AppendedBytes;
        _window.Bytes += appended - _appendedBytes;
        if (Stopwatch.GetElapsedTime(_window.Start) is var elapsed && elapsed >= s_rateWindow)
        {
            (_bytesPerSecond, _window) = ((long)(_window.Bytes / elapsed.TotalSeconds), (Stopwatch.GetTimestamp(), 0));
            _freeBytes = _storage.Space.SpareStoreBytes;
        }
        _policy.OnWritten(Usage, appended - _appendedBytes);
        _appendedBytes = appended;
    }

    /// <summary>Collects one slice if that is worthwhile. Returns whether it made progress.</summary>
    public bool CollectIfWorthwhile(MaintenanceThrottle pace) =>
        _isCollecting = _policy.IsWorthwhile(Usage) && MayMove && Collect(pace) > 0;

    /// <summary>
    /// Requests another slice of collection, because there may be more dead space to reclaim or more free disk space to
    /// move records to.
    /// </summary>
    public void Resume() => _isCollecting = true;

    /// <summary>Records that automatic collection cannot run at present.</summary>
    public void Pause() => _isCollecting = false;

    /// <summary>Requests enough checkpoints to release all store and WAL files that are no longer needed.</summary>
    public void ReleaseAll() => CheckpointsDue = CheckpointsToRelease;

    /// <summary>
    /// Ends the current page of FASTER's log, so that everything written so far can be collected after the next
    /// checkpoint.
    /// </summary>
    public void EndPage() => _storage.Backend.EndPage();

    /// <summary>Collects from the start of the store for the duration of one slice.</summary>
    /// <remarks>
    /// A corrupted record stops collection until restart, because skipping it would discard data. Reads of that record
    /// fail, and other requests succeed. At the next startup the member repairs the store, fetches the state from a
    /// peer, or exits with an error.
    /// </remarks>
    /// <returns>The number of bytes scanned; 0 if no more can be collected.</returns>
    public long Collect(MaintenanceThrottle pace)
    {
        if (_damage is not null)
            return 0;
        try
        {
            long scanned = 0;
            long step;
            do
            {
                step = _storage.Backend.CollectStep(_storage.Machine.Store, BytesPerStep).ScannedBytes;
                scanned += step;
            }
            while (step > 0 && (pace.HasTime || (scanned < _policy.RequiredBytes && HasEnoughFreeSpace)));
            _policy.OnScanned(scanned);
            _collected += scanned;
            _appendedBytes = _backend.AppendedBytes;
            if (scanned > 0)
                ReleaseAll();
            return scanned;
        }
        catch (Exception damage) when (damage is StoreCorruptedException or BackendCorruptedException)
        {
            _damage = damage;
            _log.Error(
                "the store is damaged and can no longer reclaim space: {Damage:l}. Other requests are still served. "
                + "{Advice:l}", damage.Message, RecoveryHints.WhileRunning);
            return 0;
        }
    }
}
