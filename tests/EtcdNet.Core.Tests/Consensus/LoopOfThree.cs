using EtcdNet.Core.Consensus;
using EtcdNet.Core.Consensus.Loop;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Threading;
using EtcdNet.Raft;
using EtcdNet.Storage.WriteAhead;
using EtcdNet.Testing;
using Serilog.Core;

namespace EtcdNet.Core.Tests.Consensus;

/// <summary>
/// The Raft loop of member 1 in a cluster of three. The test plays the peers. Writes are durable immediately, and
/// nothing is applied.
/// </summary>
internal sealed class LoopOfThree : IRaftLoopOutput
{
    private readonly RaftEntryLog _log = new(new HardState(2, 0, 0), new ConfState { Voters = [1, 2, 3] }, default, []);

    public LoopOfThree(EntryLimits? limits = null)
    {
        var options = new RaftOptions
        {
            Id = 1, ElectionTick = 10, HeartbeatTick = 1, AsyncStorageWrites = true, MaxInflightMessages = 1000, Random = new Random(1),
        };
        Loop = new RaftLoop(
            new RaftNode(options, _log), State, Pending, this, TickInterval,
            limits ?? EntryLimits.None, Time, Logger.None)
        {
            DefersElection = static () => false,
            HoldsProposals = static () => false,
        };
    }

    public static TimeSpan TickInterval { get; } = TimeSpan.FromSeconds(1);

    public ManualTimeProvider Time { get; } = new();

    public ConsensusState State { get; } = new(1, 7);

    public PendingProposals Pending { get; } = new();

    public RaftLoop Loop { get; }

    public bool AwaitsWal => false;

    /// <summary>The messages sent to the peers.</summary>
    public List<Message> Sent { get; } = [];

    /// <summary>The work that was passed to the applier.</summary>
    public List<Message> Committed { get; } = [];

    /// <summary>The read rounds that the loop has confirmed.</summary>
    public List<(ulong Round, ulong Index)> Confirmed { get; } = [];

    /// <summary>Each new leader, with the requests that the loop had proposed at that moment.</summary>
    public List<(ulong Leader, ProposedIds Proposed)> LeaderChanges { get; } = [];

    /// <summary>Drops all entries from the stable log.</summary>
    public void TrimLog() => _log.Trim(_log.LastIndex, 0, 0);

    /// <summary>Runs the loop until it is idle.</summary>
    public void Settle()
    {
        while (Loop.RunOnce())
        {
        }
    }

    /// <summary>Makes member 1 the leader of term 3, with both peers up to date.</summary>
    public void Lead()
    {
        Loop.InspectAsync(static node => { node.Campaign(); return 0; }, default);
        Settle();
        Loop.Step(new Message { Type = MessageType.VoteResp, From = 2, To = 1, Term = 3 });
        Settle();
        Acknowledge();
        Assert.True(State.IsLeader);
        Assert.Equal(3UL, State.Term);
    }

    /// <summary>Acknowledges the entire log on behalf of both peers.</summary>
    public void Acknowledge()
    {
        for (ulong peer = 2; peer <= 3; peer++)
            Loop.Step(new Message { Type = MessageType.AppResp, From = peer, To = 1, Term = Loop.Node.Term, Index = Loop.Node.LastIndex });
        Settle();
    }

    /// <summary>Delivers a heartbeat from member 3 as the leader of the given term.</summary>
    public void HearOfLeader3(ulong term) => Loop.Step(new Message { Type = MessageType.Heartbeat, From = 3, To = 1, Term = term });

    public void Send(Message message) => Sent.Add(message);

    public void SendSnapshot(Message message, Snapshot snapshot) => Send(message);

    public void OnReadConfirmed(ulong round, ulong index) => Confirmed.Add((round, index));

    public void OnLeaderChanged(LeaderChange change) =>
        LeaderChanges.Add((change.Leader, Loop.Queued.CaptureProposed()));

    public void OnTick()
    {
    }

    public void OnHeartbeat(Message message)
    {
    }

    public void Apply(Message work) => Committed.Add(work);

    public void Append(Message work)
    {
        if (work.Entries.Count > 0)
            _log.Append(work.Entries);
        foreach (Message response in work.Responses)
        {
            if (response.To == 1)
                Loop.Step(response);
            else
                Send(response);
        }
    }
}
