using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Raft;
using EtcdNet.Simulation.Tests.Replicas;

namespace EtcdNet.Simulation.Tests.CarelessOperator;

/// <summary>
/// The members of one cluster, whose flags never change, and a network that delays, reorders and drops messages.
/// </summary>
internal sealed class World(Random random, int size, bool usesHistories)
{
    private readonly List<Action> _inFlight = [];
    private readonly Dictionary<ulong, Machine> _running = [];
    private readonly Dictionary<ulong, Volume> _stopped = [];
    private readonly Dictionary<ulong, Data> _longest = [];

    // The first instance of each member that voted or acknowledged, and those that were admitted without witnesses.
    private readonly Dictionary<(ulong History, ulong Member), ulong> _voted = [];
    private readonly HashSet<(ulong History, ulong Member)> _proposers = [];
    private readonly HashSet<ulong> _unconfirmed = [];
    private int _written;

    public Random Random => random;

    public List<Data> Snapshots { get; } = [];

    /// <summary>False models EtcdNet 0.1.0, which only asks its peers once at its first start.</summary>
    public bool UsesHistories => usesHistories;

    public ulong[] Ids { get; } = [.. Enumerable.Range(1, size).Select(static id => (ulong)id)];

    /// <summary>Whether messages are lost and writes of the history file fail.</summary>
    public bool IsRough { get; set; } = true;

    /// <summary>The histories with a member that runs on an older copy of itself, which is undetectable.</summary>
    public HashSet<ulong> SetBack { get; } = [];

    /// <summary>
    /// The histories that took the documented risk: a member voted or acknowledged with two data directories, because
    /// one of them was needed for a quorum and no reachable member knew better.
    /// </summary>
    public HashSet<ulong> TookRisk { get; } = [];

    public int UnconfirmedAdmissions => _unconfirmed.Count;

    public IReadOnlyCollection<Machine> Running => _running.Values;

    public Volume VolumeOf(ulong id) => _running.TryGetValue(id, out Machine? machine) ? machine.Volume : _stopped[id];

    /// <summary>Whether an ID has voted, acknowledged or proposed anything, such as its own publication.</summary>
    public bool HasRun(ulong history, ulong id) =>
        _voted.ContainsKey((history, id)) || _proposers.Contains((history, id));

    public bool IsExempt(ulong history) => SetBack.Contains(history) || TookRisk.Contains(history);

    public void Kill(ulong id)
    {
        if (_running.Remove(id, out Machine? machine))
            _stopped[id] = machine.Volume;
    }

    public void Mount(ulong id, Volume volume)
    {
        Kill(id);
        _stopped[id] = volume;
    }

    public void Start(ulong id)
    {
        if (_running.ContainsKey(id))
            return;
        // With histories, skip the question of the first start, as if no peer had answered it in time.
        if (!usesHistories && _stopped[id].IsBlank && Running.Any(peer => peer.Data.HasStarted(id)))
            return;
        _running[id] = new Machine(this, id, _stopped[id]);
    }

    /// <summary>Lets time pass for one member, and delivers some messages.</summary>
    public void Step()
    {
        if (_running.TryGetValue(Ids[random.Next(size)], out Machine? machine))
        {
            Run(machine, machine.Tick);
            if (random.Next(10) == 0)
                Run(machine, () => machine.Propose(NewWrite()));
            ulong peer = Ids[random.Next(size)];
            if (usesHistories && peer != machine.Id && machine.Agreement.MaySendRecord)
                Exchange(machine, peer);
        }
        for (int count = random.Next(2 + _inFlight.Count); count > 0 && _inFlight.Count > 0; count--)
        {
            int index = random.Next(_inFlight.Count);
            Action deliver = _inFlight[index];
            _inFlight.RemoveAt(index);
            deliver();
        }
    }

    public int NewWrite() => ++_written;

    public void Send(Machine sender, Message message)
    {
        (ulong history, Data data) = (sender.HistoryId, sender.Data);
        if (usesHistories && history != 0
            && message is { Type: MessageType.Vote or MessageType.VoteResp or MessageType.AppResp, Reject: false })
            NoteVote(sender);
        if (message.Type == MessageType.Prop)
            _proposers.Add((history, sender.Id));
        if (!_running.TryGetValue(message.To, out Machine? receiver) || IsLost())
            return;
        _inFlight.Add(() =>
        {
            if (!receiver.Accepts(history))
                return;
            Run(receiver, () =>
            {
                Check(data.Extends(receiver.Data) || receiver.Data.Extends(data), receiver, "its peer disagrees");
                receiver.Step(message);
            });
        });
    }

    public void Check(bool holds, Machine machine, string violation)
    {
        if (!holds && !IsExempt(machine.HistoryId))
            throw new HistoryViolationException($"member {machine.Id} of history {machine.HistoryId:x}: {violation}");
    }

    private void NoteVote(Machine voter)
    {
        ulong instance = voter.Agreement.Record.Instance;
        _voted.TryAdd((voter.HistoryId, voter.Id), instance);
        ulong first = _voted[(voter.HistoryId, voter.Id)];
        if (first != instance && _unconfirmed.Overlaps([first, instance]))
            TookRisk.Add(voter.HistoryId);
    }

    private void Exchange(Machine sender, ulong peer)
    {
        HistoryCard card = sender.Card;
        Machine? receiver = IsLost() ? null : _running.GetValueOrDefault(peer);
        _inFlight.Add(() =>
        {
            HistoryCard? response = null;
            if (receiver is not null)
            {
                Run(receiver, () =>
                {
                    receiver.Receive(sender.Id, card);
                    response = receiver.Agreement.MaySendRecord && !IsLost() ? receiver.Card : null;
                });
            }
            _inFlight.Add(() => Run(sender, () => sender.Receive(peer, response)));
        });
    }

    private bool IsLost() => IsRough && random.Next(10) == 0;

    /// <summary>Runs a step of a member unless its process has ended, and checks it against its history.</summary>
    private void Run(Machine machine, Action step)
    {
        if (_running.GetValueOrDefault(machine.Id) != machine)
            return;
        Data before = machine.Data;
        try
        {
            step();
        }
        catch (Exception error) when (error is not HistoryViolationException)
        {
            if (!IsExempt(machine.HistoryId))
                throw new HistoryViolationException($"member {machine.Id} crashed", error);
            Kill(machine.Id);
        }
        if (machine.Agreement.WasAdmittedUnconfirmed)
            _unconfirmed.Add(machine.Agreement.Record.Instance);
        if (machine.HistoryId == 0 || ReferenceEquals(before, machine.Data))
            return;
        Data longest = _longest.GetValueOrDefault(machine.HistoryId, Data.Empty);
        if (machine.Data.Extends(longest))
            _longest[machine.HistoryId] = machine.Data;
        else
            Check(longest.Extends(machine.Data), machine, "an acknowledged write was lost");
    }
}
