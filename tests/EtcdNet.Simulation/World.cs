using System.Runtime.CompilerServices;
using System.Text;
using EtcdNet.Raft;
using EtcdNet.Simulation.Mutations;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.Testing.Simulated;
using Google.Protobuf;
using ConfChange = EtcdNet.Protocol.Raftpb.ConfChange;
using ConfChangeType = EtcdNet.Protocol.Raftpb.ConfChangeType;

namespace EtcdNet.Simulation;

/// <summary>
/// A simulated cluster with clients and faults, fully determined by one seed. During the fault phase only safety is
/// checked. Afterwards, the members must converge and serve clients.
/// </summary>
internal sealed partial class World
{
    public const ulong ClusterId = 0xC1;
    public const int RequestTimeout = 400_000;

    private readonly List<SimMember> _members = [];
    private readonly List<SimClient> _clients = [];
    private readonly List<SimWatcher> _watchers = [];
    private readonly SimV2Client _v2Client;
    private readonly Queue<ulong> _spareIds = new();
    private readonly IReadOnlyList<Entry> _founding;
    private readonly StringBuilder? _story;
    private long _lastValue;
    private bool _faults = true;
    private SimMember? _cutOff;

    public World(int seed, bool told = false, Mutation? mutation = null)
    {
        Random = new Random(seed);
        _comparing = new Random(~seed);
        Mutation = mutation ?? Mutation.None;
        Settings = SimSettings.Draw(seed, Random);
        if (Mutation == Mutation.None || Mutation is RoleMutation)
            Settings = Settings.WithRoles(Random);
        _story = told ? new StringBuilder() : null;
        Network = new SimNetwork(Schedule, Random)
        {
            Loss = Settings.Loss, Doubling = Settings.Doubling, Lateness = Settings.Lateness, DelayMax = Settings.DelayMax,
            LateMax = Settings.LateMax,
        };
        Oracle = new Oracle(this);
        _v2Client = new SimV2Client(this);
        Access = new SimAccess(this);
        Histories = [.. Enumerable.Range(0, Settings.Keys).Select(static _ => new List<RegisterOperation>())];
        _story?.AppendLine($"{Settings}");
        int founders = Settings.Members + Settings.Replicas;
        ulong[] ids = [.. Enumerable.Range(1, founders + Settings.Spares).Select(IdOf)];
        _founding = Founding(ids[..founders]);
        for (int i = 0; i < founders; i++)
            _members.Add(new SimMember(this, i + 1, ids[i], _founding));
        foreach (ulong spare in ids[founders..])
            _spareIds.Enqueue(spare);
        for (int i = 1; i <= Settings.Clients; i++)
            _clients.Add(new SimClient(this, i));
        for (int i = 1; i <= 2; i++)
            _watchers.Add(new SimWatcher(i));
    }

    public Random Random { get; }

    public SimSettings Settings { get; }

    public Mutation Mutation { get; }

    public SimSchedule Schedule { get; } = new();

    public SimNetwork Network { get; }

    public Oracle Oracle { get; }

    public SimAccess Access { get; }

    /// <summary>The operation history of each key.</summary>
    public List<RegisterOperation>[] Histories { get; }

    /// <summary>Values from rejected writes, which must never appear in the store.</summary>
    public HashSet<long> RefusedValues { get; } = [];

    /// <summary>The number of operations that completed successfully.</summary>
    public int Answered { get; set; }

    /// <summary>
    /// Whether requests arrive in bursts. In the same runs, states pass through etcd's format and a divergence is
    /// planted. No mutation concerns any of this.
    /// </summary>
    public bool IsBatched => Settings.Seed % 4 == 3 && Mutation == Mutation.None;

    /// <summary>Whether a client changes users and roles.</summary>
    public bool ChangesAccess => Mutation.AppliesAccessAtOnce || (Settings.Seed % 4 == 2 && Mutation == Mutation.None);

    /// <summary>
    /// False if the commit index is stored only with entries, so that restarts find the logs that etcd and 0.4.0 leave.
    /// </summary>
    public bool StoresCommitIndex => ChangesAccess || (!IsBatched && Mutation == Mutation.None);

    /// <summary>Whether tracing is enabled.</summary>
    public bool IsTold => _story is not null;

    /// <summary>The trace, with one line per event. Empty unless tracing is enabled.</summary>
    public string Story => _story?.ToString() ?? "";

    /// <summary>Runs the simulation.</summary>
    /// <param name="microseconds">The length of the fault phase.</param>
    /// <exception cref="SimulationFailure">An invariant was violated.</exception>
    public void Run(long microseconds)
    {
        foreach (SimMember member in _members.ToArray())
            member.Start();
        foreach (SimClient client in _clients)
            PlanClient(client);
        // Most clusters never use the v2 API, and no mutation concerns it.
        if (Settings.Seed % 4 == 0 && Mutation == Mutation.None)
            PlanV2Client();
        if (ChangesAccess)
            PlanAccessClient();
        if (IsBatched)
            PlanBulkClient(new SimBulkClient(this));
        if (Mutation == Mutation.None)
            PlanComparisons();
        PlanWatchers();
        PlanFault();
        if (Settings.HasStraggler)
            PlanStraggling();
        while (Schedule.Step(microseconds))
        {
            // Each event schedules its successors.
        }

        try
        {
            Recover();
        }
        catch (SimulationFailure liveness) when (_isStuckInJoint)
        {
            CheckLinearizability();
            throw StuckRuns.Failure(Settings.Seed, liveness);
        }

        CheckRoles();
        Conclude();
        if (IsBatched)
            PlantDivergence();
    }

    public SimMember? Find(ulong id) => _members.Find(member => member.Id == id);

    public string NameOf(ulong id) => id == 0 ? "nobody" : Find(id)?.ToString() ?? $"{id:x}";

    /// <summary>Picks a running member, preferring one that can serve requests. Learners also serve clients.</summary>
    public SimMember? AnyMemberForClients()
    {
        SimMember[] up = [.. _members.Where(static member => member.IsUp)];
        SimMember? chosen = null;
        for (int attempt = 0; attempt < 3 && up.Length > 0; attempt++)
        {
            chosen = up[Random.Next(up.Length)];
            ConfState configuration = chosen.Core!.State.Configuration;
            if (chosen.Core.State.Leader != 0 && (configuration.Voters.Contains(chosen.Id) || configuration.Learners.Contains(chosen.Id)))
                break;
        }

        return chosen;
    }

    /// <summary>
    /// The client timeout. After the fault phase it is long enough for the member to retry with its leader.
    /// </summary>
    public long Patience => _faults ? Random.Next(50_000, RequestTimeout) : 10 * RequestTimeout;

    public long NewValue() => ++_lastValue;

    /// <summary>Lets all clients check for responses.</summary>
    public void PollClients()
    {
        foreach (SimClient client in _clients)
            client.Poll();
    }

    public void MemberEnded(SimMember member)
    {
        foreach (SimClient client in _clients)
            client.MemberEnded(member);
        if (Settings.Arbiter != 0 && Random.Next(2) == 0)
            ReportGone(member);
    }

    public void Say(SimMember member, [InterpolatedStringHandlerArgument("")] ref StoryLine line)
    {
        if (_story is not null)
            Tell(member.ToString(), line.ToString());
    }

    private void Tell(string who, string what) => _story?.AppendLine($"{Schedule.Now / 1_000_000.0,10:F6} {who,-5} {what}");

    private static ulong IdOf(int number) => (ulong)number;

    private Entry[] Founding(ulong[] ids) => [.. ids.Select((id, i) =>
        new Entry(EntryType.ConfChange, 1, (ulong)i + 1, Adding(id, IsReplica(id)).ToPayload()))];

    private static ConfChange Adding(ulong id, bool learner, bool promote = false) => new()
    {
        Type = learner ? ConfChangeType.ConfChangeAddLearnerNode : ConfChangeType.ConfChangeAddNode,
        NodeId = id,
        Context = ByteString.CopyFrom(MemberJson.WriteContext(
            new Member { Id = id, PeerUrls = [$"http://{id:x}:2380"], IsLearner = learner }, promote)),
    };

    private void PlanClient(SimClient client) => Schedule.After(Random.Next(2 * Settings.ThinkTime), () =>
    {
        if (!_faults)
            return;
        // In batched runs, all idle clients sometimes reach one member together.
        if (IsBatched && Random.Next(4) == 0 && AnyMemberForClients() is { } member)
            _clients.ForEach(each => each.Act(member));
        else
            client.Act();
        PlanClient(client);
    });

    private void PlanBulkClient(SimBulkClient client) => Schedule.After(Random.Next(400_000), () =>
    {
        if (!_faults)
            return;
        client.Act();
        PlanBulkClient(client);
    });

    private void PlanAccessClient() => Schedule.After(Random.Next(60_000), () =>
    {
        if (!_faults)
            return;
        Access.Act();
        PlanAccessClient();
    });

    private void PlanV2Client() => Schedule.After(Random.Next(60_000), () =>
    {
        if (!_faults)
            return;
        _v2Client.Act();
        PlanV2Client();
    });

    private void PlanWatchers() => Schedule.After(Random.Next(60_000), () =>
    {
        foreach (SimWatcher watcher in _watchers)
        {
            if (watcher.Member is null || (_faults && Random.Next(8) == 0))
                watcher.Attach(AnyMemberForClients());
        }

        PlanWatchers();
    });
}

/// <summary>A trace line that is formatted only if tracing is enabled.</summary>
[InterpolatedStringHandler]
internal ref struct StoryLine
{
    private DefaultInterpolatedStringHandler _text;

    public StoryLine(int literalLength, int formattedCount, World world, out bool wanted)
    {
        wanted = world.IsTold;
        _text = wanted ? new DefaultInterpolatedStringHandler(literalLength, formattedCount) : default;
    }

    public void AppendLiteral(string text) => _text.AppendLiteral(text);

    public void AppendFormatted<T>(T value) => _text.AppendFormatted(value);

    public void AppendFormatted<T>(T value, string? format) => _text.AppendFormatted(value, format);

    public override string ToString() => _text.ToStringAndClear();
}
