using EtcdNet.Core.Consensus;
using EtcdNet.Core.Persistence;
using EtcdNet.Storage.Faster;
using Serilog;

namespace EtcdNet.Core.Compaction;

/// <summary>
/// Starts checkpoints of the running store, one at a time, and releases the WAL that they cover. Call on the applier's
/// thread unless stated otherwise.
/// </summary>
internal sealed class CheckpointScheduler
{
    // The disk space to allow for a checkpoint's manifest file, excluding the leases and the v2 store.
    private const long BaseManifestBytes = 1 << 20;
    private const long LeaseBytesMax = 36;

    private readonly MemberStorage _storage;
    private readonly MemberCore _core;
    private readonly StoreCollector _collector;
    private readonly long _intervalBytes;
    private readonly Action<CheckpointResult> _checkpointed;
    private readonly ILogger _log;
    private readonly ulong _recoveredIndex;
    private Task<CheckpointResult>? _running;
    private volatile bool _isRunning;
    private bool _isFinishing;
    private ulong _index;

    // How much of the WAL was written, and how much was applied, when the newest checkpoint began. Both are in bytes
    // since startup. A checkpoint covers only the applied part.
    private long _writtenAtNewest;
    private long _appliedAtNewest;
    private bool _keepsLongLog;

    /// <param name="storage">The store and the log.</param>
    /// <param name="core">Provides the log writer and the applier.</param>
    /// <param name="collector">Reports collected space that is waiting for checkpoints.</param>
    /// <param name="intervalBytes">Bytes of log, or of collected records, after which a checkpoint is due.</param>
    /// <param name="checkpointed">Called for each checkpoint that was stored.</param>
    /// <param name="log">The process log.</param>
    public CheckpointScheduler(
        MemberStorage storage, MemberCore core, StoreCollector collector, long intervalBytes,
        Action<CheckpointResult> checkpointed, ILogger log)
    {
        (_storage, _core, _collector, _intervalBytes) = (storage, core, collector, intervalBytes);
        (_checkpointed, _log) = (checkpointed, log);
        _index = storage.Machine.ConsistentIndex;
        _recoveredIndex = storage.Log.LastIndex;
        // The WAL that is replayed at startup counts toward the next checkpoint. Otherwise a member that is killed
        // repeatedly would never write one.
        _writtenAtNewest = _appliedAtNewest = -storage.UnappliedBytes;
        // If an older checkpoint still needs part of the WAL, the size of that part is unknown after a restart. Assume
        // that it is large, so that low disk space triggers a checkpoint.
        _keepsLongLog = storage.Checkpointer.LowestNeededIndex <= _index;
    }

    /// <summary>Whether a checkpoint has begun and the WAL that it covers is not released yet. Thread-safe.</summary>
    public bool IsRunning => _isRunning;

    /// <summary>
    /// Whether a checkpoint is due because the WAL has grown or the disk is low on space. Thread-safe.
    /// </summary>
    public bool IsDueForLog =>
        (HasGrownSince(_writtenAtNewest)
            || ((_keepsLongLog || HasGrownSince(_appliedAtNewest)) && !_collector.HasEnoughFreeSpace))
        && CanBegin;

    /// <summary>
    /// Whether a checkpoint is due in order to release collected space, even if the WAL has not grown. Thread-safe.
    /// </summary>
    public bool IsDueForStore => _collector.IsReleaseDue(_intervalBytes) && CanBegin;

    // Requires an applied entry and enough free space, because a checkpoint that fills the disk would stop the member.
    private bool CanBegin =>
        _storage.Machine.ConsistentIndex > 0
        && _storage.Space.HasBytes(_storage.Backend.UnwrittenBytes + ManifestBytesMax(_storage.Machine));

    /// <summary>Returns the disk space to allow for the manifest of a state. Thread-safe.</summary>
    public static long ManifestBytesMax(StateMachine.StateMachine machine) =>
        BaseManifestBytes + (machine.Store.Footprint.Leases * LeaseBytesMax) + machine.V2.Store.SizeWithHistoryInBytes;

    /// <summary>Begins a checkpoint, unless there is nothing to store or no space for it.</summary>
    public bool TryBegin()
    {
        if (!CanBegin)
            return false;
        Begin();
        return true;
    }

    /// <summary>Completes a checkpoint whose background work is done. A failed checkpoint stops the member.</summary>
    public void Poll()
    {
        if (_running is not { IsCompleted: true } finished)
            return;
        _running = null;
        CheckpointResult result = finished.GetAwaiter().GetResult();
        _core.Writer.ReleaseBefore(result.LowestNeededIndex);
        _collector.CheckpointEnded(isStored: !result.IsDiscarded);
        _isRunning = false;
        if (result.IsDiscarded)
        {
            _log.Information(
                "checkpoint discarded, because a snapshot from the leader replaces it; applied index {AppliedIndex}",
                result.Checkpoint.Image.AppliedIndex);
            return;
        }

        _checkpointed(result);
        _log.Information(
            "checkpoint made; applied index {AppliedIndex}, revision {Revision}, log kept from {LogIndex}, took {Took}",
            result.Checkpoint.Image.AppliedIndex, result.Checkpoint.Image.Revision, result.LowestNeededIndex,
            result.Duration);
    }

    /// <summary>
    /// Waits for the running checkpoint, and writes a last one if entries were applied since and there is space.
    /// </summary>
    public void Finish()
    {
        _storage.Checkpointer.IsUrgent = _isFinishing = true;
        _running?.Wait();
        Poll();
        if (_storage.Machine.ConsistentIndex == _index)
            return;
        if (!TryBegin())
        {
            _log.Warning("skipped the final checkpoint because the disk is full; the next startup replays the WAL");
            return;
        }
        _running!.Wait();
        Poll();
    }

    private bool HasGrownSince(long position) =>
        _storage.Log.WrittenBytes - position >= _intervalBytes
        && _storage.Machine.ConsistentIndex >= Math.Max(_recoveredIndex, _index + 1);

    private void Begin()
    {
        _isRunning = true;
        _index = _storage.Machine.ConsistentIndex;
        _writtenAtNewest = _storage.Log.WrittenBytes;
        long applied = _writtenAtNewest - _storage.Entries.BytesAfter(_index);
        // The WAL is kept from the older of the two kept checkpoints on, which may be far back after a slow checkpoint.
        // The next checkpoint then frees a lot of space.
        _keepsLongLog = (applied - _appliedAtNewest) / 2 >= _intervalBytes;
        _appliedAtNewest = applied;
        _log.Information("checkpoint begins; applied index {AppliedIndex}", _index);
        _collector.CheckpointBegins();
        StateMachine.StateImage state = _storage.Machine.Capture();
        bool savesIndex = _storage.Checkpointer.WantsIndex(state.RecordCount, _isFinishing);
        _running = _storage.Checkpointer.Begin(state, savesIndex ? _storage.Machine.Store.CaptureIndex() : null);
        _running.ContinueWith(
            _ => _core.Applier.Run(static () => { }), CancellationToken.None, TaskContinuationOptions.None,
            TaskScheduler.Default);
    }
}
