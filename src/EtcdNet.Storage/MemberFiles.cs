using EtcdNet.Raft;
using EtcdNet.StateMachine;
using EtcdNet.Storage.Checkpoints;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Faster;
using EtcdNet.Storage.WriteAhead;

namespace EtcdNet.Storage;

/// <summary>
/// Opens and recovers all of a member's storage in the required order: the directory lock, the newest valid checkpoint,
/// and the WAL that continues from it. Call <see cref="Open"/> and then <see cref="Start"/>. Afterwards the WAL writer
/// owns <see cref="Wal"/>, and the applier owns <see cref="Backend"/> and <see cref="Checkpointer"/>.
/// </summary>
public sealed class MemberFiles : IDisposable
{
    private readonly IDisk _disk;
    private readonly DataDirectory _directory;
    private readonly MemberFilesOptions _options;
    private readonly CheckpointStore _checkpoints;
    private readonly List<string> _problems = [];
    private Wal? _wal;
    private WalContents? _contents;
    private (ulong AppliedIndex, WalReader Reader)? _read;
    private FasterBackend? _backend;
    private Checkpointer? _checkpointer;

    private MemberFiles(IDisk disk, DataDirectory directory, MemberFilesOptions options)
    {
        (_disk, _directory, _options) = (disk, directory, options);
        _checkpoints = new CheckpointStore(disk, directory.Checkpoint, directory.Store, directory.MarkV2Data);
        _problems.AddRange(_checkpoints.Problems);
    }

    /// <summary>
    /// Builds a state machine from a store, and throws if the store does not match the checkpoint. Called once per
    /// recovery attempt.
    /// </summary>
    /// <param name="backend">The store to read.</param>
    /// <param name="checkpoint">
    /// The expected contents, or null if the store is empty and the entire WAL is replayed.
    /// </param>
    public delegate void StateLoader(FasterBackend backend, Checkpoint? checkpoint);

    /// <summary>The locked directory.</summary>
    public DataDirectory Directory => _directory;

    /// <summary>Whether no member has ever run here. If so, <see cref="Start"/> needs an identity.</summary>
    public bool IsNew => _directory.IsNew;

    /// <summary>
    /// Messages to log about checkpoints that were skipped and other problems that recovery worked around.
    /// </summary>
    public IReadOnlyList<string> Problems => _problems;

    /// <summary>The checkpoint that was recovered; null when the log is replayed from its beginning.</summary>
    public Checkpoint? Recovered { get; private set; }

    /// <summary>The write-ahead log.</summary>
    public Wal Wal => _wal ?? throw NotStarted();

    /// <summary>The contents of the WAL at startup. Available until <see cref="ForgetContents"/>.</summary>
    public WalContents Contents => _contents ?? throw NotStarted();

    /// <summary>The revision store.</summary>
    public FasterBackend Backend => _backend ?? throw NotStarted();

    /// <summary>Creates checkpoints of <see cref="Backend"/>.</summary>
    public Checkpointer Checkpointer => _checkpointer ?? throw NotStarted();

    /// <summary>Locks and inspects the data directory, and creates it if it is missing.</summary>
    /// <exception cref="DataDirectoryException">The directory cannot be used.</exception>
    public static MemberFiles Open(IDisk disk, string dataDirectory, MemberFilesOptions? options = null)
    {
        DataDirectory directory = DataDirectory.Open(disk, dataDirectory, options?.LogDirectory);
        try
        {
            if (options?.Founding is { } wanted && !directory.IsNew
                && IncompleteBootstrap.Read(disk, directory.Checkpoint, directory.Wal) is { } unused
                    && unused != wanted)
                directory.Reinitialize();
            return new MemberFiles(disk, directory, options ?? new MemberFilesOptions());
        }
        catch
        {
            directory.Dispose();
            throw;
        }
    }

    /// <summary>Recovers an existing member, or creates the WAL of a new one.</summary>
    /// <param name="identity">The IDs for a new member. If given for an existing member, they must match.</param>
    /// <param name="load">Builds the state machine.</param>
    /// <exception cref="WalCorruptedException">The WAL is corrupt.</exception>
    /// <exception cref="DataDirectoryException">
    /// No checkpoint is usable and the WAL does not start at the first entry.
    /// </exception>
    public void Start(WalMetadata? identity, StateLoader load)
    {
        if (IsNew)
        {
            WalMetadata metadata = identity ?? throw new InvalidOperationException("a new member needs an identity");
            CreateLog(metadata);
            StartEmpty(load);
            _directory.CompleteInitialisation();
            return;
        }

        ReadLog(_checkpoints.Candidates.Count > 0 ? _checkpoints.Candidates[0].Image.AppliedIndex : 0);
        if (_read?.Reader.Problem is { } problem)
            _problems.Add(problem);
        RejectShortWal();
        if (!_checkpoints.Candidates.Any(candidate => TryStart(candidate, load)))
            StartFromLogAlone(load);
        if (identity is { } expected && expected != Contents.Metadata)
            throw new DataDirectoryException($"{_directory.Root} belongs to member {Contents.Metadata.MemberId:x} of cluster {Contents.Metadata.ClusterId:x}, not to member {expected.MemberId:x} of cluster {expected.ClusterId:x}");
    }

    /// <summary>Creates a new member without a store, for a caller that only writes the WAL or installs one.</summary>
    internal void StartWithoutStore(WalMetadata identity)
    {
        CreateLog(identity);
        _directory.CompleteInitialisation();
    }

    /// <summary>Creates Raft's stable log from the recovered entries.</summary>
    /// <param name="confState">The configuration at the recovered checkpoint.</param>
    /// <param name="state">A hard state that was saved since recovery, or null to use the recovered one.</param>
    /// <param name="more">Entries that were appended since recovery.</param>
    public RaftEntryLog NewEntryLog(ConfState confState, HardState? state = null, IReadOnlyList<Entry>? more = null)
    {
        IReadOnlyList<Entry> entries = [.. Contents.Entries, .. more ?? []];
        EntryId before = default;
        if (Recovered is { } checkpoint && Contents.FirstIndex == checkpoint.Image.AppliedIndex + 1)
            before = new EntryId(checkpoint.Image.AppliedTerm, checkpoint.Image.AppliedIndex);
        else if (Contents.FirstIndex > 1)
            (before, entries) = (entries[0].Id, [.. entries.Skip(1)]); // the first entry only supplies its term
        // The stored commit index may lag, but every entry in a checkpoint was committed.
        ulong applied = Recovered?.Image.AppliedIndex ?? 0;
        HardState last = state ?? Contents.HardState;
        return new RaftEntryLog(last with { Commit = Math.Max(last.Commit, applied) }, confState, before, entries);
    }

    /// <summary>
    /// Releases <see cref="Contents"/>, so that the entries can be freed when the <see cref="RaftEntryLog"/> trims
    /// them.
    /// </summary>
    public void ForgetContents() => (_contents, _read) = (null, null);

    /// <summary>
    /// Creates an empty store to receive a snapshot from the leader. The running store is not affected.
    /// </summary>
    public IncomingStore BeginInstall()
    {
        (ulong generation, string directory) = _checkpoints.NewGeneration();
        try
        {
            FasterBackend backend = FasterBackend.Create(_disk, directory, _options.Faster);
            var checkpointer = new Checkpointer(_checkpoints, backend, generation, isInstall: true);
            return new IncomingStore(_disk, backend, checkpointer, () => _checkpoints.Abandon(generation));
        }
        catch
        {
            _checkpoints.Retire(generation);
            throw;
        }
    }

    /// <summary>
    /// Switches to an installed snapshot. Call it on the applier thread, after
    /// <c>incoming.Checkpointer.Begin(image)</c> has finished and the WAL writer has called
    /// <see cref="Wal.SaveSnapshot"/>. A crash before that WAL record recovers the old state.
    /// </summary>
    /// <returns>The previous store. The caller must dispose it once it has no readers.</returns>
    public FasterBackend CompleteInstall(IncomingStore incoming)
    {
        Checkpointer.IsUrgent = true;
        Checkpointer.Dispose();
        _checkpoints.Retire(Checkpointer.Generation);
        FasterBackend old = Backend;
        (_backend, _checkpointer) = (incoming.Backend, incoming.Checkpointer);
        return old;
    }

    /// <summary>
    /// Makes a state of the open store the only one to recover, and restarts the WAL after it. The state must be ahead
    /// of the WAL, so that a crash before the WAL's record recovers the old state.
    /// </summary>
    public void ResetTo(StateImage image, HardState state)
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(image.AppliedIndex, Wal.LastIndex);
        Checkpointer.IsUrgent = true;
        Checkpointer.BeginAsInstall(image).GetAwaiter().GetResult();
        Wal.SaveSnapshot(new WalSnapshotMark(image.AppliedIndex, image.AppliedTerm), state);
    }

    /// <summary>Closes all files cleanly and releases the directory.</summary>
    public void Dispose()
    {
        try
        {
            _checkpointer?.Dispose();
            _wal?.Dispose();
        }
        finally
        {
            _backend?.Dispose();
            _checkpoints.Close();
            _directory.Dispose();
        }
    }

    private static InvalidOperationException NotStarted() => new("the store was not started");

    /// <summary>Tries to recover from one checkpoint.</summary>
    /// <param name="checkpoint">The checkpoint to load.</param>
    /// <param name="load">Builds the state machine.</param>
    /// <param name="mayResetLog">
    /// Whether to reset the WAL to the verified checkpoint if the two are not contiguous.
    /// </param>
    private bool TryStart(Checkpoint checkpoint, StateLoader load, bool mayResetLog = false)
    {
        if (TryLoad(checkpoint, load, _options.Faster) is not { } backend)
            return false;
        ReadLog(checkpoint.Image.AppliedIndex);
        if (mayResetLog && MismatchOf(checkpoint.Image) is not null && ContradictionOf(checkpoint.Image) is null)
            ResetWalAfter(checkpoint);
        if (MismatchOf(checkpoint.Image) is { } misfit)
        {
            backend.Dispose();
            _problems.Add($"checkpoint {CheckpointManifest.FileName(checkpoint.Sequence)} does not fit the log: {misfit}");
            return false;
        }

        OpenLog();
        _checkpoints.Accept(checkpoint);
        Recovered = checkpoint;
        Adopt(backend, checkpoint.Generation);
        return true;
    }

    // Opens a checkpoint's store and builds the state machine. Returns null if the store is corrupt. Only the store's
    // own files can show that, so an attempt that relied on summaries is repeated without them.
    private FasterBackend? TryLoad(Checkpoint checkpoint, StateLoader load, FasterOptions options)
    {
        FasterBackend? backend = null;
        try
        {
            backend = FasterBackend.Recover(_disk, checkpoint, options, _options.Progress, RepairableFrom(checkpoint));
            load(backend, checkpoint);
            backend.WaitUntilRecovered();
            return backend;
        }
        catch (Exception e) when (e is InvalidDataException or StoreCorruptedException or BackendCorruptedException
            || (backend is { SavedIndexTail: > 0 } && e is not (DiskFailedException or OperationCanceledException)))
        {
            backend?.Dispose();
            if (backend is { SavedIndexTail: > 0 })
            {
                _problems.Add($"cannot use the saved key index, rebuilding it from the records: {e.Message}");
                return TryLoad(checkpoint, load, options with { ReadsIndex = false });
            }
            backend?.Device.Summaries.Discard();
            string name =
                $"checkpoint {CheckpointManifest.FileName(checkpoint.Sequence)} (store {checkpoint.StoreDirectory})";
            if (backend is { SkippedBytes: > 0 })
            {
                _problems.Add($"{name} cannot be loaded from its summaries, verifying all of it instead: {e.Message}");
                return TryLoad(checkpoint, load, options.WithFullVerification());
            }
            _problems.Add($"{name} is corrupt, using an older one or the log instead: {e.Message}");
            return null;
        }
    }

    // Returns the address from which the previous checkpoint and the WAL can replace corrupt records. That is possible
    // only until the next checkpoint, so startup must verify these records.
    private long RepairableFrom(Checkpoint checkpoint)
    {
        foreach (Checkpoint older in _checkpoints.Candidates)
        {
            if (older.Sequence < checkpoint.Sequence && older.Generation == checkpoint.Generation)
                return older.TailAddress;
        }
        return checkpoint.IsInstall ? long.MaxValue : 0;
    }

    private string? MismatchOf(StateImage image)
    {
        (ulong index, ulong term) = (image.AppliedIndex, image.AppliedTerm);
        if (index > Contents.LastIndex)
            return $"it is a leader's snapshot of entry {index} whose install did not finish; the log ends at {Contents.LastIndex}";
        if (index + 1 < Contents.FirstStoredIndex)
        {
            string gap = $"it ends at entry {index}, but the log begins at {Contents.FirstStoredIndex}";
            return Contents.AbsentSegment is { } segment
                ? $"{gap} (segment {segment:x16} is missing from {_directory.Wal})"
                : gap;
        }
        if (index >= Contents.FirstStoredIndex && Contents.TermOf(index) != term)
            return $"entry {index} does not have term {term}";
        return null;
    }

    // Returns why the WAL must not be reset to a state, or null if it may be. The WAL may be reset to a state that is
    // not contiguous with it, but only if no entry known to be committed is lost.
    private string? ContradictionOf(StateImage image)
    {
        ulong committed = _checkpoints.Candidates.Where(static own => !own.IsInstall).Select(static own => own.Image.AppliedIndex).Append(Contents.HardState.Commit).Max();
        return image.AppliedIndex <= committed || image.AppliedIndex + 1 < Contents.FirstStoredIndex
            ? MismatchOf(image) : null;
    }

    private void StartFromLogAlone(StateLoader load)
    {
        ReadLog(0);
        if (Contents.FirstStoredIndex != 1)
        {
            if (_options.SnapshotSources is { } givers && (TryFinishInstall(load) || givers(Contents.Metadata, _checkpoints.Candidates).Any(fetch => TryFetch(fetch, load))))
                return;
            throw new DataDirectoryException(
                $"{_directory.Root} cannot be started: no checkpoint is usable and the log begins at entry "
                + $"{Contents.FirstStoredIndex}. "
                + string.Join("; ", _problems.DefaultIfEmpty($"there is no checkpoint in {_directory.Checkpoint}")) + ". " + RecoveryHints.Text);
        }

        OpenLog();
        _checkpoints.AcceptNone();
        // Remove the old store first: on a full disk, the new store may need its space.
        _checkpoints.RemoveUnneededStores();
        StartEmpty(load);
    }

    /// <summary>
    /// Replaces corrupt checkpoints with a peer's state. The WAL is intact, so the member keeps its vote and all
    /// entries that continue from that state.
    /// </summary>
    private bool TryFetch(StateFetcher fetch, StateLoader load) => FetchState(fetch) is { } fetched && TryStart(fetched, load, mayResetLog: true);

    private Checkpoint? FetchState(StateFetcher fetch)
    {
        // Remove the stores of earlier fetch attempts, which would otherwise fill the disk.
        _checkpoints.RemoveUnneededStores();
        IncomingStore incoming = BeginInstall();
        Checkpoint? checkpoint = null;
        try
        {
            StateImage? image = fetch(incoming.Backend);
            if (image is null)
                return null;
            if (ContradictionOf(image) is { } contradiction)
            {
                _problems.Add($"the state of another member does not fit the log: {contradiction}");
                return null;
            }
            checkpoint = incoming.Checkpointer.Begin(image).GetAwaiter().GetResult().Checkpoint;
        }
        finally
        {
            if (checkpoint is null)
                incoming.Abandon();
        }
        incoming.Checkpointer.Dispose();
        incoming.Backend.Dispose();
        _checkpoints.Retire(checkpoint.Generation);
        return checkpoint;
    }

    // Resumes with a peer's state that was fetched before a crash but is not yet recorded in the WAL. Fetching it again
    // could fail for lack of space or of a reachable peer.
    private bool TryFinishInstall(StateLoader load) =>
        _checkpoints.Candidates.Any(candidate => candidate.IsInstall && TryStart(candidate, load, mayResetLog: true));

    // Resets the WAL as for a leader's snapshot. The checkpoint has committed entries that the WAL lacks, so any
    // conflicting WAL entries were never committed.
    private void ResetWalAfter(Checkpoint checkpoint)
    {
        (ulong index, ulong term) = (checkpoint.Image.AppliedIndex, checkpoint.Image.AppliedTerm);
        OpenLog();
        HardState known = Wal.HardState;
        Wal.SaveSnapshot(new WalSnapshotMark(index, term), new HardState(Math.Max(known.Term, term), known.Term < term ? 0 : known.Vote, index));
        Wal.Dispose();
        _wal = null;
        ReadLog(index);
    }

    private void CreateLog(WalMetadata metadata)
    {
        _wal = Wal.Create(_disk, _directory.Wal, metadata, _options.Wal);
        _contents = new WalContents
        {
            Metadata = metadata, HardState = default, Entries = [], FirstIndex = 1, TornBytes = 0,
            EndFile = _directory.Wal, EndOffset = 0,
        };
    }

    private void StartEmpty(StateLoader load)
    {
        (ulong generation, string directory) = _checkpoints.NewGeneration();
        FasterBackend backend = FasterBackend.Create(_disk, directory, _options.Faster);
        load(backend, null);
        Adopt(backend, generation);
        _checkpoints.RemoveUnneededStores();
    }

    private void Adopt(FasterBackend backend, ulong generation) =>
        (_backend, _checkpointer) = (backend, new Checkpointer(_checkpoints, backend, generation));

    // Every entry in a local checkpoint was durable in the WAL first, so a WAL that ends earlier has lost data.
    private void RejectShortWal()
    {
        foreach (Checkpoint checkpoint in _checkpoints.Candidates)
        {
            ulong index = checkpoint.Image.AppliedIndex;
            if (index > Contents.LastIndex && !checkpoint.IsInstall)
            {
                string manifest = Path.Combine(_directory.Checkpoint, CheckpointManifest.FileName(checkpoint.Sequence));
                throw new WalCorruptedException(Contents.EndFile, Contents.EndOffset, $"the log ends at entry {Contents.LastIndex}, but checkpoint {manifest} contains entry {index}");
            }
        }
    }

    // Reads the WAL without modifying it. Entries up to appliedIndex are verified, but only the newest of them are kept
    // in memory, for lagging followers.
    private void ReadLog(ulong appliedIndex)
    {
        ulong from = appliedIndex > _options.CatchUpEntries ? appliedIndex - _options.CatchUpEntries : 1;
        if (_read is { } known && known.AppliedIndex == appliedIndex)
            return;
        var reader = new WalReader(_disk, _directory.Wal, from)
        {
            AppliedIndex = appliedIndex,
            AppliedBytesMax = _options.CatchUpBytes,
            UnappliedBytesMax = _options.UnappliedBytesMax,
            RewritesUnsynced = !_options.Wal.UnsafeNoSync,
            Progress = _options.Progress,
        };
        _contents = reader.ReadAll();
        _read = (appliedIndex, reader);
    }

    private void OpenLog()
    {
        _wal = Wal.Resume(_disk, _directory.Wal, _read!.Value.Reader, Contents, _options.Wal);
        _read = null;
    }
}

/// <summary>A store that is being filled from the leader's snapshot.</summary>
/// <param name="Disk">The file system.</param>
/// <param name="Backend">Receives the records.</param>
/// <param name="Checkpointer">Creates the checkpoint once all records have arrived.</param>
/// <param name="Remove">Deletes the store's files.</param>
public sealed record IncomingStore(IDisk Disk, FasterBackend Backend, Checkpointer Checkpointer, Action Remove)
{
    /// <summary>Cancels an unfinished install and deletes its files.</summary>
    public void Abandon()
    {
        Checkpointer.Dispose();
        Backend.Dispose();
        Remove();
    }
}
