using EtcdNet.Model.Naive;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Raft;
using EtcdNet.StateMachine;
using EtcdNet.Storage;
using EtcdNet.Storage.Checkpoints;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Faster;
using EtcdNet.Storage.WriteAhead;
using EtcdNet.Testing;
using Google.Protobuf;

namespace EtcdNet.Model.Replicas;

/// <summary>
/// A member without Raft or threads. It uses the real WAL, FASTER store, checkpoints and recovery on a simulated disk
/// that loses unsynced data.
/// </summary>
public sealed partial class DurableReplica : IReplica
{
    private const string Data = "/data";
    private static readonly WalMetadata _identity = new(7, 9);
    private readonly long _minLeaseTtl;
    private readonly Tally _tally;
    private readonly MemberFilesOptions _options;
    private SimDisk _disk = new();
    private MemberFiles _files;
    private StateMachine.StateMachine? _machine;
    private Task<CheckpointResult>? _checkpoint;
    private int _checkpoints;
    private bool _hasLostPower;

    /// <summary>Creates an empty replica.</summary>
    /// <param name="minLeaseTtl">The minimum lease TTL in seconds.</param>
    /// <param name="largestEntry">
    /// The size of the largest entry in bytes. WAL segments are as small as this allows.
    /// </param>
    /// <param name="tally">Counts recoveries and collected bytes.</param>
    public DurableReplica(long minLeaseTtl, int largestEntry, Tally tally)
    {
        (_minLeaseTtl, _tally) = (minLeaseTtl, tally);
        _options = new MemberFilesOptions
        {
            CatchUpEntries = 5,
            Wal = new WalOptions { SegmentBytes = Math.Max(64 << 10, (2 * largestEntry) & -4096), PrepareAhead = false },
            Faster = new FasterOptions { PageBits = 21, MemoryBits = 23, SegmentBits = 21, RecordsPerSavedIndex = 1 },
        };
        _files = Open();
    }

    /// <inheritdoc/>
    public string Name => "FASTER";

    /// <inheritdoc/>
    public StateMachine.StateMachine Machine => _machine!;

    /// <inheritdoc/>
    public IBackend Backend => _files.Backend;

    /// <inheritdoc/>
    public IReadOnlyList<Answer> Commit(IReadOnlyList<InternalRaftRequest> group)
    {
        ulong index = _files.Wal.LastIndex;
        List<Entry> entries = [.. group.Select(request => new Entry(EntryType.Normal, 1, ++index, request.ToByteArray()))];
        _files.Wal.Save(new HardState(1, 7, _files.Wal.LastIndex), entries);
        Machine.BeginBatch();
        List<Answer> answers = [.. entries.Select(Apply)];
        Machine.EndBatch();
        return answers;
    }

    /// <inheritdoc/>
    public void Prune(int keys) => Machine.Compactor.Step(keys);

    /// <inheritdoc/>
    public void Collect(long bytes)
    {
        if (!Machine.Compactor.IsRunning)
            _tally.AddCollected(_files.Backend.CollectStep(Machine.Store, bytes).ScannedBytes);
    }

    /// <inheritdoc/>
    public void Checkpoint(bool wait)
    {
        if (_checkpoint is { IsCompleted: true })
            FinishCheckpoint();
        _checkpoint ??= BeginCheckpoint();
        if (wait)
            FinishCheckpoint();
    }

    /// <inheritdoc/>
    public void Restart(Random? powerCut)
    {
        ulong last = _files.Wal.LastIndex;
        if (powerCut is null)
            Stop();
        else
            CutPower(powerCut);
        _files = Open();
        if (_files.Recovered is not null)
            _tally.AddFromCheckpoint();
        if (_files.Backend.SavedIndexTail > 0)
            _tally.AddFromSavedIndex();
        if (!_files.Problems.All(IsIncompleteIndex))
            throw new InvalidDataException($"after a restart: {string.Join("; ", _files.Problems)}");
        if (_files.Wal.LastIndex != last)
            throw new InvalidDataException($"the log ended at entry {last} and ends at {_files.Wal.LastIndex} after a restart");
    }

    /// <inheritdoc/>
    public void Dispose() => _files.Dispose();

    // The saved index is never synced, so a power loss may leave it incomplete.
    private bool IsIncompleteIndex(string problem) => _hasLostPower
        && problem.StartsWith("cannot use the saved key index", StringComparison.Ordinal)
        && problem.Contains("incomplete or damaged", StringComparison.Ordinal);

    private Answer Apply(Entry entry) => Replica.Apply(Machine, entry.Index, InternalRaftRequest.Parser.ParseFrom(entry.Data.Span));

    private Task<CheckpointResult> BeginCheckpoint()
    {
        StateImage state = Machine.Capture();
        // Some checkpoints keep the older image, which recovery then has to update.
        bool savesIndex = ++_checkpoints % 3 != 0 && _files.Checkpointer.WantsIndex(state.RecordCount, isFinal: false);
        return _files.Checkpointer.Begin(state, savesIndex ? Machine.Store.CaptureIndex() : null);
    }

    private void FinishCheckpoint()
    {
        CheckpointResult result = _checkpoint!.GetAwaiter().GetResult();
        _checkpoint = null;
        _files.Wal.ReleaseBefore(result.LowestNeededIndex);
    }

    private void Stop()
    {
        if (_checkpoint is not null)
            FinishCheckpoint();
        _files.Dispose();
    }

    private void CutPower(Random random)
    {
        _disk.BeforeChange = static (operation, path) => throw new DiskFailedException(operation, path, "power cut");
        try
        {
            _files.Dispose();
        }
        catch (DiskFailedException)
        {
            // A clean close is impossible after power loss.
        }

        _checkpoint = null; // an unfinished checkpoint is lost
        string file = Path.Combine(_files.Backend.Directory, "summary.0001000000000000");
        byte[]? index = _disk.FileExists(file) ? _disk.Bytes(file) : null;
        _disk.Crash(random);
        // The kernel has usually written the saved index back by the time that the power fails.
        if (random.Next(4) > 0 && index is not null)
            _disk.Put(file, index);
        _hasLostPower = true;
    }

    private MemberFiles Open(SnapshotSourceList? peers = null)
    {
        MemberFiles files = MemberFiles.Open(_disk, Data, _options with { SnapshotSources = peers });
        try
        {
            files.Start(_identity, Load);
            foreach (Entry entry in files.Contents.Entries)
                Apply(entry);
            return files;
        }
        catch
        {
            files.Dispose();
            throw;
        }
    }

    private void Load(FasterBackend backend, Checkpoint? checkpoint)
    {
        _machine = new StateMachine.StateMachine(backend, _minLeaseTtl);
        if (checkpoint is null)
            return;
        try
        {
            _machine.Restore(checkpoint.Image, backend.RecoveredRecords);
        }
        catch (StateCorruptedException damaged)
        {
            throw new InvalidDataException(damaged.Message, damaged);
        }
    }
}
