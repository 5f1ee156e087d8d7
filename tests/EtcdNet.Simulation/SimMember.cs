using EtcdNet.Core.Consensus;
using EtcdNet.Core.Consensus.Apply;
using EtcdNet.Core.Consensus.Loop;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Corruption;
using EtcdNet.Raft;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.WriteAhead;
using EtcdNet.Testing;
using EtcdNet.Testing.Simulated;
using Serilog.Core;

namespace EtcdNet.Simulation;

/// <summary>
/// A simulated machine that runs the real Raft loop, log writer and applier from scheduled events. It can lose power at
/// any time or at any disk operation, after which only durable data remains.
/// </summary>
internal sealed class SimMember : ICoreOwner
{
    private const int DiskTime = 300;
    private readonly World _world;
    private readonly WalOptions _walOptions;
    private Action _whenDiskFails = static () => { };
    private readonly bool[] _planned = new bool[4];

    public SimMember(World world, int number, ulong id, IReadOnlyList<Entry> founding)
    {
        (_world, Number, Id) = (world, number, id);
        Clock = new SimClock(world.Schedule);
        Disk.KeepsCache = world.Mutation.TrustsFailedSync;
        _walOptions = new WalOptions
        {
            SegmentBytes = world.Settings.SegmentBytes, PrepareAhead = false, UnsafeNoSync = world.Mutation.ForgetsToSync,
        };
        SimStore.Create(Disk, new WalMetadata(id, World.ClusterId), _walOptions, founding);
    }

    /// <summary>The member's number in the trace: m1, m2 and so on.</summary>
    public int Number { get; }

    public ulong Id { get; }

    public MemberRole Role => _world.RoleOf(Id);

    /// <summary>The number of ticks that the Raft loop has processed, in all incarnations.</summary>
    public int Ticks { get; private set; }

    public SimDisk Disk { get; } = new();

    public SimClock Clock { get; }

    /// <summary>The running member, or null while it is down.</summary>
    public MemberCore? Core { get; private set; }

    public SimStore Store { get; private set; } = null!;

    /// <inheritdoc/>
    public IHousekeeping Housekeeping { get; private set; } = null!;

    public SimWatchSink Watchers { get; private set; } = null!;

    public StateCheck StateCheck { get; private set; } = null!;

    /// <summary>False while the member stands for etcd or an older release, which have no summaries.</summary>
    public bool HasSummaries { get; private set; }

    public bool HasDiverged => Core is { State.Divergence.IsFound: true };

    /// <summary>If set, alters each request between the log and the state machine.</summary>
    public Func<Entry, Entry>? Misapply { get; set; }

    /// <summary>The incarnation number, used to ignore events scheduled before a restart.</summary>
    public int Life { get; private set; }

    public bool IsUp => Core is not null;

    /// <summary>Whether the member has stopped because it was removed from the cluster.</summary>
    public bool HasLeft { get; private set; }

    public RaftNode Node => Core!.Loop.Node;

    public StateMachine.StateMachine Machine => Store.Machine;

    /// <summary>The extra latency of each disk write, in microseconds.</summary>
    public int DiskDelay { get; set; }

    /// <summary>The time until which the disk is stalled.</summary>
    public long DiskStalledUntil { get; set; }

    /// <summary>The time until which the process is paused.</summary>
    public long PausedUntil { get; set; }

    public override string ToString() => $"m{Number}";

    /// <summary>Starts the member and recovers its state from disk.</summary>
    public void Start()
    {
        Life++;
        Array.Clear(_planned);
        HasLeft = false;
        Guard(Recover);
        if (!IsUp)
            return;
        _world.Say(this, $"starts: term {Node.Term}, log to {Node.LastIndex}, applied {Machine.ConsistentIndex}, {Describe.ConfState(Core!.State.Configuration)}");
        _world.Access.Observe(this);
        PlanTick();
        PlanLoop(0);
    }

    /// <summary>Simulates power loss.</summary>
    public void Crash(TornWrites torn)
    {
        Disk.Crash(_world.Random, torn);
        End();
        _world.Say(this, $"loses power ({torn})");
    }

    /// <summary>Kills the process. Unsynced writes stay in the page cache.</summary>
    public void Kill()
    {
        Disk.Kill();
        End();
        _world.Say(this, $"is killed");
    }

    /// <summary>Schedules power loss just before a later disk operation.</summary>
    public void CrashAtDiskOperation(int countdown, TornWrites torn)
    {
        _whenDiskFails = () => Crash(torn);
        Disk.BeforeChange = (operation, path) =>
        {
            if (--countdown < 0)
                throw new DiskFailedException(operation, path, "power cut");
        };
    }

    /// <summary>
    /// Makes a later file sync fail. The process exits, and the page cache keeps serving the possibly unwritten data
    /// until it is evicted.
    /// </summary>
    public void FailSync(int countdown)
    {
        _whenDiskFails = () =>
        {
            Disk.Kill();
            if (_world.Random.Next(3) == 0)
                Disk.DropCleanPages(_world.Random);
            End();
            _world.Say(this, $"ends, since a sync has failed");
            _world.OnSyncFailed(this);
        };
        Disk.BeforeChange = (operation, path) =>
        {
            if (operation == "fdatasync" && --countdown < 0)
                throw new DiskFailedException(operation, path, "Input/output error");
        };
    }

    /// <summary>Stops the member because it was removed from the cluster.</summary>
    public void Leave()
    {
        if (!IsUp)
            return;
        Disk.BeforeChange = null;
        End();
        HasLeft = true;
        _world.Say(this, $"has left the cluster");
        _world.OnLeft(this);
    }

    /// <summary>Schedules an iteration of the Raft loop.</summary>
    public void PlanLoop(long delay) => Plan(Part.Loop, delay + _world.Random.Next(50));

    /// <summary>Lets the running checkpoint finish after a delay, concurrently with the member's other parts.</summary>
    public void PlanCheckpoint(long delay) => Plan(Part.Checkpointer, delay);

    public void PlanWriter()
    {
        long delay = _world.Random.Next(DiskTime) + DiskDelay;
        Plan(Part.Writer, Math.Max(delay, DiskStalledUntil - _world.Schedule.Now));
    }

    public void PlanApplier() => Plan(Part.Applier, _world.Random.Next(300));

    /// <summary>Schedules a read of the WAL for a follower. The member continues in the meantime.</summary>
    private void PlanWalRead(Action read)
    {
        int life = Life;
        _world.Schedule.After(_world.Random.Next(DiskTime) + DiskDelay, () =>
        {
            if (life != Life)
                return;
            _world.Say(this, $"reads its WAL for a follower");
            read();
            PlanLoop(0);
        });
    }

    private void Recover()
    {
        Store = SimStore.Open(Disk, _walOptions, _world.Mutation, () => _world.IsBatched && DrawFromEtcd());
        SimSettings settings = _world.Settings;
        var core = new CoreSettings
        {
            TickInterval = TimeSpan.FromMicroseconds(SimSettings.TickTime),
            ElectionTicks = settings.ElectionTicks,
            Options = new() { PreVote = settings.PreVote, Role = Role },
            CheckQuorum = settings.CheckQuorum,
            Random = new Random(_world.Random.Next()),
            FirstRequestId = (ulong)_world.Random.NextInt64(),
            Proposals = new ProposerLimits { RequestTimeout = TimeSpan.FromMicroseconds(World.RequestTimeout) },
            MessageBytesMax = settings.MessageBytesMax,
            InflightMessagesMax = settings.InflightMessagesMax,
            UncommittedBytesMax = settings.UncommittedBytesMax,
            // In a quarter of the runs, ordinary proposals count as large and wait for room.
            Entries = settings.InflightMessagesMax % 4 == 0
                ? new EntryLimits((long)settings.UncommittedBytesMax) { SmallEntryBytes = 32 }
                : EntryLimits.None,
            ApplyBacklogBytesMax = settings.ApplyBacklogBytesMax,
            SlowApply = TimeSpan.MaxValue,
            CatchUpStallLimit = TimeSpan.FromMicroseconds(50 * SimSettings.TickTime),
            RunInBackground = PlanWalRead,
        };
        var parts = new RecoveredState(
            Store.Wal, Store.Entries, Store.Machine, ConfState.Parse(Store.Machine.ConfState), Store);
        Core = new MemberCore(parts, core, made => new SimRouter(made, this, _world), Clock, Logger.None);
        Housekeeping = new SimHousekeeping(this, Core, _world);
        Core.Connect(new SimTransport(_world, this), settings.Arbiter == 0 ? null : new SimLinks(_world, this));
        Watchers = new SimWatchSink(this);
        Store.Machine.Store.WatchSink = Watchers;
        StateCheck = new StateCheck(Core, Store.Machine, Clock, Logger.None);
        HasSummaries = _world.DrawHasSummaries();
    }

    private bool DrawFromEtcd()
    {
        if (_world.Random.Next(3) != 0)
            return false;
        _world.Say(this, $"gets its state from etcd");
        return true;
    }

    /// <summary>
    /// Schedules the member's exit after a delay, so that it can tell its peers that the change is committed.
    /// </summary>
    public void PlanLeaving(string why)
    {
        _world.Say(this, $"{why} and will leave");
        int life = Life;
        _world.Schedule.After(100 * SimSettings.TickTime, () =>
        {
            if (life == Life)
                Leave();
        });
    }

    void ICoreOwner.OnLeaderChanged(LeaderChange change) =>
        _world.Say(this, $"sees leader {_world.NameOf(change.Leader)} of term {change.Term}");

    void ICoreOwner.OnRemoved() => PlanLeaving("has applied its removal");

    void ICoreOwner.OnWalGrew()
    {
        // The simulation has no quotas.
    }

    void ICoreOwner.OnNewTermApplied(ulong term)
    {
        // The simulation has no lease expirer to promote.
    }

    void ICoreOwner.OnStateReplaced()
    {
        _world.Say(this, $"goes on from a snapshot at entry {Machine.ConsistentIndex}");
        if (!_world.Mutation.ForgetsWatchersOfSnapshot)
            Watchers.OnRestored();
    }

    private void RunLoop()
    {
        TimeSpan before = Core!.Monitor.Now;
        if (!Guard(() => Core!.Loop.RunOnce()))
            return;
        Ticks += Core!.Monitor.Now > before ? 1 : 0;
        _world.Mutation.AfterLoop(this);
        if (!Guard(DrainAfterMutation))
            return;
        _world.Oracle.Observe(this);
        _world.PollClients();
    }

    private void DrainAfterMutation()
    {
        if (Node.HasReady)
            Core!.Loop.RunOnce();
    }

    private void RunWriter()
    {
        if (!Guard(() => Core!.Writer.RunOnce()))
            return;
        PlanLoop(0);
        _world.PollClients();
    }

    private void RunApplier()
    {
        if (!Guard(() => Core!.Applier.RunOnce()))
            return;
        // A run has few entries, so most followers would otherwise catch up from memory instead of the WAL.
        if (Core!.CatchUps.Count > 0)
            new EntryTrimmer(Store.Entries, Core.State, catchUpEntries: 0, slack: 0).Trim();
        _world.Access.Observe(this);
        if (_world.ExpectsAgreement)
            _world.Oracle.CompareState(this);
        _world.PollClients();
        if (Housekeeping.HasWork)
            PlanApplier();
        // Sometimes leave the apply notification for the loop's next scheduled iteration.
        if (_world.Random.Next(3) != 0)
            PlanLoop(0);
    }

    private void PlanTick()
    {
        int life = Life;
        long delay = (long)(SimSettings.TickTime / Clock.Rate) + _world.Random.Next(200);
        _world.Schedule.After(delay, () =>
        {
            if (life != Life || !IsUp)
                return;
            PlanLoop(0);
            PlanApplier();
            PlanTick();
        });
    }

    private void Plan(Part part, long delay)
    {
        if (_planned[(int)part] || !IsUp)
            return;
        _planned[(int)part] = true;
        int life = Life;
        _world.Schedule.After(Math.Max(delay, PausedUntil - _world.Schedule.Now), () => RunPlanned(life, part));
    }

    private void RunPlanned(int life, Part part)
    {
        if (life != Life || !IsUp)
            return;
        if (PausedUntil > _world.Schedule.Now)
        {
            _world.Schedule.After(PausedUntil - _world.Schedule.Now, () => RunPlanned(life, part));
            return;
        }

        _planned[(int)part] = false;
        switch (part)
        {
            case Part.Loop:
                RunLoop();
                break;
            case Part.Writer:
                RunWriter();
                break;
            case Part.Checkpointer:
                if (Guard(Store.FinishCheckpoint))
                    PlanApplier();
                break;
            default:
                RunApplier();
                break;
        }
    }

    /// <summary>
    /// Runs a part of the member. An injected disk failure stops the member; any other error is a bug.
    /// </summary>
    private bool Guard(Action part)
    {
        try
        {
            part();
            return true;
        }
        catch (DiskFailedException)
        {
            _whenDiskFails();
            return false;
        }
        catch (Exception e) when (e is not SimulationFailure)
        {
            throw new SimulationFailure(
                $"{this} failed: {e.GetType().Name}: {e.Message}{(_world.IsTold ? $"\n{e.StackTrace}" : "")}");
        }
    }

    private enum Part
    {
        Loop,
        Writer,
        Checkpointer,
        Applier,
    }

    private void End()
    {
        Core = null;
        Life++;
        (DiskDelay, DiskStalledUntil, PausedUntil) = (0, 0, 0);
        _world.MemberEnded(this);
    }
}
