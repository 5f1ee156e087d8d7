using System.Diagnostics;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Mvcc.Index;
using EtcdNet.Storage.Checkpoints;
using EtcdNet.Storage.Disk;

namespace EtcdNet.Storage.Faster;

/// <summary>
/// Creates checkpoints while the member runs. <see cref="Begin"/> only records the store's tail address, and a
/// background thread does the I/O.
/// </summary>
/// <remarks>
/// The thread syncs and verifies the records, writes and verifies the manifest, removes the oldest checkpoint, and
/// finally removes store files that no checkpoint needs. In this order, a crash at any point leaves at least one valid
/// checkpoint.
/// </remarks>
public sealed class Checkpointer : IDisposable
{
    private const long AheadStepBytes = 16L << 20;

    private readonly CheckpointStore _checkpoints;
    private readonly FasterBackend _backend;
    private readonly ulong _generation;
    private readonly StoreVerifier _verifier;
    private bool _isInstall;
    private long _aheadUntil;
    private Task _running = Task.CompletedTask;

    /// <summary>Creates the checkpointer for an open store.</summary>
    /// <param name="checkpoints">Stores the manifests.</param>
    /// <param name="backend">The revision store.</param>
    /// <param name="generation">The number of the store's directory.</param>
    /// <param name="isInstall">Whether the first checkpoint is a snapshot from the leader.</param>
    public Checkpointer(CheckpointStore checkpoints, FasterBackend backend, ulong generation, bool isInstall = false)
    {
        (_checkpoints, _backend, _generation, _isInstall) = (checkpoints, backend, generation, isInstall);
        _verifier = backend.TakeVerifier();
    }

    /// <summary>Whether a checkpoint is in progress.</summary>
    public bool IsRunning => !Volatile.Read(ref _running).IsCompleted;

    /// <summary>
    /// Whether a caller is waiting for the checkpoint. If so, its I/O runs without pauses. Any thread may use this
    /// property.
    /// </summary>
    public bool IsUrgent
    {
        get => _backend.Device.IsUrgent;
        set => _backend.Device.IsUrgent = value;
    }

    /// <summary>The lowest index that the WAL must keep, as of the last finished checkpoint.</summary>
    public ulong LowestNeededIndex => _checkpoints.LowestNeededIndex;

    /// <summary>Number of the store's directory.</summary>
    internal ulong Generation => _generation;

    /// <summary>
    /// Returns whether the next checkpoint should save the key index. A large index is saved less often, so that the
    /// bytes written stay proportional to the number of records. Call it on the applier thread.
    /// </summary>
    /// <param name="liveRecords">The number of records in the index.</param>
    /// <param name="isFinal">True at shutdown, when a restart is certain to follow.</param>
    public bool WantsIndex(long liveRecords, bool isFinal)
    {
        // Low disk space may have prevented or removed the last image. The restart would then index all records.
        bool hasImage = _backend.SavedIndexTail > _backend.BeginAddress;
        long records = isFinal && !hasImage ? _backend.StoredRecords : _backend.RecordsAfterSavedIndex;
        return records >= Math.Max(_backend.Options.RecordsPerSavedIndex, liveRecords / 4) / (isFinal ? 8 : 1);
    }

    /// <summary>
    /// Starts a checkpoint and returns within microseconds. Call it on the applier thread, between two entries, when no
    /// checkpoint is running. All entries up to the image's applied index must be durable in the local WAL.
    /// </summary>
    /// <param name="image">The current state of the state machine.</param>
    /// <param name="index">Its key index, to be saved after the checkpoint and then disposed; may be null.</param>
    /// <returns>
    /// A task that completes when the checkpoint is durable. If it fails with <see cref="DiskFailedException"/> or
    /// <see cref="StoreCorruptedException"/>, the member must stop.
    /// </returns>
    public Task<CheckpointResult> Begin(StateImage image, IndexImage? index = null)
    {
        if (IsRunning)
            throw new InvalidOperationException("a checkpoint is running already");
        long tail = _backend.TailAddress;
        long begin = _backend.BeginAddress;
        long live = _backend.SizeInUseInBytes + image.ReleasedBytes;
        long started = Stopwatch.GetTimestamp();
        if (index is not null)
            _backend.RecordsAfterSavedIndex = 0;
        Task<CheckpointResult> task = Task.Factory.StartNew(
            () =>
            {
                using (index)
                {
                    CheckpointResult result = Finish(image, begin, tail, live, started);
                    if (!result.IsDiscarded)
                        UpdateSavedIndex(result.Checkpoint, index);
                    return result;
                }
            },
            CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        Volatile.Write(ref _running, task);
        return task;
    }

    /// <summary>Like <see cref="Begin"/>, for a state that counts only once the WAL has been reset to it.</summary>
    internal Task<CheckpointResult> BeginAsInstall(StateImage image)
    {
        _isInstall = true;
        return Begin(image);
    }

    /// <summary>
    /// Verifies and syncs the complete pages of a store that is being filled from a snapshot, so that its first
    /// checkpoint has little left to do. The work runs in the background, in steps. The call waits for the previous
    /// step, which bounds the unsynced data. Call it regularly on the writing thread, and then call
    /// <see cref="WaitForWorkAhead"/> before <see cref="Begin"/>.
    /// </summary>
    /// <exception cref="DiskFailedException">The previous step could not sync.</exception>
    /// <exception cref="StoreCorruptedException">The previous step found a corrupt record.</exception>
    public void WorkAhead()
    {
        long until = _backend.Device.WrittenUntil & -(1L << _backend.Options.PageBits);
        if (until - _aheadUntil < AheadStepBytes)
            return;
        WaitForWorkAhead();
        long from = _aheadUntil;
        _aheadUntil = until;
        _verifier.WritesSummaries = until >= _backend.Options.SummarizedBytesMin;
        Volatile.Write(ref _running, Task.Factory.StartNew(
            () =>
            {
                _verifier.ReadUntil(until, static () => false);
                // Syncing the entire step at once would delay the WAL of another member on the same disk.
                _backend.Device.WriteOutFrom(from);
                _backend.Device.Sync();
            },
            CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default));
    }

    /// <summary>Waits for the last step of <see cref="WorkAhead"/>, and throws if it failed.</summary>
    public void WaitForWorkAhead() => _running.GetAwaiter().GetResult();

    /// <summary>
    /// Waits for a running checkpoint. A failure is reported only through the task that <c>Begin</c> returned.
    /// </summary>
    public void Dispose() => ((IAsyncResult)_running).AsyncWaitHandle.WaitOne();

    private CheckpointResult Finish(StateImage image, long begin, long tail, long live, long started)
    {
        _backend.FlushUntil(tail);
        _backend.Device.Summaries.RemoveIfSpaceIsLow();
        long syncing = Stopwatch.GetTimestamp();
        _backend.Device.Sync();
        TimeSpan sync = Stopwatch.GetElapsedTime(syncing);
        var checkpoint = new Checkpoint
        {
            Generation = _generation,
            StoreDirectory = _backend.Directory,
            Image = image,
            BeginAddress = begin,
            TailAddress = tail,
            PageBits = _backend.Options.PageBits,
            SegmentBits = _backend.Options.SegmentBits,
            LiveBytes = live,
            PageChecksums = Verify(begin, tail),
            IsInstall = _isInstall,
        };
        _isInstall = false;
        Checkpoint? stored = _checkpoints.Add(checkpoint);
        // The checkpoint of a leader's snapshot may be added at any moment, and its addresses refer to another store.
        // Only this store's own checkpoints determine what can be removed.
        long? needed = _checkpoints.Candidates
            .Where(kept => kept.Generation == _generation).Min(static kept => (long?)kept.BeginAddress);
        if (needed is { } address)
            _backend.Device.RemoveBelow(address & -(1L << _backend.Options.PageBits));
        return new CheckpointResult(stored ?? checkpoint, LowestNeededIndex, sync, Stopwatch.GetElapsedTime(started))
        {
            IsDiscarded = stored is null,
        };
    }

    private void UpdateSavedIndex(Checkpoint checkpoint, IndexImage? index)
    {
        if (index is null && _backend.SavedIndexTail > checkpoint.BeginAddress
            && _backend.Device.Summaries.IndexPath is not null)
            return;
        _backend.Device.Summaries.RemoveIndex(() => IsUrgent);
        bool isSaved = index is not null && IndexImageWriter.TrySave(_backend.Device, checkpoint, index);
        _backend.SavedIndexTail = isSaved ? checkpoint.TailAddress : 0;
    }

    /// <summary>
    /// Reads the records back and verifies them. This takes much more CPU time than writing them, so it runs at low
    /// priority until the checkpoint becomes urgent.
    /// </summary>
    private uint[] Verify(long begin, long tail)
    {
        _verifier.WritesSummaries = tail - begin >= _backend.Options.SummarizedBytesMin;
        if (!IsUrgent)
            LowPriorityThread.Run(() => _verifier.ReadUntil(tail, () => IsUrgent)).GetAwaiter().GetResult();
        return _verifier.Extend(begin, tail);
    }
}

/// <summary>The result of a finished checkpoint.</summary>
/// <param name="Checkpoint">The durable checkpoint.</param>
/// <param name="LowestNeededIndex">The index to pass to <see cref="WriteAhead.Wal.ReleaseBefore"/>.</param>
/// <param name="SyncDuration">The time spent syncing the records.</param>
/// <param name="Duration">The total time since <see cref="Checkpointer.Begin"/>.</param>
public sealed record CheckpointResult(
    Checkpoint Checkpoint, ulong LowestNeededIndex, TimeSpan SyncDuration, TimeSpan Duration)
{
    /// <summary>A snapshot from the leader replaced the store first, so no manifest was written.</summary>
    public bool IsDiscarded { get; init; }
}
