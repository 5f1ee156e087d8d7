using System.Diagnostics;
using EtcdNet.Core.Auth;
using EtcdNet.Core.Consensus.Apply;
using EtcdNet.Core.Consensus.Loop;
using EtcdNet.Core.Consensus.Snapshots;
using EtcdNet.Core.History;
using EtcdNet.Core.Options;
using EtcdNet.Raft;
using EtcdNet.StateMachine;
using EtcdNet.Storage;
using EtcdNet.Storage.Bolt;
using EtcdNet.Storage.Checkpoints;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Faster;
using EtcdNet.Storage.WriteAhead;
using Google.Protobuf;
using Serilog;

namespace EtcdNet.Core.Persistence;

/// <summary>
/// A member's recovered storage: the locked data directory, the WAL, and the state machine with its backend.
/// </summary>
internal sealed class MemberStorage : IStateStore, IDisposable
{
    private const long RecordsWorthCollecting = 100_000;
    private const long BytesWorthCollecting = 16L << 20;

    private const long SnapshotReserveBytesMin = 8L << 20;

    private readonly MemberFiles _store;
    private readonly MemberOptions _options;
    private readonly IDisk _disk;
    private readonly List<SwappableBackend.Retired> _retired = [];
    private readonly ulong _storedIndex;
    private int _pins;

    // The free space to keep while receiving a snapshot, for the next WAL segments and the snapshot's checkpoint.
    private long SnapshotReserveBytes => Math.Max(SnapshotReserveBytesMin, 2L * _options.LogSegmentBytes);

    private MemberStorage(
        MemberFiles store, RaftEntryLog entries, StateMachine.StateMachine machine, DiskSpaceGuard space,
        MemberOptions options, IDisk disk)
    {
        _store = store;
        _disk = disk;
        _options = options;
        Entries = entries;
        Machine = machine;
        Space = space;
        Configuration = ConfState.Parse(machine.ConfState);
        ulong committed = CommittedIndex(store, machine, Configuration);
        if (options.Progress is { } progress)
            WalReplayProgress.Begin(progress, store.Contents.Entries, committed, () => machine.AppliedIndex);
        _storedIndex = Math.Min(committed, entries.LastIndex);
        StoredMembers = machine.Members.After(_storedIndex <= machine.ConsistentIndex ? [] : entries
            .Entries(machine.ConsistentIndex + 1, _storedIndex + 1, ulong.MaxValue)
            .Where(static entry => entry.Type != EntryType.Normal).Select(ConfChangeSplitter.Of));
        store.ForgetContents();
    }

    public ulong MemberId => Log.Metadata.MemberId;

    public ulong ClusterId => Log.Metadata.ClusterId;

    public Wal Log => _store.Wal;

    public RaftEntryLog Entries { get; }

    public FasterBackend Backend => _store.Backend;

    public Checkpointer Checkpointer => _store.Checkpointer;

    public StateMachine.StateMachine Machine { get; }

    /// <summary>The size of the WAL entries after the recovered checkpoint.</summary>
    public long UnappliedBytes { get; private init; }

    /// <summary>Keeps a reserve of free disk space.</summary>
    public DiskSpaceGuard Space { get; }

    /// <summary>
    /// Called on the WAL writer's thread when a received snapshot is durable, with the time since its first byte.
    /// </summary>
    public Action<CheckpointResult, TimeSpan> StateSaved { get; set; } = static (_, _) => { };

    /// <summary>The file that persists simple tokens across restarts; null on a simulated disk.</summary>
    public TokenFile? Tokens { get; private init; }

    /// <summary>The history that the member belongs to.</summary>
    public required MemberHistory History { get; init; }

    /// <summary>The members after the committed part of the recovered log.</summary>
    public StateMachine.Cluster.MembershipStore StoredMembers { get; }

    /// <summary>The applied members, or <see cref="StoredMembers"/> while the recovered log is replayed.</summary>
    public StateMachine.Cluster.MembershipStore LatestMembers =>
        Machine.AppliedIndex < _storedIndex ? StoredMembers : Machine.Members;

    /// <summary>The Raft configuration at the recovered applied index.</summary>
    public ConfState Configuration { get; }

    /// <summary>
    /// Opens the data directory and recovers its contents. Nothing is written until recovery has succeeded.
    /// </summary>
    public static MemberStorage Open(MemberOptions options, IDisk disk, TimeProvider time, ILogger log, IWalObserver? walObserver)
    {
        var storeOptions = new MemberFilesOptions
        {
            CatchUpEntries = options.CatchUpEntries,
            CatchUpBytes = options.CatchUpBytes,
            UnappliedBytesMax = 2 * options.CheckpointAfterBytes,
            LogDirectory = options.LogDirectory,
            Founding = options.IsFirstStart ? MemberIdentity.Of(options) : null,
            SnapshotSources = options.States is { } others
                ? new PeerStateRecovery(others, options, disk, time, log).SnapshotSources : null,
            // A member that drops its peers cannot fetch their state later, so its store must be intact.
            Faster = options.ForceNewCluster ? options.Store.WithFullVerification() : options.Store,
            Progress = options.Progress,
            Wal = StorageSizing.WalOptionsOf(options) with { Observer = walObserver },
        };
        MemberFiles store = MemberFiles.Open(disk, options.DataDirectory, storeOptions);
        try
        {
            DateTimeOffset lastSign = disk is FileDisk ? LastWrite(store.Directory.Wal) : default;
            StateMachine.StateMachine machine = Recover(store, options, time, log);
            long replayed = LongWalReplay.Run(store, machine, options);
            HistoryFile? history = disk is FileDisk ? new HistoryFile(options.DataDirectory, log) : null;
            RaftEntryLog entries = OpenLog(store, machine, history, options, log);
            var space = new DiskSpaceGuard(
                disk, StorageSizing.Reserves(options), time, () =>
                    store.Wal.WrittenBytes + store.Backend.AppendedBytes)
            {
                ExtraStoreBytes = () => StorageSizing.V2ReserveBytes(machine.V2),
            };
            var storage = new MemberStorage(store, entries, machine, space, options, disk)
            {
                UnappliedBytes = replayed + entries.BytesAfter(machine.ConsistentIndex),
                Tokens = disk is FileDisk ? OpenTokens(store, options, lastSign) : null,
                History = MemberHistory.Open(
                    history, store.Wal.Metadata, entries, machine, options.ForceNewCluster, time, log),
            };
            long keptBytes = EntryTrimmer.BytesMax(storage.Configuration, options.CatchUpBytes) / 2;
            entries.Trim(machine.AppliedIndex, ulong.MaxValue, keptBytes);
            return storage;
        }
        catch
        {
            store.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Returns the last index that is known to be committed. A single voter has committed every entry that it stored.
    /// For other members, the commit index in the WAL may be stale.
    /// </summary>
    internal static ulong CommittedIndex(MemberFiles files, StateMachine.StateMachine machine, ConfState members) =>
        members is { VotersOutgoing.Count: 0, Voters: [var only] } && only == files.Wal.Metadata.MemberId
            ? files.Wal.LastIndex
            : Math.Max(files.Wal.HardState.Commit, machine.ConsistentIndex);

    private static TokenFile OpenTokens(MemberFiles store, MemberOptions options, DateTimeOffset lastSign)
    {
        string member = $"{store.Wal.Metadata.MemberId:x} of {store.Wal.Metadata.ClusterId:x}";
        return TokenFile.Open(options.DataDirectory, member, lastSign);
    }

    private static DateTimeOffset LastWrite(string directory) =>
        Directory.EnumerateFiles(directory, "0*-*.log")
            .Select(static file => new DateTimeOffset(File.GetLastWriteTimeUtc(file))).DefaultIfEmpty().Max();

    /// <summary>Whether a snapshot is reading the state, which blocks compaction and collection. Thread-safe.</summary>
    public bool IsPinned => Volatile.Read(ref _pins) > 0;

    /// <inheritdoc/>
    public IOutgoingSnapshot? Capture(ConfState configuration)
    {
        StateImage image = Machine.Capture();
        if (image.AppliedIndex == 0)
            return null;
        Interlocked.Increment(ref _pins);
        var metadata = new SnapshotMetadata(configuration, image.AppliedIndex, image.AppliedTerm);
        return new CapturedState(metadata, image, Backend, Machine.Pin(), () => Interlocked.Decrement(ref _pins));
    }

    /// <inheritdoc/>
    public IReceivedState Receive(Snapshot announced, Stream stream)
    {
        long started = Stopwatch.GetTimestamp();
        byte[] opening = StateStream.ReadOpening(stream);
        IncomingStore incoming = _store.BeginInstall();
        // The member cannot append entries until the snapshot is durable, so its checkpoint runs without pauses.
        incoming.Checkpointer.IsUrgent = true;
        try
        {
            StateMachine.StateMachine machine = NewMachine(incoming.Backend, _options);
            machine.Store.ShareKeysWith(Machine.Store);
            StateImage image = StreamedDatabase.StartsWithMetaPage(opening)
                ? EtcdStateStream.Read(opening, stream, announced, incoming, machine, Progressed)
                : ReadNativeFormat(opening, stream, announced.Metadata, incoming.Backend, machine, Progressed);
            incoming.Checkpointer.WaitForWorkAhead();
            if (!machine.V2.IsKnown && Machine.V2.Store.HasUserData)
                throw new InvalidDataException(
                    "the leader's snapshot has no v2 store, so it would delete this member's v2 keys; "
                    + "move the leadership to another member");
            return new ReceivedState(this, incoming, image, machine, started);
        }
        catch (Exception error)
        {
            incoming.Abandon();
            // The new state machine was built only from the received snapshot, so an inconsistency in it indicates a
            // bad snapshot rather than a bug. Corruption in the new store also fails only this attempt.
            if (error is StateCorruptedException or BackendCorruptedException or StoreCorruptedException
                or InvariantException)
                throw new InvalidDataException(error.Message, error);
            throw;
        }

        void Progressed()
        {
            ThrowIfLowOnSpace(incoming.Backend);
            incoming.Checkpointer.WorkAhead();
        }
    }

    private static StateImage ReadNativeFormat(
        ReadOnlySpan<byte> opening, Stream stream, SnapshotMetadata expected, FasterBackend backend, StateMachine.StateMachine machine, Action more)
    {
        StateImage image = StateStream.Restore(opening, stream, backend, machine, more);
        ReceivedState.ThrowUnlessExpected(machine, expected);
        return image;
    }

    // Aborts the receipt of a snapshot before it fills the disk, which would be fatal. A snapshot needs as much space
    // as the current state. The leader retries after this error.
    private void ThrowIfLowOnSpace(FasterBackend backend)
    {
        if (!Space.HasBytes(backend.UnwrittenBytes + SnapshotReserveBytes))
            throw new IOException($"not enough disk space for the leader's snapshot: {Space.FindShortage(0)}");
    }

    /// <summary>Switches to a received snapshot whose checkpoint the WAL already refers to. Applier only.</summary>
    internal void Install(IncomingStore incoming, StateMachine.StateMachine machine)
    {
        _store.CompleteInstall(incoming);
        _retired.Add(Machine.Adopt(machine));
    }

    /// <summary>Closes replaced stores once they have no readers. Applier only.</summary>
    public void CloseRetired()
    {
        if (_retired.Count == 0 || IsPinned || !_retired.TrueForAll(static retired => retired.IsUnused))
            return;
        foreach (SwappableBackend.Retired retired in _retired)
            ((FasterBackend)retired.Backend).Dispose();
        _retired.Clear();
    }

    /// <summary>
    /// Frees the temporary memory of recovery, which an idle server would keep for hours.
    /// Call once, after the log has been applied.
    /// </summary>
    public void ReleaseRecoveryMemory()
    {
        if ((_store.Recovered?.Image.RecordCount ?? 0) >= RecordsWorthCollecting || UnappliedBytes >= BytesWorthCollecting)
            GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
    }

    /// <summary>Closes the storage without writing anything, and blocks all further writes.</summary>
    /// <param name="isInUse">True if a thread still reads the store, so that its memory must not be freed.</param>
    public void Abandon(bool isInUse)
    {
        (_disk as FileDisk)?.Seal();
        try
        {
            if (!isInUse)
                Dispose();
        }
        catch (Exception)
        {
            // Seal makes all further writes fail, so errors are expected here. Any earlier failure was already
            // reported.
        }
        finally
        {
            _store.Directory.Dispose();
        }
    }

    public void Dispose()
    {
        _disk.OnFailure(null);
        foreach (SwappableBackend.Retired retired in _retired)
            ((FasterBackend)retired.Backend).Dispose();
        _store.Dispose();
    }

    private static StateMachine.StateMachine Recover(MemberFiles store, MemberOptions options, TimeProvider time, ILogger log)
    {
        long started = time.GetTimestamp();
        StateMachine.StateMachine? machine = null;
        WalMetadata? identity = store.IsNew ? MemberIdentity.Of(options) : null;
        store.Start(identity, (backend, checkpoint) => machine = Load(backend, checkpoint, options));
        foreach (string problem in store.Problems)
            log.ForContext<MemberStorage>().Warning("{Problem:l}", problem);
        log.ForContext<MemberStorage>().Information(
            "recovered; checkpoint at {AppliedIndex}, revision {Revision}, {Entries} entries to apply, took {Took}",
            machine!.ConsistentIndex, machine.Store.CurrentRevision, store.Wal.LastIndex - machine.ConsistentIndex, time.GetElapsedTime(started));
        if (store.Backend.SavedIndexTail > 0)
            log.ForContext<MemberStorage>().Information("loaded the saved key index");
        if (machine.Leases.KeysWithoutLease is { Count: > 0 } orphans)
        {
            log.ForContext<MemberStorage>().Warning(
                "{Count} key(s) will not expire because their lease does not exist, such as {Key}; delete or "
                + "overwrite them", orphans.Count, ByteString.CopyFrom(orphans.Example.Span).ToStringUtf8());
        }
        if (store.Contents.TornBytes > 0)
            log.ForContext<MemberStorage>().Information("truncated {TornBytes} bytes of an incomplete write at the end of the log", store.Contents.TornBytes);
        return machine;
    }

    /// <summary>Restores a state machine from a store and verifies it against the checkpoint.</summary>
    internal static StateMachine.StateMachine Load(FasterBackend backend, Checkpoint? checkpoint, MemberOptions options)
    {
        var machine = NewMachine(backend, options);
        if (checkpoint is null)
            return machine;
        try
        {
            machine.Restore(checkpoint.Image, backend.RecoveredRecords);
            return machine;
        }
        catch (StateCorruptedException damaged)
        {
            throw new InvalidDataException(damaged.Message, damaged);
        }
    }

    private static StateMachine.StateMachine NewMachine(FasterBackend backend, MemberOptions options) =>
        new(backend, options.LeaseTtlMin, options.MaxLearners)
        {
            V2 = { Store = { HistoryLimit = () => V2Sizing.HistoryBytes(options) } },
        };

    private static RaftEntryLog OpenLog(
        MemberFiles store, StateMachine.StateMachine machine, HistoryFile? history, MemberOptions options, ILogger log)
    {
        WalMetadata self = store.Wal.Metadata;
        if (machine.Members.Removed.Contains(self.MemberId))
        {
            string text = $"{store.Directory.Root} belongs to member {self.MemberId:x}, which was removed from cluster "
                + $"{self.ClusterId:x} permanently; to rejoin, remove the directory and add the member again "
                + "(etcdnet member add)";
            throw new DataDirectoryException(text) { IsRemovedMember = true };
        }
        ConfState configuration = ConfState.Parse(machine.ConfState);
        if (NeedsBootstrap(store, machine, options))
            return Bootstrap(store.Wal, options);
        bool force = options.ForceNewCluster && options.Joins is null && store.Wal.LastIndex > 0;
        return force
            ? SingleMemberReset.Make(store, machine, configuration, history, options, log)
            : store.NewEntryLog(configuration);
    }

    // Returns whether the bootstrap entries must be written. The commit index follows them in the same WAL write. If it
    // is missing, the write never happened or a power loss tore it, and any surviving entry would never be applied
    // because there are no voters yet. A member that has voted is waiting for a snapshot instead, and bootstrapping it
    // would erase its vote.
    private static bool NeedsBootstrap(MemberFiles store, StateMachine.StateMachine machine, MemberOptions options) =>
        machine.ConsistentIndex == 0 && store.Wal.HardState is { Term: <= 1, Vote: 0, Commit: 0 }
        && options.Joins is null && store.Wal.Metadata == MemberIdentity.Of(options);

    /// <summary>Writes the first entries of a new cluster. An interrupted bootstrap restarts here.</summary>
    private static RaftEntryLog Bootstrap(Wal wal, MemberOptions options)
    {
        (HardState state, IReadOnlyList<Entry> entries) = MemberIdentity.FirstEntries(options);
        wal.Save(state, entries);
        return new RaftEntryLog(state, new ConfState(), compacted: default, entries);
    }
}
