using EtcdNet.Core.Consensus;
using EtcdNet.Testing.Simulated;

namespace EtcdNet.Simulation;

/// <content>Replicas and the arbiter. After the faults, each promise is checked with a single fault.</content>
internal sealed partial class World
{
    private long ElectionTime => Settings.ElectionTicks * SimSettings.TickTime;

    public MemberRole RoleOf(ulong id) =>
        IsReplica(id) ? MemberRole.Replica : id == Settings.Arbiter ? MemberRole.Arbiter : MemberRole.Member;

    private bool IsReplica(ulong id) =>
        id > (ulong)Settings.Members && id <= (ulong)(Settings.Members + Settings.Replicas);

    /// <summary>Lets the others notice, each at its own time, that a member refuses connections.</summary>
    private void ReportGone(SimMember gone)
    {
        foreach (SimMember member in _members)
        {
            Schedule.After(Random.Next(3 * SimSettings.TickTime), () =>
            {
                member.Core?.Inbox.ReportGone(gone.Id);
                member.PlanLoop(0);
            });
        }
    }

    private void CheckRoles()
    {
        if (Settings.Replicas > 0)
            CheckReplicas();
        if (Find(Settings.Arbiter) is not { } arbiter)
            return;
        Rest();
        SimMember[] voters = Voters();
        if (voters.Length < 2 || !voters.Contains(arbiter))
            return;
        CheckHandover(arbiter);
        CheckTurns(arbiter, voters);
        if (voters.Length < 3)
        {
            RunUntil(() => Leader() is { } leader && Agrees(leader), Deadline(), "agree after the handover");
            return;
        }

        // Without these two settings, a member that cannot reach the leader disrupts any cluster.
        if (voters.Length == 3 && Settings is { PreVote: true, CheckQuorum: true })
            CheckBrokenLink(arbiter, [.. voters.Except([arbiter])]);
        CheckNewestEntry(arbiter, voters);
        Random.Shuffle(voters);
        CheckWithout(voters[..((voters.Length - 1) / 2)], voters[^1], "a minority is stopped");
    }

    private void CheckReplicas()
    {
        Rest();
        SimMember[] replicas = [.. _members.Where(member => IsReplica(member.Id))];
        Tell("net", "the replicas are cut off");
        CutGroups([.. replicas]);
        // The first tick may precede a message that has already arrived.
        int[] limits = [.. replicas.Select(replica => replica.Ticks + (2 * Settings.ElectionTicks) + 1)];
        RunUntil(() => replicas.Zip(limits).All(static one => one.First.Ticks >= one.Second), Deadline(), "tick");
        if (Array.Find(replicas, static replica => replica.Core!.State.Leader != 0) is { } misled)
            throw new SimulationFailure($"{misled} still follows a leader that was silent for two election timeouts");
        CheckWithout(replicas, Voters()[0], "the replicas are stopped");
    }

    private void CheckHandover(SimMember arbiter)
    {
        Tell("net", "the arbiter is made the leader");
        arbiter.Core!.Loop.TransferLeader(arbiter.Id);
        // The transfer can fail, as any election can.
        Pass(ElectionTime / 2);
        RunUntil(() => Leader() is { } leader && leader != arbiter, Schedule.Now + (9 * ElectionTime / 2),
            "take over from the arbiter in five election timeouts");
    }

    private void CheckTurns(SimMember arbiter, SimMember[] voters) => RunUntil(
        () => Leader() is { } leader && voters.All(voter =>
            voter == leader || voter.Node.DelayedVotersAhead == (arbiter.Id < voter.Id ? 1 : 0)),
        Deadline(), "learn whether the arbiter's turn to campaign precedes theirs");

    private void CheckBrokenLink(SimMember arbiter, SimMember[] servers)
    {
        Rest();
        Tell("net", "only the arbiter reaches both servers");
        Network.Cut(servers[0].Id, servers[1].Id);
        Network.Cut(servers[1].Id, servers[0].Id);
        RunUntil(() => Leader() == arbiter, Deadline(), "choose the only voter that reaches all");
        ulong term = arbiter.Node.Term;
        foreach (SimMember server in servers)
            Ask(server, 0, RegisterAction.Write, NewValue(), Deadline());
        Pass(15 * ElectionTime);
        if (Leader() != arbiter || arbiter.Node.Term != term)
            throw new SimulationFailure($"the leadership does not settle with one broken link: {Picture()}");
        Recover();
    }

    /// <summary>Stops the leader and others, so that no quorum is left without the arbiter's longer log.</summary>
    private void CheckNewestEntry(SimMember arbiter, SimMember[] voters)
    {
        RunUntil(() => Leader() is { } one && one != arbiter && Agrees(one), Deadline(), "agree on a server");
        SimMember leader = Leader()!;
        SimMember[] servers = [.. voters.Where(voter => voter != arbiter).OrderBy(voter => voter != leader)];
        int minority = (voters.Length - 1) / 2;
        foreach (SimMember survivor in servers[minority..])
            Network.Cut(leader.Id, survivor.Id);
        ulong last = leader.Node.LastIndex;
        _clients[0].Begin(leader, 0, RegisterAction.Write, NewValue());
        RunUntil(() => arbiter.Node.LastIndex > last, Deadline(), "replicate to the arbiter");
        CheckWithout(servers[..minority], servers[^1], "only the arbiter has the newest entry");
    }

    /// <summary>Requires the other members to commit a write while some are stopped, and then restarts those.</summary>
    private void CheckWithout(SimMember[] stopped, SimMember survivor, string situation)
    {
        Tell("net", situation);
        Array.ForEach(stopped, static member => member.Kill());
        RunUntil(() => Leader() is not null, Deadline(), $"elect a leader when {situation}");
        Ask(survivor, 0, RegisterAction.Write, NewValue(), Deadline());
        Recover();
    }

    /// <summary>Lets planned repairs pass, and the members forget the faults that make them unfit to lead.</summary>
    private void Rest()
    {
        Pass(11 * ElectionTime);
        RunUntil(() => Leader() is { } leader && Agrees(leader), Deadline(), "agree");
        // A probation can last for a thousand election timeouts.
        foreach (SimMember voter in Voters())
            voter.Core!.Monitor.UnfitUntil = TimeSpan.Zero;
    }

    private SimMember[] Voters()
    {
        RunUntil(() => Leader() is not null, Deadline(), "elect a leader");
        return [.. Leader()!.Core!.State.Configuration.Voters.Select(id => Find(id)!)];
    }

    private void Pass(long microseconds)
    {
        long end = Schedule.Now + microseconds;
        while (Schedule.Step(end))
        {
            // Each event schedules its successors.
        }
    }

    private long Deadline() => Schedule.Now + RecoveryTime;
}
