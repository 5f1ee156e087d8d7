using EtcdNet.Core.Consensus;
using EtcdNet.Core.Consensus.Loop;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Consensus.Stalls;
using EtcdNet.Core.Threading;
using EtcdNet.Raft;
using EtcdNet.Storage.WriteAhead;
using EtcdNet.Testing;
using Serilog.Core;

namespace EtcdNet.Core.Tests.Stalls;

/// <summary>
/// Three real Raft loops with their progress rules, on a manual clock. Disks, appliers and links are modelled by their
/// delays. Member 1 leads at first, and the leader gets a write every 50 ms.
/// </summary>
internal sealed class StallWorld
{
    public const int Forever = int.MaxValue;

    /// <summary>The priority that gives a member the arbiter role.</summary>
    public const sbyte Arbiter = sbyte.MinValue;
    private const int Step = 10;

    // As with the real transport, entries have their own connection, and each connection delivers in order.
    private readonly Dictionary<(ulong From, ulong To, bool IsAppend), Queue<(long At, Message Message)>> _links = [];
    private readonly Member[] _members;

    public StallWorld(int seed = 1, params sbyte[] priorities)
    {
        Random = new Random(seed);
        _members =
            [.. Enumerable.Range(0, 3).Select(i => new Member(this, (ulong)i + 1, priorities.ElementAtOrDefault(i)))];
        this[1].Loop.Post(static node => node.Campaign());
        Run(2000);
        Assert.Equal(1UL, Leader);
        FirstTerm = this[1].State.Term;
    }

    public Random Random { get; }

    public ManualTimeProvider Time { get; } = new();

    /// <summary>The time in milliseconds.</summary>
    public long Now { get; private set; }

    public ulong FirstTerm { get; }

    public bool HasWrites { get; set; } = true;

    /// <summary>Whether delayed entries arrive byte by byte, as on a slow link.</summary>
    public bool AreEntriesTrickling { get; set; }

    /// <summary>Returns the delay of a message in milliseconds, or null to lose it.</summary>
    public Func<Message, int?> Delay { get; set; } = static _ => 0;

    /// <summary>Returns whether the transport has a connection between two members.</summary>
    public Func<ulong, ulong, bool> IsConnected { get; set; } = static (_, _) => true;

    /// <summary>The leader of the highest term, or 0.</summary>
    public ulong Leader => _members.MaxBy(static member => (member.State.Term, member.State.Leader))!.State.Leader;

    public ulong Elections => _members.Max(static member => member.State.Term) - FirstTerm;

    public IReadOnlyList<Member> Members => _members;

    public Member this[ulong id] => _members[id - 1];

    public void Run(int milliseconds)
    {
        for (long end = Now + milliseconds; Now < end;)
        {
            Now += Step;
            Time.Advance(TimeSpan.FromMilliseconds(Step));
            if (HasWrites && Now % 50 == 0 && Leader != 0)
                this[Leader].Loop.Post(static node => node.Propose([new byte[] { 1 }]));
            foreach (Member member in _members.Where(static member => !member.IsPaused))
                member.Run();
            foreach (Queue<(long At, Message Message)> link in _links.Values)
            {
                while (link.TryPeek(out (long At, Message Message) next) && next.At <= Now)
                    this[next.Message.To].Loop.Step(link.Dequeue().Message);
            }
        }
    }

    /// <summary>Runs until a condition holds, which must happen within the given simulated time.</summary>
    public void RunUntil(Func<bool> condition, int milliseconds)
    {
        for (long end = Now + milliseconds; !condition(); Run(Step))
            Assert.True(Now < end, $"the condition does not hold after {milliseconds} ms; the leader is {Leader}");
    }

    /// <summary>Delivers the messages that are delayed, and removes all delays.</summary>
    public void Heal()
    {
        Delay = static _ => 0;
        foreach ((_, Message message) in _links.Values.SelectMany(static link => link))
            this[message.To].Loop.Step(message);
        _links.Clear();
    }

    private void Transmit(ulong from, Message message)
    {
        if (!IsConnected(from, message.To) || Delay(message) is not { } delay)
            return;
        (ulong, ulong, bool) key = (from, message.To, message.Type == MessageType.App);
        _links.TryAdd(key, []);
        _links[key].Enqueue((Now + delay, message));
    }

    internal sealed class Member : IRaftLoopOutput
    {
        private readonly StallWorld _world;
        private readonly RaftEntryLog _log;
        private readonly ProgressMonitor _monitor;
        private ulong _requested;
        private ulong _completed;

        public Member(StallWorld world, ulong id, sbyte priority)
        {
            _world = world;
            var configuration = new ConfState { Voters = [1, 2, 3] };
            _log = new RaftEntryLog(new HardState(1, 0, 0), configuration, default, []);
            var settings = new CoreSettings
            {
                FirstRequestId = 1, TickInterval = TimeSpan.FromMilliseconds(100), ElectionTicks = 10,
                Random = new Random(world.Random.Next()), CatchUpStallLimit = TimeSpan.Zero,
                Options = priority == Arbiter
                    ? new() { Role = MemberRole.Arbiter }
                    : new() { LeaderPriority = priority },
            };
            State = new ConsensusState(id, 7) { Role = settings.Options.Role };
            State.PublishConfiguration(configuration);
            Loop = new RaftLoop(
                new RaftNode(settings.ForRaft(id, 0, null!), _log), State, new PendingProposals(), this,
                settings.TickInterval, settings.Entries, world.Time, Logger.None)
            {
                DefersElection = () => Handover!.DefersElection,
                HoldsProposals = static () => false,
            };
            Progress = new MemberProgress(State, settings.ProgressUnit, world.Time, Logger.None);
            Progress.Changed = () => Impairments += Progress.Impairment == Impairment.None ? 0 : 1;
            _monitor = new ProgressMonitor(State, settings, Progress, world.Time);
            Handover = new LeaderHandover(_monitor, State, priority, Send, Logger.None);
            Disk = new Worker(world, Save);
            Applier = new Worker(world, Execute);
        }

        public ConsensusState State { get; }

        public RaftLoop Loop { get; }

        public bool AwaitsWal => _requested != _completed;

        public MemberProgress Progress { get; }

        public LeaderHandover Handover { get; }

        public Worker Disk { get; }

        public Worker Applier { get; }

        public bool IsPaused { get; set; }

        /// <summary>Whether the member neither sends nor reads reports, like etcd.</summary>
        public bool IsEtcd { get; set; }

        /// <summary>How often the member has reported that it is impaired.</summary>
        public int Impairments { get; private set; }

        public void Run()
        {
            Loop.RunOnce();
            Disk.Run();
            Applier.Run();
            Loop.RunOnce();
        }

        public void Append(Message work)
        {
            if (work.Responses.Count == 0)
                return;
            _requested++;
            Disk.Queue.Add(work);
        }

        public void Apply(Message work) => Applier.Queue.Add(work);

        public void Send(Message message) => _world.Transmit(
            State.MemberId,
            message.Type is MessageType.Heartbeat or MessageType.HeartbeatResp && !IsEtcd
                ? _monitor.AddReport(message)
                : message);

        public void SendSnapshot(Message message, Snapshot snapshot) => Assert.Fail("the log is never trimmed");

        public void OnReadConfirmed(ulong round, ulong index) => Assert.Fail("there are no reads");

        public void OnLeaderChanged(LeaderChange change) => _monitor.OnLeaderChanged();

        public void OnHeartbeat(Message message) => _monitor.OnHeartbeat(message);

        public void OnTick()
        {
            if (IsEtcd)
                return;
            int links = _world.Members.Count(
                peer => peer != this && _world.IsConnected(State.MemberId, peer.State.MemberId));
            _monitor.Tick(new ProgressSample(
                _requested, _completed, Loop.Node.LastIndex, _log.LastIndex, (byte)links,
                _world.AreEntriesTrickling ? _world.Now : 0));
            Handover.Tick(Loop.Node);
        }

        private void Save(Message work)
        {
            if (work.Entries.Count > 0)
                _log.Append(work.Entries);
            _completed++;
            Respond(work);
        }

        private void Execute(Message work)
        {
            State.PublishApplied(work.Entries[^1].Index, work.Entries[^1].Term);
            Respond(work);
        }

        private void Respond(Message work)
        {
            foreach (Message response in work.Responses)
            {
                if (response.To == State.MemberId)
                    Loop.Step(response);
                else
                    Send(response);
            }
        }
    }

    /// <summary>A stage that takes all queued work as one batch.</summary>
    internal sealed class Worker(StallWorld world, Action<Message> finish)
    {
        private int _batch;
        private long _began;

        public List<Message> Queue { get; } = [];

        /// <summary>The duration of a batch in milliseconds. A change also affects the running batch.</summary>
        public int Duration { get; set; }

        public void Run()
        {
            if (_batch == 0)
                (_batch, _began) = (Queue.Count, world.Now);
            if (world.Now - _began < Duration)
                return;
            Queue[.._batch].ForEach(finish);
            Queue.RemoveRange(0, _batch);
            _batch = 0;
        }
    }
}
