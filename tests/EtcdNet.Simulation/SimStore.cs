using EtcdNet.Core.Consensus.Snapshots;
using EtcdNet.Core.Persistence;
using EtcdNet.Raft;
using EtcdNet.Simulation.Mutations;
using EtcdNet.StateMachine;
using EtcdNet.Storage.Checkpoints;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Records;
using EtcdNet.Storage.WriteAhead;
using EtcdNet.Testing;

namespace EtcdNet.Simulation;

/// <summary>
/// A member's storage on a simulated disk: the real write-ahead log and the real <see cref="CheckpointStore"/>. The
/// records are in memory, and each checkpoint writes them to one file in the directory of its store.
/// </summary>
internal sealed class SimStore : IStateStore
{
    private const string LogDirectory = "/wal";
    private const string CheckpointDirectory = "/checkpoint";
    private const string StoreRoot = "/store";
    private const int MinLeaseTtl = 2;
    private const int MaxLearners = 10;

    private readonly SimDisk _disk;
    private readonly Mutation _mutation;
    private readonly Func<bool> _isFromEtcd;
    private readonly CheckpointStore _checkpoints;
    private (ulong Generation, string Directory) _store;
    private (StateImage Image, byte[] Records)? _running;
    private ulong _logResetIndex;

    private SimStore(SimDisk disk, Mutation mutation, Func<bool> isFromEtcd)
    {
        (_disk, _mutation, _isFromEtcd) = (disk, mutation, isFromEtcd);
        _checkpoints = new CheckpointStore(disk, CheckpointDirectory, StoreRoot);
    }

    public Wal Wal { get; private set; } = null!;

    public RaftEntryLog Entries { get; private set; } = null!;

    public StateMachine.StateMachine Machine { get; private set; } = null!;

    /// <summary>The number of outgoing snapshots in progress.</summary>
    public int Pins { get; private set; }

    /// <summary>A checkpoint has begun and its manifest is not written yet.</summary>
    public bool IsCheckpointRunning => _running is not null;

    /// <summary>The first entry that the log has to keep.</summary>
    public ulong LowestNeededIndex => _checkpoints.LowestNeededIndex;

    private IRecordSource Records => (MemoryBackend)Machine.Backend.Current;

    /// <summary>
    /// Creates a new member's WAL. Initial members start with the entries that bootstrap the cluster.
    /// </summary>
    public static void Create(SimDisk disk, WalMetadata identity, WalOptions options, IReadOnlyList<Entry> founding)
    {
        disk.CreateDirectory(LogDirectory);
        disk.CreateDirectory(CheckpointDirectory);
        disk.CreateDirectory(StoreRoot);
        using Wal wal = Wal.Create(disk, LogDirectory, identity, options);
        if (founding.Count > 0)
            wal.Save(new HardState(1, 0, (ulong)founding.Count), founding);
    }

    /// <summary>
    /// Recovers the store from disk. <c>isFromEtcd</c> decides for each state that is loaded or received whether it
    /// first passes through etcd's format.
    /// </summary>
    /// <exception cref="SimulationFailure">Data that should be durable is missing.</exception>
    public static SimStore Open(SimDisk disk, WalOptions options, Mutation mutation, Func<bool> isFromEtcd)
    {
        var store = new SimStore(disk, mutation, isFromEtcd);
        (Wal wal, WalContents contents) = Wal.Open(disk, LogDirectory, 1, options);
        store.Wal = wal;
        store.Recover(contents);
        return store;
    }

    public static StateMachine.StateMachine NewMachine() => new(new MemoryBackend(), MinLeaseTtl, MaxLearners);

    /// <inheritdoc/>
    public IOutgoingSnapshot? Capture(ConfState configuration)
    {
        // During a compaction pass, the image would reference records that are already removed from memory.
        if (Machine.ConsistentIndex == 0 || Machine.Compactor.IsRunning)
            return null;
        Pins++;
        StateImage image = Machine.Capture();
        return new CapturedState(new SnapshotMetadata(configuration, image.AppliedIndex, image.AppliedTerm), image, Records, Machine.Pin(), () => Pins--);
    }

    /// <inheritdoc/>
    public IReceivedState Receive(Snapshot announced, Stream stream)
    {
        var backend = new MemoryBackend();
        StateImage image = StateStream.Read(StateStream.ReadOpening(stream), stream, backend);
        var machine = new StateMachine.StateMachine(backend, MinLeaseTtl, MaxLearners);
        machine.Restore(image, backend);
        if (_isFromEtcd())
        {
            machine = SimEtcd.PassThrough(machine);
            image = machine.Capture();
        }

        ReceivedState.ThrowUnlessExpected(machine, announced.Metadata);
        return new Received(this, image, machine);
    }

    /// <summary>
    /// Captures the applied state for a checkpoint. The applier calls this between compaction passes.
    /// </summary>
    public void BeginCheckpoint()
    {
        StateImage image = Machine.Capture();
        _running = (image, Encode(image, Records));
    }

    /// <summary>Writes the running checkpoint, if there is one, as the checkpointer's thread would.</summary>
    public void FinishCheckpoint()
    {
        if (_running is not var (image, records))
            return;
        _running = null;
        (ulong Generation, string Directory) store = _store;
        if (_mutation.EvictsByArrival && _checkpoints.Candidates is [var newest, ..])
            store = (newest.Generation, newest.StoreDirectory);
        Write(store, image, records, isInstall: false);
    }

    private static byte[] Encode(StateImage image, IRecordSource records)
    {
        using var bytes = new MemoryStream();
        StateStream.Write(bytes, image, records);
        return bytes.ToArray();
    }

    private static string RecordsPath(string directory, StateImage image) => $"{directory}/{image.AppliedIndex:x8}";

    private void Write((ulong Generation, string Directory) store, StateImage image, byte[] records, bool isInstall)
    {
        if (!_disk.DirectoryExists(store.Directory))
            throw new SimulationFailure($"store {store.Generation} was deleted while its checkpoint was running");
        _disk.Replace(RecordsPath(store.Directory, image), records);
        _checkpoints.Add(new Checkpoint
        {
            Generation = store.Generation,
            StoreDirectory = store.Directory,
            Image = image,
            IsInstall = isInstall,
            BeginAddress = 0,
            TailAddress = 0,
            PageBits = 0,
            SegmentBits = 0,
            LiveBytes = 0,
            PageChecksums = [],
        });
        // The power could fail now. A snapshot that was just stored does not count: the log is not reset to it yet.
        bool isRecoverable = _checkpoints.Candidates.Skip(isInstall ? 1 : 0)
            .Any(kept => kept.Image.AppliedIndex >= _logResetIndex);
        if (_logResetIndex > 0 && !isRecoverable)
            throw new SimulationFailure($"no kept checkpoint matches a log that was reset to entry {_logResetIndex}");
    }

    private void Recover(WalContents contents)
    {
        _logResetIndex = contents.FirstIndex - 1;
        if (_checkpoints.Candidates.FirstOrDefault(candidate => TryLoad(candidate, contents)) is { } recovered)
        {
            _checkpoints.Accept(recovered);
            _store = (recovered.Generation, recovered.StoreDirectory);
        }
        else
        {
            if (contents.FirstIndex != 1)
                throw new SimulationFailure($"no checkpoint fits a log that begins at entry {contents.FirstIndex}");
            _checkpoints.AcceptNone();
            _checkpoints.RemoveUnneededStores();
            _store = _checkpoints.NewGeneration();
            Machine = NewMachine();
        }

        Entries = NewEntryLog(contents);
    }

    private bool TryLoad(Checkpoint checkpoint, WalContents contents)
    {
        (ulong index, ulong term) = (checkpoint.Image.AppliedIndex, checkpoint.Image.AppliedTerm);
        if (index > contents.LastIndex || index + 1 < contents.FirstIndex)
            return false;
        if (index >= contents.FirstIndex && contents.Entries[(int)(index - contents.FirstIndex)].Term != term)
            return false;
        var backend = new MemoryBackend();
        using var bytes = new MemoryStream(_disk.Bytes(RecordsPath(checkpoint.StoreDirectory, checkpoint.Image)));
        StateImage image = StateStream.Read(StateStream.ReadOpening(bytes), bytes, backend);
        Machine = new StateMachine.StateMachine(backend, MinLeaseTtl, MaxLearners);
        Machine.Restore(image, backend);
        if (_isFromEtcd())
            Machine = SimEtcd.PassThrough(Machine);
        return true;
    }

    private RaftEntryLog NewEntryLog(WalContents contents)
    {
        IReadOnlyList<Entry> entries = contents.Entries;
        EntryId before = default;
        if (Machine.ConsistentIndex > 0 && contents.FirstIndex == Machine.ConsistentIndex + 1)
            before = new EntryId(Machine.ConsistentTerm, Machine.ConsistentIndex);
        else if (contents.FirstIndex > 1)
            (before, entries) = (entries[0].Id, [.. entries.Skip(1)]);
        HardState state = contents.HardState with { Commit = Math.Max(contents.HardState.Commit, Machine.ConsistentIndex) };
        return new RaftEntryLog(state, ConfState.Parse(Machine.ConfState), before, entries);
    }

    private sealed class Received(SimStore store, StateImage image, StateMachine.StateMachine machine) : IReceivedState
    {
        private (ulong Generation, string Directory) _incoming;

        public EntryId Id { get; } = new(image.AppliedTerm, image.AppliedIndex);

        public ConfState Configuration { get; } = ConfState.Parse(machine.ConfState);

        public void MakeDurable()
        {
            _incoming = store._checkpoints.NewGeneration();
            if (store._mutation.RetiresRunningStore)
                store._checkpoints.Retire(store._store.Generation);
            if (store._mutation.ForgetsReceivedState)
                return;
            store.Write(_incoming, image, Encode(image, (MemoryBackend)machine.Backend.Current), isInstall: true);
            store._logResetIndex = image.AppliedIndex;
        }

        // Like MemberFiles.CompleteInstall, this waits for the running checkpoint.
        public void Install()
        {
            store.FinishCheckpoint();
            store._checkpoints.Retire(store._store.Generation);
            store._store = _incoming;
            store.Machine.Adopt(machine);
        }

        public void Abandon()
        {
        }
    }
}
