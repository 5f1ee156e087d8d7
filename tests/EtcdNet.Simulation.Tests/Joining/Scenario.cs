using EtcdNet.Protocol.Raftpb;
using EtcdNet.Simulation.Tests.Replicas;

namespace EtcdNet.Simulation.Tests.Joining;

/// <summary>Injects faults and scales while a client writes. It then ends the faults and checks liveness.</summary>
internal sealed class Scenario(Cluster cluster)
{
    private const int Actions = 30;
    private const int CalmSecondsMax = 200;

    private readonly Clock _clock = cluster.Clock;
    private readonly Random _random = cluster.Random;
    private readonly bool _sparesMajority = cluster.Chance(70);
    private readonly bool _scales = cluster.Chance(60);
    private readonly int _oldListPercent = cluster.Pick(0, 0, 70);
    private readonly int _oldProcessPercent = cluster.Pick(0, 50);
    private bool _isCalm;
    private int _written;

    public async Task RunAsync()
    {
        Network network = cluster.Network;
        (network.LossPercent, network.SlowPercent) = (cluster.Pick(0, 0, 1, 4), cluster.Pick(0, 1, 5));
        (network.DnsLagMax, cluster.CrashPercent) = (cluster.Pick(0, 3000, 15_000), cluster.Pick(0, 2, 10));
        cluster.Interrupt = pod => Replace(pod, losesVolume: cluster.Chance(30));
        Array.ForEach(cluster.WantedAndReplicas, StartLater);
        Clock.Detach(WriteAsync());
        await _clock.Delay(cluster.Pick(0, 11_000, 30_000));
        for (int action = _random.Next(Actions); action >= 0; action--)
        {
            await _clock.Delay(_random.Next(cluster.Pick(300, 5000, 25_000)));
            await ActAsync();
        }
        cluster.Log("the faults end");
        (network.LossPercent, network.SlowPercent, network.DnsLagMax, cluster.CrashPercent) = (0, 0, 0, 0);
        _isCalm = true;
        network.Cut(static (_, _) => false);
        cluster.OldProcesses.ForEach(static process => process.Kill());
        Event outcome = await ConvergeAsync();
        cluster.Note(outcome, "the outcome");
        if (outcome == Event.Recovered)
            return;
        Array.ForEach(cluster.AllPods, pod => cluster.Wipe(pod));
        Invariants.Check(await ConvergeAsync() == Event.Recovered, "empty members do not form a cluster");
    }

    public async Task WriteAsync()
    {
        while (true)
        {
            await _clock.Delay(_random.Next(1500));
            if (cluster.Members.Where(static member => member.HasStarted).ToArray() is [_, ..] members)
                cluster.Pick(members).Propose(++_written);
        }
    }

    /// <summary>Waits until all pods have their roles and all writes, or returns why that cannot be expected.</summary>
    public async Task<Event> ConvergeAsync()
    {
        int mark = _written;
        for (int second = 1; second <= CalmSecondsMax; second++)
        {
            FollowAdvice(isOverdue: second % 30 == 0);
            await _clock.Delay(1000);
            History[] histories = cluster.Invariants.Mounted;
            if (histories is [var history] && Array.TrueForAll(cluster.Wanted, pod => Serves(pod, history, mark))
                && Array.TrueForAll(cluster.Replicas, pod => Serves(pod, history, mark) || HasNoRoom(pod, history)))
                return Event.Recovered;
            if (second >= 20 && histories.Length > 1)
                return Event.SeparateHistories;
            if (second >= 20 && histories.Length == 1 && !cluster.Invariants.IsIntact(histories[0]))
                return Event.LostQuorum;
        }
        return cluster.Invariants.Mounted is [var stuck] && ExplainLostQuorum(stuck) is { } reason
            ? reason
            : throw new HistoryViolationException("the cluster does not recover");
    }

    private bool HasNoRoom(Pod replica, History history) => history.Data.Find(replica.Url) is null
        && history.Data.Members.Count(static one => one.IsLearner) + 1 >= cluster.LearnersMax;

    private static bool Serves(Pod pod, History history, int mark)
    {
        if (pod.Process?.Member is not { } member || member.HistoryId != history.Id
            || history.Data.Find(member.Id)?.IsLearner != pod.IsReplica
            || member.Data.Find(member.Id)?.IsLearner != pod.IsReplica
            || member.Data.Writes.LastOrDefault() <= mark)
            return false;
        Invariants.Check(history.Data.Extends(member.Data), "an acknowledged write was lost");
        return true;
    }

    /// <summary>Returns the known limit that leaves an intact history without any electable member, or null.</summary>
    private Event? ExplainLostQuorum(History history)
    {
        RaftMember[] survivors =
            [.. cluster.Members.Where(one => one.HistoryId == history.Id && history.Data.Voters.Contains(one.Id))];
        return survivors.Any(CanWinElection) ? null
            : LacksMajority([]) ? Event.LostQuorumDuringChange
            : LacksMajority(history.Data.Removed) ? Event.LostQuorumByRemoval
            : LacksMajority(cluster.Invariants.Renewed(history)) ? Event.LostQuorumByRenewal
            : null;

        // A survivor that has missed the commit of a change still needs a majority of the earlier voters.
        bool LacksMajority(ulong[] gone) =>
            survivors.Any(member => !cluster.Invariants.HasMajority(history, member.Data, gone));
    }

    private bool CanWinElection(RaftMember candidate) =>
        candidate.Data.Voters is var voters && voters.Contains(candidate.Id) && cluster.Members.Count(voter =>
            voters.Contains(voter.Id) && voter.HistoryId == candidate.HistoryId
            && voter.LastEntry.CompareTo(candidate.LastEntry) <= 0) > voters.Length / 2;

    /// <summary>Starts all pods. It restarts removed voters, and outdated processes if there is no cluster.</summary>
    private void FollowAdvice(bool isOverdue)
    {
        foreach (Pod pod in cluster.WantedAndReplicas)
        {
            if (pod.Process is { } process && (process.Wait?.Kind == "removed"
                || (isOverdue && cluster.Invariants.Mounted is [] && (process.List.Length != cluster.Size
                    || process.Rules.UrlsToAsk(process.NewCard()).Length >= cluster.Size))))
                process.Kill();
            cluster.Start(pod);
        }
    }

    private async Task ActAsync()
    {
        Pod[] some = cluster.Chance(60)
            ? [cluster.Pick(cluster.WantedAndReplicas)]
            : Array.FindAll(cluster.WantedAndReplicas, _ => cluster.Chance(70));
        switch (_random.Next(_scales ? 14 : 11))
        {
            case 0 or 1:
                cluster.Note(Event.Crash, string.Join(' ', some.Select(static pod => pod.Url)));
                Array.ForEach(some, pod => Replace(pod, losesVolume: false));
                break;
            case 2 or 3 or 4:
                Array.ForEach(some, pod => Replace(pod, losesVolume: true));
                break;
            case 5:
                cluster.Note(Event.Partition, string.Join(' ', some.Select(static pod => pod.Url)));
                cluster.Network.Cut(
                    (from, to) => some.Contains(cluster.AllPods[from]) != some.Contains(cluster.AllPods[to]));
                break;
            case 6:
                cluster.Note(Event.Partition, "single directions");
                cluster.Network.Cut((_, _) => cluster.Chance(20));
                break;
            case 7 or 8 or 9:
                cluster.Log("the network is whole");
                cluster.Network.Cut(static (_, _) => false);
                break;
            case 10:
                await RemoveAsync(cluster.Pick(cluster.WantedAndReplicas));
                break;
            case 11 when cluster.Size < Cluster.PodsMax:
                cluster.Size = _random.Next(cluster.Size, Cluster.PodsMax) + 1;
                cluster.Note(Event.ScaleUp, cluster.Size);
                Array.ForEach(cluster.Wanted, StartLater);
                break;
            case 12 or 13 when cluster.Size > 1 && await RemoveAsync(cluster.Wanted[^1]):
                await _clock.Delay(_random.Next(4000));
                cluster.Pods[--cluster.Size].Process?.Kill();
                cluster.Note(Event.ScaleDown, cluster.Size);
                break;
        }
    }

    private void Replace(Pod pod, bool losesVolume)
    {
        if (losesVolume && !_isCalm && !(_sparesMajority && cluster.Invariants.IsNeeded(pod)))
        {
            if (pod.Process is { } old)
            {
                old.IsolatedUntil = _clock.Now + cluster.Pick(0, _random.Next(30_000));
                old.After(_random.Next(60_000), old.Kill);
            }
            cluster.Wipe(pod, keepsProcess: cluster.Chance(_oldProcessPercent));
        }
        pod.Process?.Kill();
        StartLater(pod);
    }

    private void StartLater(Pod pod) => _clock.After(
        _random.Next(cluster.Pick(100, 100, 3000, 15_000)), () => cluster.Start(pod, cluster.Chance(_oldListPercent)));

    /// <summary>Removes a pod's member, which may be the leader, if all other voters are connected.</summary>
    private async Task<bool> RemoveAsync(Pod pod)
    {
        if (cluster.Members.FirstOrDefault(static member => member.IsLeader) is not { } leader
            || leader.Data.Find(pod.Url) is not { } target || leader.Data.Voters.All(id => id == target.Id)
            || !leader.Data.Members.All(one => one == target || one.IsLearner || leader.IsActive(one)))
            return false;
        cluster.Note(Event.Removal, pod.Url);
        Clock.Detach(leader.ChangeAsync(Data.Change(ConfChangeType.ConfChangeRemoveNode, target.Id), leader.Node.Term));
        await _clock.Delay(500);
        return leader.IsRunning && leader.Data.Removed.Contains(target.Id);
    }
}
