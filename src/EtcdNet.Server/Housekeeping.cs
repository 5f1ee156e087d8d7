using System.Diagnostics;
using EtcdNet.Server.Compaction;
using EtcdNet.Server.Consensus;
using EtcdNet.Server.Services;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Storage.Checkpoints;
using Serilog;

namespace EtcdNet.Server;

/// <summary>
/// The writer's spare-time work, a few milliseconds at a time between batches: releasing what a compaction killed, taking
/// its space back, making checkpoints, and letting go of log entries that nobody will ask for.
/// </summary>
internal sealed class Housekeeping : IHousekeeping
{
    // More than manifests of stores that fit in a small disk.
    private const long ManifestBytesMax = 1 << 20;

    // Each may have to come from the disk.
    private const int RecordsPerStep = 20;

    // Removing a file of the log takes some tens of milliseconds.
    private static readonly TimeSpan s_releaseCheck = TimeSpan.FromMilliseconds(10);

    private readonly MemberStorage _storage;
    private readonly MemberOptions _options;
    private readonly MemberCore _core;
    private readonly EntryTrimmer _entries;
    private readonly Action<CheckpointResult> _checkpointed;
    private readonly ILogger _log;
    private readonly CompactionHasher _hasher;
    private readonly StoreCollector _collector;
    private readonly Action _wake;
    private Task<CheckpointResult>? _checkpoint;
    private ulong _checkpointIndex;
    private readonly ulong _recoveredIndex;
    private long _logBytesAtCheckpoint;
    private long _logBytesBetweenCheckpoints;
    private bool _collecting;
    private volatile bool _isCheckpointing;
    private Defragmentation? _defragmentation;
    private long _puts;
    private readonly SlicePace _pace = new();
    private ulong _appliedAtSlice;

    /// <param name="storage">What is kept in order; its writer calls.</param>
    /// <param name="options">When a checkpoint is due.</param>
    /// <param name="core">Whose log writer is told which entries no checkpoint needs any more.</param>
    /// <param name="checkpointed">Told of each checkpoint.</param>
    /// <param name="log">Log of the process.</param>
    public Housekeeping(
        MemberStorage storage, MemberOptions options, MemberCore core, Action<CheckpointResult> checkpointed, ILogger log)
    {
        _storage = storage;
        _options = options;
        _core = core;
        _entries = new EntryTrimmer(
            storage.Entries, core.State, options.CatchUpEntries, options.SnapshotCount, options.CatchUpBytes);
        _checkpointed = checkpointed;
        _log = log.ForContext<Housekeeping>();
        _wake = () => core.Applier.Run(static () => { });
        _hasher = new CompactionHasher(storage.Machine.Store, _wake, log);
        _checkpointIndex = storage.Machine.ConsistentIndex;
        // What was read back counts too, or a member that is killed again and again would never make a checkpoint.
        _logBytesAtCheckpoint = -storage.UnappliedBytes;
        _recoveredIndex = storage.Log.LastIndex;
        // A store with a small quota must get its space back as well, or it would stay full for ever.
        long quota = options.QuotaBytes == 0 ? QuotaGuard.DefaultBytes : options.QuotaBytes;
        _collector = new StoreCollector(storage, quota < 0 ? options.CollectDeadBytesMin : Math.Min(options.CollectDeadBytesMin, quota / 8), log);
    }

    /// <summary>Called when keys were put since the last call, whoever proposed them.</summary>
    public Action StoreGrew { get; set; } = static () => { };

    /// <summary>Told how long each slice of a compaction held up the applier, and whether it was the last one.</summary>
    public Action<TimeSpan, bool> Compacted { get; set; } = static (_, _) => { };

    /// <summary>Told how long each defragmentation took.</summary>
    public Action<TimeSpan> Defragmented { get; set; } = static _ => { };

    /// <summary>The store is being defragmented. Any thread.</summary>
    public bool IsDefragmenting => Volatile.Read(ref _defragmentation) is not null;

    /// <summary>A checkpoint is under way or due, or what the last one let go of has yet to be removed: soon there is more room. Any thread.</summary>
    /// <remarks>Asked in the order in which one leads to the next, so that no step falls between two questions.</remarks>
    public bool IsMakingRoom => IsCheckpointDue || _isCheckpointing || _core.Writer.IsReleasing;

    /// <summary>Clients that wait for a physical compaction.</summary>
    public CompactionWaits Compactions { get; } = new();

    /// <inheritdoc/>
    public bool HasWork => HasSlices && _pace.Rest == TimeSpan.Zero;

    /// <inheritdoc/>
    public TimeSpan Interval => HasSlices ? _pace.Rest : AwaitsRelease ? s_releaseCheck : _options.HousekeepingInterval;

    /// <inheritdoc/>
    public bool Step()
    {
        _entries.Trim(_core.Applier.IsCalm);
        FinishCheckpoint();
        _hasher.Step();
        _storage.CloseRetired();
        TellOfGrowth();
        // Who writes would soon have to wait for what it gives back.
        _storage.Checkpointer.IsUrgent = !_collector.HasAmpleRoom;
        if (MayBeginCheckpoint && (IsCheckpointDue || IsReleaseDue))
            BeginCheckpoint();
        // A snapshot on its way to another member needs its records.
        return !_storage.IsPinned && _pace.Rest == TimeSpan.Zero && WorkASlice();
    }

    /// <summary>
    /// Applier's thread: goes through the whole store once and takes back what is dead, however little it is. Completes when
    /// that is done; reads and writes go on meanwhile. Who asks while it goes on shares it.
    /// </summary>
    /// <exception cref="EtcdException">By the task: the disk is too full, or the member stops.</exception>
    public Task DefragmentAsync() => (_defragmentation ??= new Defragmentation(_collector, _pace, TryBeginCheckpoint)).Done;

    /// <inheritdoc/>
    public void Finish()
    {
        _defragmentation?.Abandon();
        _hasher.Stop();
        _storage.Checkpointer.IsUrgent = true;
        _checkpoint?.Wait();
        FinishCheckpoint();
        if (_storage.Machine.ConsistentIndex == _checkpointIndex)
            return;
        BeginCheckpoint();
        _checkpoint!.Wait();
        FinishCheckpoint();
    }

    /// <summary>After the applier's thread has ended without <see cref="Finish"/>: returns when nothing is read in the background any more.</summary>
    public void Abandon()
    {
        _defragmentation?.Abandon();
        _hasher.Stop();
    }

    private bool HasSlices => !_storage.IsPinned && (_storage.Machine.Compactor.HasWork || _collecting || MayDefragment);

    private bool WorkASlice()
    {
        _pace.Begin();
        bool worked = (_defragmentation is null ? Collect() : Defragment(_defragmentation)) | Compact();
        if (!worked)
            return false;
        ulong applied = _storage.Machine.ConsistentIndex;
        // Who writes would soon have to wait for room instead.
        _pace.End(yields: applied != _appliedAtSlice && _collector.HasAmpleRoom);
        _appliedAtSlice = applied;
        return true;
    }

    // Only two checkpoints are kept. A second one of the old state would push out that of a leader's snapshot, which the log may count on already.
    private bool MayBeginCheckpoint => _checkpoint is null && !_core.Loop.Incoming.IsInstalling;

    private bool IsCheckpointDue =>
        ((_storage.Log.WrittenBytes - _logBytesAtCheckpoint >= _options.CheckpointAfterBytes && HasNews) || KeepsTooMuchLog) && CanCheckpoint;

    // The log is kept from the older checkpoint on, which may be far back after a slow one. On a disk that fills up, the writes that would bring the next one are refused.
    private bool KeepsTooMuchLog => _logBytesBetweenCheckpoints / 2 >= _options.CheckpointAfterBytes && !_collector.HasAmpleRoom;

    private bool HasNews => _storage.Machine.ConsistentIndex >= Math.Max(_recoveredIndex, _checkpointIndex + 1);

    // On a disk that fills up what was collected cannot wait for the checkpoints that further writes would bring.
    private bool IsReleaseDue => !_collecting && _defragmentation is null && _collector is { CheckpointsDue: > 0, HasAmpleRoom: false } && CanCheckpoint;

    // One that meets a full disk would end the member.
    private bool CanCheckpoint => _storage.Machine.ConsistentIndex > 0 && _storage.Space.HasBytes(_storage.Backend.UnwrittenBytes + ManifestBytesMax);

    // A compaction that was asked for before is part of it.
    private bool MayDefragment => _defragmentation is not null && MayBeginCheckpoint && !_hasher.IsBusy && !AwaitsRelease;

    // The files of the log that the last checkpoint let go of may be the very room that is missing.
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
            _log.Information("defragmented; size {Size} bytes, {InUse} in use", _storage.Backend.SizeInBytes, _storage.Backend.SizeInUseInBytes);
        return true;
    }

    private void TellOfGrowth()
    {
        long puts = _storage.Machine.Store.PutTotal;
        if (puts == _puts)
            return;
        _puts = puts;
        StoreGrew();
    }

    private bool Compact()
    {
        if (!_storage.Machine.Compactor.HasWork)
            return false;
        long started = Stopwatch.GetTimestamp();
        int left = _options.CompactionBatch;
        bool more;
        do
        {
            more = _storage.Machine.Compactor.Step(Math.Min(left, RecordsPerStep));
            left -= RecordsPerStep;
        }
        while (more && left > 0 && _pace.HasTime);
        Compacted(Stopwatch.GetElapsedTime(started), !more);
        Compactions.Finished(_storage.Machine.Compactor.FinishedRevision);
        return true;
    }

    private bool Collect()
    {
        // Within a pass of the compactor the index says less than a checkpoint counts. There is time between two passes.
        if (_storage.Machine.Compactor.IsRunning)
            return false;
        _collecting = _collector.IsWorthwhile && _collector.MayMove && _collector.Collect(_pace) > 0;
        return _collecting;
    }

    private bool TryBeginCheckpoint()
    {
        if (!CanCheckpoint)
            return false;
        BeginCheckpoint();
        return true;
    }

    private void BeginCheckpoint()
    {
        _isCheckpointing = true;
        long written = _storage.Log.WrittenBytes;
        (_logBytesBetweenCheckpoints, _logBytesAtCheckpoint) = (written - _logBytesAtCheckpoint, written);
        _checkpointIndex = _storage.Machine.ConsistentIndex;
        _log.Information("checkpoint begins; applied index {AppliedIndex}", _checkpointIndex);
        _collector.CheckpointBegins();
        _checkpoint = _storage.Checkpointer.Begin(_storage.Machine.Capture());
        _checkpoint.ContinueWith(_ => _wake(), CancellationToken.None, TaskContinuationOptions.None, TaskScheduler.Default);
    }

    /// <summary>A checkpoint that failed ends the member: the disk cannot be trusted any more.</summary>
    private void FinishCheckpoint()
    {
        if (_checkpoint is not { IsCompleted: true } finished)
            return;
        _checkpoint = null;
        CheckpointResult result = finished.GetAwaiter().GetResult();
        _core.Writer.ReleaseBefore(result.LowestNeededIndex);
        _isCheckpointing = false;
        _checkpointed(result);
        _log.Information(
            "checkpoint made; applied index {AppliedIndex}, revision {Revision}, log kept from {LogIndex}, took {Took}",
            result.Checkpoint.Image.AppliedIndex, result.Checkpoint.Image.Revision, result.LowestNeededIndex, result.Duration);
    }
}
