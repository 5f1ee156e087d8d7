using EtcdNet.Simulation.Tests.Replicas;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.Storage.WriteAhead;

namespace EtcdNet.Simulation.Tests.Joining;

/// <summary>A rule that the model breaks on purpose, to show that the checks can fail.</summary>
public enum Weakness
{
    None,

    /// <summary>A member that does not respond counts as empty, and a quorum can begin a history.</summary>
    SilenceMeansEmpty,

    /// <summary>A member that lost its volume continues under its old identity.</summary>
    KeepsIdentity,

    /// <summary>A member never sets its data directory aside.</summary>
    NeverLeaves,

    /// <summary>A replica is admitted to the last learner slot.</summary>
    ReplicaTakesLastSlot,

    /// <summary>The leader promotes a replica like any learner.</summary>
    PromotesReplicas,
}

/// <summary>What a run contains. The tests require the common ones to occur.</summary>
internal enum Event
{
    Bootstrap, NewHistory, Join, Replacement, Promotion, Snapshot, Write,
    WaitForTurn, WaitForOldMember, FailedCallBack, RemovedDataSetAside, UnusedDataSetAside,
    Crash, CrashWithinStep, LostVolume, OldProcess, Partition, StaleName, ScaleUp, ScaleDown, OldList, Removal,
    ReplicaJoin, ReplacementBesideReplica, Recovered, LostQuorum,

    // These are too rare for a short run.
    AbandonedLearner, RenewedInstance, LostQuorumDuringChange, LostQuorumByRemoval, LostQuorumByRenewal,
    SeparateHistories, TooFewListed, TooManyOldProcesses,
}

/// <summary>A data directory that holds a member.</summary>
internal sealed record Disk(WalMetadata Identity, Volume Volume);

/// <summary>A name with its volume, and the newest process that was started under it.</summary>
internal sealed class Pod(int index)
{
    public int Index => index;

    public string Url { get; } = $"p{index}";

    /// <summary>Whether its processes have the replica role. The voters do not list it.</summary>
    public bool IsReplica => index >= Cluster.PodsMax;

    /// <summary>The value of --etcdnet-join, or null before the first start.</summary>
    public string[]? List { get; set; }

    public Process? Process { get; set; }

    public bool IsRunning => Process is { IsAlive: true };

    /// <summary>The contents of the volume while no process runs. Null if it is empty.</summary>
    public Disk? Stored { get; set; }

    public Disk? Disk => IsRunning ? Process!.Disk : Stored;
}

/// <summary>The pods of one run and their surroundings, all of which follow from the seed.</summary>
internal sealed class Cluster
{
    public const int PodsMax = 5;
    public const int ReplicasMax = 2;

    public Cluster(int seed, Weakness weakness = Weakness.None, int replicas = 0)
    {
        // Neighboring seeds would otherwise produce related sequences.
        (Random, Weakness) = (new Random((int)(((ulong)seed * 0x9E3779B97F4A7C15) >> 33)), weakness);
        (Network, Invariants) = (new Network(this), new Invariants(this));
        (Size, LearnersMax) = (Pick(1, 2, 3, 3, 3, 3, 4, 5, 5), Pick(1, 1, 2));
        AllPods = [.. Enumerable.Range(0, PodsMax + replicas).Select(static index => new Pod(index))];
        // With the lowest limit, one replica has to stay out.
        if (replicas > 0)
            LearnersMax = replicas + Pick(0, 1, 1, 2);
    }

    public Random Random { get; }

    public Weakness Weakness { get; }

    public Clock Clock { get; } = new();

    public Network Network { get; }

    public Invariants Invariants { get; }

    public Pod[] AllPods { get; }

    /// <summary>The pods that may become voters.</summary>
    public Pod[] Pods => AllPods[..PodsMax];

    public Pod[] Replicas => AllPods[PodsMax..];

    /// <summary>The number of pods that should run. The others keep their volumes.</summary>
    public int Size { get; set; }

    public int LearnersMax { get; set; }

    /// <summary>The chance of a crash after each durable step of joining.</summary>
    public int CrashPercent { get; set; }

    /// <summary>Processes that still run although their pods have been given new volumes.</summary>
    public List<Process> OldProcesses { get; } = [];

    public List<Data> Snapshots { get; } = [];

    public List<string> Trace { get; } = [];

    public int[] Counts { get; } = new int[Enum.GetValues<Event>().Length];

    /// <summary>Ends or replaces a pod's process in the middle of a step.</summary>
    public Action<Pod>? Interrupt { get; set; }

    /// <summary>Called when a process has stored a new history, before it tells any other.</summary>
    public Action<Process>? Founded { get; set; }

    public Pod[] Wanted => AllPods[..Size];

    public Pod[] WantedAndReplicas => [.. Wanted, .. Replicas];

    /// <summary>The running members, including those of old processes.</summary>
    public IEnumerable<RaftMember> Members => AllPods.Select(static pod => pod.Process).Concat(OldProcesses)
        .Select(static process => process?.Member).OfType<RaftMember>().Where(static member => member.IsRunning);

    public bool IsReplica(Member member) => Array.Exists(Replicas, pod => pod.Url == member.PeerUrls[0]);

    public T Pick<T>(params T[] choices) => choices[Random.Next(choices.Length)];

    public bool Chance(int percent) => percent > 0 && Random.Next(100) < percent;

    public void Log(string text) => Trace.Add($"{Clock.Now,7} {text}");

    public void Note(Event kind, object? detail = null)
    {
        Counts[(int)kind]++;
        if (detail is not null)
            Log($"{kind}: {detail}");
    }

    public void Start(Pod pod, bool keepsList = false)
    {
        if (pod.IsRunning || (pod.Index >= Size && !pod.IsReplica))
            return;
        if (!keepsList || pod.List is null)
            pod.List = [.. Wanted.Select(static one => one.Url)];
        if (pod.List.Length != Size)
            Note(Event.OldList);
        pod.Process = new Process(this, pod);
        Log($"{pod.Process} starts, and lists {pod.List.Length}");
        Network.Register(pod.Process);
        Clock.Detach(pod.Process.RunAsync());
    }

    /// <summary>Gives a pod an empty volume. Its process may keep running on the old one.</summary>
    public void Wipe(Pod pod, bool keepsProcess = false)
    {
        Disk? lost = pod.Disk;
        Note(Event.LostVolume, pod.Url);
        Invariants.OnLost(lost);
        if (keepsProcess && pod.IsRunning)
        {
            Note(Event.OldProcess, pod.Process);
            OldProcesses.Add(pod.Process!);
        }
        else
        {
            pod.Process?.Kill();
        }
        (pod.Process, pod.Stored) = (null, null);
        if (Weakness == Weakness.KeepsIdentity && lost is not null)
            pod.Stored = lost with { Volume = Volume.Joining with { Record = lost.Volume.Record } };
    }
}
