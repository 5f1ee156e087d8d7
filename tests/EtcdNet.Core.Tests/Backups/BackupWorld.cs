using System.Collections.Concurrent;
using EtcdNet.Core.Consensus;
using EtcdNet.Core.Consensus.Apply;
using EtcdNet.Core.Services;
using EtcdNet.Operations.Backups;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Raft;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Records;
using EtcdNet.Storage.WriteAhead;
using EtcdNet.Testing;
using Google.Protobuf;
using Serilog.Core;
using ConfChange = EtcdNet.Protocol.Raftpb.ConfChange;

namespace EtcdNet.Core.Tests.Backups;

/// <summary>A state machine and a WAL with a backup schedule on a manual clock. Tests trigger log copies.</summary>
internal sealed class BackupWorld : IAsyncDisposable
{
    public static readonly BackupOwner Owner = new("m", 0xc7);
    public static readonly TimeSpan Hour = TimeSpan.FromHours(1);
    private static long s_requestId;

    // Stands in for the applier's thread. A gap can start a backup at any time, which must not pin during a write.
    private readonly Lock _applier = new();
    private readonly ConsensusState _state = new(1, Owner.Cluster);
    private CancellationTokenSource _stop = new();
    private Task _running = Task.CompletedTask;
    private volatile Task _advancing = Task.CompletedTask;

    public BackupWorld()
    {
        var disk = new SimDisk();
        disk.CreateDirectoryDurably("/wal");
        Wal = Wal.Create(disk, "/wal", new WalMetadata(1, Owner.Cluster), new WalOptions { SegmentBytes = 64 << 10 });
        Put();
    }

    public FaultyTarget Target { get; init; } = new();

    /// <summary>The member and the cluster in the file names.</summary>
    public BackupOwner Writer { get; init; } = Owner;

    public BackupRetention Retention { get; init; }

    public BackupMemory Memory { get; init; } = BackupMemory.Unlimited;

    public bool WithLog { get; init; }

    /// <summary>Applies from the next start.</summary>
    public bool Compress { get; set; }

    /// <summary>The ID of the history. Applies from the next start.</summary>
    public ulong History { get; set; }

    /// <summary>The names of the cluster's members.</summary>
    public string[] Members { get; init; } = ["m"];

    public ManualTimeProvider Time { get; init; } = new();

    public StateMachine.StateMachine Machine { get; } = new(new MemoryBackend(), minLeaseTtl: 2);

    public Wal Wal { get; }

    public RecordedLog Log { get; } = new();

    public ConcurrentQueue<BackupResult> Results { get; } = new();

    public int Successes => Results.Count(static result => result.Error is null);

    /// <summary>The archive of the running schedule.</summary>
    public LogArchive Archive { get; private set; } = null!;

    public int Gaps { get; private set; }

    /// <summary>The last revision that the archive has reported as restorable.</summary>
    public long CopiedRevision { get; private set; }

    public long Revision => Machine.Store.CurrentRevision;

    /// <summary>Starts a new schedule, as a restarted member does, and waits until it is idle.</summary>
    public async Task StartAsync()
    {
        await StopAsync();
        _stop = new CancellationTokenSource();
        var owner = new BackupOwner(Writer.Member, Writer.Cluster) { History = History };
        if (WithLog)
        {
            Archive = new LogArchive(owner, Target, Wal, _state, Time, Log.Logger)
            {
                Memory = Memory,
                GapFound = _ => Gaps++,
                Copied = _ => CopiedRevision = Revision,
            };
        }
        var plan = new BackupPlan(Writer.Member, Hour, Retention, [Target], WithLog)
        {
            Compress = Compress,
            ClusterMembers = () => Members,
        };
        var schedule = new BackupSchedule(plan, owner, Target, Archive, Time, Log.Logger)
        {
            Memory = Memory,
            Finished = Results.Enqueue,
        };
        var snapshots = new DatabaseSnapshots(Machine, RunAfterAdvance, new(), new ManualTimeProvider(), Logger.None);
        _running = Task.Run(() => schedule.RunAsync(snapshots, _stop.Token));
        await IdleAsync();
    }

    /// <summary>Stops without a final copy, as a crash does.</summary>
    public async Task StopAsync()
    {
        await _stop.CancelAsync();
        await _running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Archive?.Dispose();
        // Retention pins do not survive the process. Only pins that keep a segment matter here.
        while (Wal.Holds.DropOldest() is not null)
            Assert.True(WithLog);
    }

    /// <summary>Advances the clock in steps, and lets the schedule finish its work after each.</summary>
    public async Task PassAsync(TimeSpan duration, int steps = 1)
    {
        for (int i = 0; i < steps; i++)
        {
            var advanced = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            _advancing = advanced.Task;
            Time.Advance(duration / steps);
            advanced.SetResult();
            await IdleAsync();
        }
    }

    /// <summary>Writes a key and advances the clock by one hour, the given number of times.</summary>
    public async Task RunHoursAsync(int hours)
    {
        for (int i = 0; i < hours; i++)
        {
            Put();
            await PassAsync(Hour);
        }
    }

    public Task IdleAsync() => Deadline.UntilAsync(() => Time.ActiveTimers == 1, "the schedule to wait");

    public Task CopyAsync() => Archive.CopyAsync(CancellationToken.None);

    /// <summary>Lets the archive date its log. A member that is cut off gets no confirmation.</summary>
    public Task MarkAsync(bool isCutOff = false) => Archive.Clock.MarkAsync(
        new FakeConsensus { OnWait = () => isCutOff ? throw EtcdError.Timeout.ToException() : default },
        CancellationToken.None);

    public void Put(int bytes = 10) => Apply(new InternalRaftRequest
    {
        Put = new PutRequest { Key = ByteString.CopyFromUtf8("k"), Value = ByteString.CopyFrom(new byte[bytes]) },
    });

    public void Apply(InternalRaftRequest request)
    {
        request.Header = new RequestHeader { ID = (ulong)Interlocked.Increment(ref s_requestId) + (1 << 20) };
        ulong index = Append(request.ToByteArray());
        lock (_applier)
            Assert.Null(Machine.Apply(index, 1, request).Error);
        _state.PublishApplied(index, 1);
    }

    /// <summary>Applies a membership change.</summary>
    public void ChangeMembers(ConfChange change)
    {
        var entry = new Entry(EntryType.ConfChange, 1, Wal.LastIndex + 1, change.ToPayload());
        Wal.Save(new HardState(1, 0, entry.Index), [entry]);
        lock (_applier)
            DirectApply.To(Machine, entry);
        _state.PublishApplied(entry.Index, 1);
    }

    /// <summary>Applies the empty entry of a new leader.</summary>
    public void ApplyEmpty()
    {
        ulong index = Append([]);
        lock (_applier)
            Machine.ApplyEmpty(index, 1);
        _state.PublishApplied(index, 1);
    }

    /// <summary>Replaces the WAL's entries by a leader's snapshot of the current state.</summary>
    public void InstallSnapshot() =>
        Wal.SaveSnapshot(new WalSnapshotMark(Wal.LastIndex, 1), new HardState(1, 0, Wal.LastIndex));

    /// <summary>Writes several segments and releases them, as checkpoints do.</summary>
    public void WriteAndCheckpoint()
    {
        for (int i = 0; i < 8; i++)
            Put(bytes: 20_000);
        Wal.ReleaseBefore(Wal.LastIndex + 1);
    }

    /// <summary>Restores every revision from the given backup to the current one.</summary>
    public void AssertRestorableFrom(BackupName backup)
    {
        using var restorer = new Restorer(Target.Files);
        restorer.AssertRestores(backup, Revision, Machine);
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        _stop.Dispose();
        Wal.Dispose();
    }

    // A backup that a timer starts waits until the clock has stopped. Otherwise the number of attempts in one step
    // would depend on how quickly they finish.
    private bool RunAfterAdvance(Action work)
    {
        _ = _advancing.ContinueWith(
            _ => Run(), CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
        return true;

        void Run()
        {
            lock (_applier)
                work();
        }
    }

    private ulong Append(byte[] data)
    {
        ulong index = Wal.LastIndex + 1;
        Wal.Save(new HardState(1, 0, index), [new Entry(EntryType.Normal, 1, index, data)]);
        return index;
    }
}
