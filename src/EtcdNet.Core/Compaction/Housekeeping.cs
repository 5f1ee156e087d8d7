using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using EtcdNet.Core.Capacity;
using EtcdNet.Core.Consensus;
using EtcdNet.Core.Consensus.Apply;
using EtcdNet.Core.Consensus.Loop;
using EtcdNet.Core.Options;
using EtcdNet.Core.Persistence;
using EtcdNet.Runtime;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Storage.Faster;
using Serilog;

namespace EtcdNet.Core.Compaction;

/// <summary>
/// Runs maintenance on the applier's thread between batches, a few milliseconds at a time. It removes compacted
/// revisions, reclaims their space, starts checkpoints, and trims the in-memory log.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "A token source without a timer holds no resources.")]
internal sealed class Housekeeping : IHousekeeping
{
    // Caps the minimum dead space for a collection at 1/16 of the quota, which matters if the quota is small.
    private const int QuotaShare = 16;

    // The units of work (keys visited and records released) that the compactor does between two checks of the clock.
    private const int RecordsPerStep = 100;

    // A short gap in the writes, such as a slow sync, must not end the pauses between slices. Maintenance would then
    // take the processor from the threads that deliver the next writes.
    private const int PausesAfterWrite = 20;

    private const double NearQuotaFraction = 0.75;

    // The compactor's budget counts keys visited and records released, so compacting one write costs two units. Near a
    // quota, a slice spends twice that for each new write, so that compaction outpaces the writes.
    private const int UnitsPerWrite = 4;
    private const int RequiredUnitsMax = 50_000;

    // How often to check whether WAL segments have been deleted. Deleting one takes tens of milliseconds.
    private static readonly TimeSpan s_releaseCheck = TimeSpan.FromMilliseconds(10);

    private readonly MemberStorage _storage;
    private readonly MemberOptions _options;
    private readonly MemberCore _core;
    private readonly Func<double> _usedQuota;
    private readonly Action _storeGrew;
    private readonly EntryTrimmer _entries;
    private readonly ILogger _log;
    private readonly CompactionHasher _hasher;
    private readonly StoreCollector _collector;
    private readonly CheckpointScheduler _checkpoints;
    private Defragmentation? _defragmentation;
    private long _puts;
    private long _writesAtSlice;
    private readonly MaintenanceThrottle _pace = new(TimeProvider.System);
    private ulong _appliedAtSlice;
    private int _pausesLeft;
    private bool _isShrinking;
    private bool _isCheckpointRequested;
    private volatile CancellationTokenSource _urgent = new();

    /// <param name="storage">The storage to maintain.</param>
    /// <param name="options">The checkpoint and collection settings.</param>
    /// <param name="core">Provides the applier, and the WAL writer that releases segments after a checkpoint.</param>
    /// <param name="usedQuota">Returns the used fraction of the fuller quota.</param>
    /// <param name="storeGrew">Called when keys have been put, whichever member proposed them.</param>
    /// <param name="lanes">Runs the hashes of compactions.</param>
    /// <param name="log">The process log.</param>
    public Housekeeping(
        MemberStorage storage, MemberOptions options, MemberCore core, Func<double> usedQuota, Action storeGrew,
        WorkLanes lanes, ILogger log)
    {
        _storage = storage;
        _options = options;
        _core = core;
        _usedQuota = usedQuota;
        _storeGrew = storeGrew;
        Compactions = new CompactionWaiters(core.Stopped);
        _entries = new EntryTrimmer(
            storage.Entries, core.State, options.CatchUpEntries, options.SnapshotCount, options.CatchUpBytes);
        _log = log.ForContext<Housekeeping>();
        _hasher = new CompactionHasher(storage.Machine.Store, () => core.Applier.Run(static () => { }), lanes, log);
        long quota = StoreQuota.Effective(options.QuotaBytes);
        long deadBytesMin = Math.Min(options.CollectDeadBytesMin, quota < 0 ? long.MaxValue : quota / QuotaShare);
        var policy = new CollectionPolicy(deadBytesMin, quota, () => MemorySizing.QuotaOf(options));
        _collector = new StoreCollector(storage, policy, log);
        _checkpoints = new CheckpointScheduler(
            storage, core, _collector, options.CheckpointAfterBytes, result => Checkpointed?.Invoke(result), _log);
    }

    /// <summary>Called with the duration of each compaction slice, and whether it was the last one.</summary>
    public Action<TimeSpan, bool> Compacted { get; set; } = static (_, _) => { };

    /// <summary>Called with the duration of each defragmentation.</summary>
    public Action<TimeSpan> Defragmented { get; set; } = static _ => { };

    /// <summary>Called on the applier's thread for each checkpoint.</summary>
    public Action<CheckpointResult>? Checkpointed { get; set; }

    /// <summary>The store is being defragmented. Thread-safe.</summary>
    public bool IsDefragmenting => Volatile.Read(ref _defragmentation) is not null;

    /// <summary>
    /// Whether collection, a checkpoint or the deletion of WAL segments is about to free disk space. Thread-safe.
    /// </summary>
    /// <remarks>
    /// The steps are checked in the order in which they occur, so a transition between two is not missed.
    /// </remarks>
    public bool IsReclaimingSpace =>
        _collector.IsCollecting || IsCheckpointDue || _checkpoints.IsRunning || _core.Writer.IsReleasing;

    /// <summary>Clients that wait for a physical compaction.</summary>
    public CompactionWaiters Compactions { get; }

    /// <inheritdoc/>
    public bool HasWork => HasSlices && _pace.Rest == TimeSpan.Zero;

    /// <inheritdoc/>
    public TimeSpan Interval => HasSlices ? _pace.Rest : AwaitsRelease ? s_releaseCheck : _options.HousekeepingInterval;

    /// <inheritdoc/>
    public CancellationToken Urgent => _urgent.Token;

    /// <inheritdoc/>
    public void RequestCheckpoint() => _isCheckpointRequested = true;

    /// <inheritdoc/>
    public bool Step()
    {
        _entries.Trim(_core.Applier.IsLightlyLoaded);
        _checkpoints.Poll();
        _hasher.Step();
        // Above a quota, writes wait for the compactor, which waits for the hashes. Skip the hashes to unblock them.
        if (_hasher.IsBusy && _usedQuota() > 1 && !_storage.Machine.Alarms.HasNoSpace)
            _hasher.CancelPending();
        _collector.Observe();
        _storage.CloseRetired();
        ReportGrowth();
        // When space is low, writes will soon depend on the space that the checkpoint releases.
        _storage.Checkpointer.IsUrgent = !_collector.HasEnoughFreeSpace;
        PublishUrgency();
        // A snapshot that is being sent to a peer pins its records.
        bool isPinned = _storage.IsPinned;
        if (isPinned || _defragmentation is not null)
            _collector.Pause();
        bool worked = !isPinned && (IsBehind || _pace.Rest == TimeSpan.Zero) && WorkASlice();
        if (!_checkpoints.IsRunning && (_isCheckpointRequested || IsCheckpointDue) && _checkpoints.TryBegin())
            _isCheckpointRequested = false;
        return worked;
    }

    /// <summary>
    /// Reclaims all dead space in one pass over the store, while reads and writes continue. Concurrent calls share the
    /// pass. Call on the applier's thread.
    /// </summary>
    /// <exception cref="EtcdException">The task fails if the disk is too full or the member stops.</exception>
    public Task DefragmentAsync() =>
        (_defragmentation ??= new Defragmentation(_collector, _pace, _checkpoints.TryBegin)).Done;

    /// <inheritdoc/>
    public void Finish()
    {
        _defragmentation?.Abandon();
        _hasher.Stop();
        _checkpoints.Finish();
    }

    /// <summary>
    /// Waits for background reads to stop. Call if the applier's thread has exited without <see cref="Finish"/>.
    /// </summary>
    public void Abandon()
    {
        _defragmentation?.Abandon();
        _hasher.Stop();
    }

    private bool HasSlices => !_storage.IsPinned
        && (_storage.Machine.Compactor.HasWork || _collector.IsCollecting || MayDefragment || _isShrinking);

    private bool IsBehind => _collector.IsBehind || (_storage.Machine.Compactor.HasWork && IsNearQuota);

    // Near a quota, compaction must keep pace with writes.
    private bool IsNearQuota => _usedQuota() >= NearQuotaFraction;

    private void PublishUrgency()
    {
        bool isUrgent = _defragmentation is not null || _collector.IsUrgent || (_storage.Machine.Compactor.IsPending
            && (IsNearQuota || !_collector.HasEnoughFreeSpace || Compactions.HasWaiters));
        if (isUrgent && !_urgent.IsCancellationRequested)
            _ = _urgent.CancelAsync();
        else if (!isUrgent && _urgent.IsCancellationRequested)
            _urgent = new CancellationTokenSource();
    }

    private bool WorkASlice()
    {
        _pace.Begin();
        bool worked = (_defragmentation is null ? Collect() : Defragment(_defragmentation)) | Compact()
            | (_isShrinking = _storage.Machine.Store.ShrinkIndex());
        if (!worked)
            return false;
        ulong applied = _storage.Machine.ConsistentIndex;
        // Pause between slices only under write load. Do not pause if maintenance is behind, or if disk space is low,
        // because writes would soon have to wait for space instead.
        _pausesLeft = applied != _appliedAtSlice ? PausesAfterWrite : Math.Max(0, _pausesLeft - 1);
        _pace.End(yields: _pausesLeft > 0 && _collector.HasEnoughFreeSpace && !IsBehind);
        _appliedAtSlice = applied;
        return true;
    }

    // During a defragmentation, collected space does not make a checkpoint due: the defragmentation starts its own.
    private bool IsCheckpointDue => _checkpoints.IsDueForLog || (!IsDefragmenting && _checkpoints.IsDueForStore);

    // Earlier compactions finish first, so that the defragmentation reclaims their space.
    private bool MayDefragment =>
        _defragmentation is not null && !_checkpoints.IsRunning && !_hasher.IsBusy && !AwaitsRelease;

    // Whether a defragmentation lacks disk space and should wait for the WAL segments that are being deleted, which may
    // free enough.
    private bool AwaitsRelease => _defragmentation is not null && _core.Writer.IsReleasing && !_collector.MayMove;

    private bool Defragment(Defragmentation pass)
    {
        if (!MayDefragment || _storage.Machine.Compactor.HasWork)
            return false;
        if (pass.Step())
            return true;
        _defragmentation = null;
        Defragmented(pass.Elapsed);
        if (pass.Done.IsCompletedSuccessfully)
            _log.Information("defragmented; size {Size} bytes, {InUse} in use",
                _storage.Backend.SizeInBytes, _storage.Backend.SizeInUseInBytes);
        return true;
    }

    private void ReportGrowth()
    {
        long puts = _storage.Machine.Store.PutTotal;
        if (puts == _puts)
            return;
        _puts = puts;
        _storeGrew();
    }

    private bool Compact()
    {
        long writes = _storage.Machine.Store.PutTotal + _storage.Machine.Store.DeleteTotal;
        (long newWrites, _writesAtSlice) = (writes - _writesAtSlice, writes);
        if (!_storage.Machine.Compactor.HasWork)
            return false;
        bool isUrgent = IsNearQuota;
        // Collection cannot run during a compaction pass. If it is behind, delay the next pass so that it is not
        // starved.
        if (!isUrgent && !_storage.Machine.Compactor.IsRunning && _collector is { IsBehind: true, IsCollecting: true })
            return false;
        long started = Stopwatch.GetTimestamp();
        int required = isUrgent ? (int)Math.Clamp(UnitsPerWrite * newWrites, 0, RequiredUnitsMax) : 0;
        int left = Math.Max(required, _options.CompactionBatch);
        bool more;
        do
        {
            more = _storage.Machine.Compactor.Step(Math.Min(left, RecordsPerStep));
            left -= RecordsPerStep;
            required -= RecordsPerStep;
        }
        while (more && left > 0 && (required > 0 || _pace.HasTime));
        if (!more)
            _collector.Resume();
        Compacted(Stopwatch.GetElapsedTime(started), !more);
        Compactions.Finished(_storage.Machine.Compactor.FinishedRevision);
        return true;
    }

    // Collect only between compaction passes: during a pass, the key index omits records that a checkpoint still
    // counts.
    private bool Collect() => !_storage.Machine.Compactor.IsRunning && _collector.CollectIfWorthwhile(_pace);
}
