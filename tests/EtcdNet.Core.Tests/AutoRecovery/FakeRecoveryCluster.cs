using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Operations.AutoRecovery;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Testing;
using Member = EtcdNet.StateMachine.Cluster.Member;

namespace EtcdNet.Core.Tests.AutoRecovery;

/// <summary>Three healthy voters under steady writes, seen from member 1, which leads.</summary>
internal sealed class FakeRecoveryCluster : IRecoveryCluster
{
    private ulong _commitIndex = 10_000;

    public ManualTimeProvider Time { get; } = new();

    public ulong Leader { get; set; } = 1;

    public ulong Term { get; set; } = 2;

    public List<Member> MemberList { get; } =
        [new() { Id = 1, Name = "m1" }, new() { Id = 2, Name = "m2" }, new() { Id = 3, Name = "m3" }];

    public List<AlarmMember> Active { get; } = [];

    public Dictionary<ulong, MemberCondition> Conditions { get; } = [];

    public long? ConnectedSince { get; set; } = 0;

    /// <summary>How far the logs of other members are behind. The default keeps up with the writes.</summary>
    public ulong LogLag { get; set; } = 5;

    public bool ConfirmsCatchUp { get; set; } = true;

    public int Requests { get; private set; }

    /// <summary>Runs while a member is being asked for its condition or its progress.</summary>
    public Action? WhileAsking { get; set; }

    public EtcdError? Failure { get; set; }

    public HashSet<ulong> Replicas { get; } = [];

    public List<ulong> Promoted { get; } = [];

    public ConsensusStatus Status => new(1, 7, Leader, Term, _commitIndex, _commitIndex, false);

    public IReadOnlyList<Member> Members => MemberList;

    public long NoSpaceClearCount { get; private set; }

    public MemberCondition Healthy => new(true, null) { AppliedIndex = _commitIndex - 5, SpaceShortage = "" };

    public void AddLearner(ulong id, string name) =>
        MemberList.Add(new Member { Id = id, Name = name, IsLearner = true });

    public void Raise(ulong member, AlarmType type) => Active.Add(new AlarmMember { MemberID = member, Alarm = type });

    /// <summary>Runs one check per second.</summary>
    public async Task RunAsync(RecoveryJob job, int seconds)
    {
        for (int i = 0; i < seconds; i++)
        {
            Time.Advance(TimeSpan.FromSeconds(1));
            _commitIndex += 10;
            await job.CheckAsync(CancellationToken.None);
        }
    }

    /// <summary>Returns the number of seconds until the job next acts.</summary>
    public async Task<int> SecondsUntilActionAsync(RecoveryJob job)
    {
        long before = job.Completed;
        int seconds = 0;
        for (; job.Completed == before; seconds++)
        {
            Assert.InRange(seconds, 0, 4000);
            await RunAsync(job, 1);
        }
        return seconds;
    }

    public AlarmMember[] Alarms(AlarmType type) =>
        [.. Active.Where(alarm => type == AlarmType.None || alarm.Alarm == type)];

    public bool IsReplica(ulong member) => Replicas.Contains(member);

    public long? ActiveSince(ulong member) => ConnectedSince;

    public Task<ulong> MatchIndexAsync(ulong member, CancellationToken cancellation) =>
        Task.FromResult(_commitIndex - LogLag);

    public Task<MemberCondition> AskConditionAsync(ulong member, CancellationToken cancellation)
    {
        Requests++;
        WhileAsking?.Invoke();
        return Task.FromResult(Conditions.GetValueOrDefault(member) ?? Healthy);
    }

    public Task<bool> HasCaughtUpAsync(ulong member, CancellationToken cancellation)
    {
        WhileAsking?.Invoke();
        return Task.FromResult(ConfirmsCatchUp);
    }

    public Task PromoteAsync(ulong member, ulong term, CancellationToken cancellation)
    {
        Propose(term);
        int index = MemberList.FindIndex(each => each.Id == member);
        MemberList[index] = MemberList[index] with { IsLearner = false };
        Promoted.Add(member);
        return Task.CompletedTask;
    }

    public Task DisarmAsync(ulong member, ulong term, CancellationToken cancellation)
    {
        Propose(term);
        Active.RemoveAll(alarm => alarm.MemberID == member && alarm.Alarm == AlarmType.Nospace);
        if (Alarms(AlarmType.Nospace).Length == 0)
            NoSpaceClearCount++;
        return Task.CompletedTask;
    }

    private void Propose(ulong term)
    {
        Assert.Equal((1UL, Term), (Leader, term));
        if (Failure is { } failure)
            throw failure.ToException();
    }
}
