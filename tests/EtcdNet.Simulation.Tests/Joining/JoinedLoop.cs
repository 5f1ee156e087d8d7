using EtcdNet.Operations.Joining;
using EtcdNet.Peer.Bootstrap;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Raftpb;
using EtcdNet.Simulation.Tests.Replicas;
using EtcdNet.StateMachine.Cluster;

namespace EtcdNet.Simulation.Tests.Joining;

/// <summary>Mirrors <c>JoinedMember</c> and <c>JoinSponsor</c>.</summary>
internal sealed class JoinedLoop(Process process, RaftMember member)
{
    private const int AbandonedAfter = 60_000;

    private readonly Cluster _cluster = process.Cluster;
    private readonly Dictionary<string, Task> _announcements = [];
    private readonly Dictionary<ulong, (int First, int Last)> _absences = [];
    private bool _isBusy;
    private bool _isConfirmed;

    private IReadOnlyList<Member> Members =>
        JoinRules.MembersToPublish(member.Id, member.Data.Members, member.Data.Removed);

    /// <summary>Completes when the member has lost its membership, with the card on which that was decided.</summary>
    public async Task<JoinCard> WatchAsync()
    {
        while (true)
        {
            Announce();
            if (!member.HasStarted || member.IsRemoved || member.Node.Leader == 0)
            {
                Task<JoinResponse[]> asked = AskAsync(Card());
                while (!asked.IsCompleted && !member.IsRemoved)
                    await process.Delay(50);
                JoinResponse[] responses = member.IsRemoved ? [] : await asked;
                JoinCard own = Card();
                _isConfirmed = MustLeave(own, responses);
                if (_isConfirmed || member.IsRemoved)
                    return own;
            }
            await process.Delay(1000);
        }
    }

    /// <summary>Returns whether to set aside the data of the member, which has stopped.</summary>
    public async Task<bool> ConfirmAsync(JoinCard judged)
    {
        if (_isConfirmed)
            return judged.Member.Record.IsAdmitted || judged.Member.Record.Equals(member.Agreement.Record);
        process.Report(new JoinStep.Wait("unconfirmed", "a peer reports that this member was removed"));
        (judged.Member.Record, judged.IsLeader) = (member.Agreement.Record, false);
        while (!MustLeave(judged, await AskAsync(judged)))
            await process.Delay(1000);
        return true;
    }

    public async Task<JoinCard?> RespondAsync(JoinCard sender)
    {
        process.Rules.Notice(sender);
        JoinStep.Wait? wait = sender.AsksToJoin ? await AddAsync(sender) : null;
        if (wait?.Kind is "turn" or "old-member")
            _cluster.Note(wait.Kind == "turn" ? Event.WaitForTurn : Event.WaitForOldMember);
        JoinCard own = Card();
        own.Wait = wait is null ? null : new JoinWait { Kind = wait.Kind, Text = wait.Text };
        return member.IsRunning ? own : null;
    }

    private Task<JoinResponse[]> AskAsync(JoinCard own) => process.ExchangeAsync(process.Rules.UrlsToAsk(own), own);

    private bool MustLeave(JoinCard own, JoinResponse[] responses) =>
        process.Rules.MustLeave(own, responses) && _cluster.Weakness != Weakness.NeverLeaves;

    private void Announce()
    {
        ILookup<bool, string> urls = Members.ToLookup(member.IsActive, static one => one.PeerUrls[0]);
        IEnumerable<string> connected = process.List.Contains(process.Pod.Url) ? urls[true] : [];
        foreach (string url in process.List.Except(connected).Union(urls[false]).Except([process.Pod.Url]))
        {
            if (_announcements.GetValueOrDefault(url) is not { IsCompleted: false })
                _announcements[url] = process.ExchangeAsync([url], Card());
        }
    }

    private async Task<JoinStep.Wait?> AddAsync(JoinCard candidate)
    {
        JoinStep.Wait? unverified = await CallBackAsync(candidate);
        if (_isBusy)
            return new JoinStep.Wait("turn", "the leader is adding another member");
        _isBusy = true;
        JoinStep.Wait? wait = await ChangeAsync(candidate, unverified);
        _isBusy = false;
        return wait;
    }

    private async Task<JoinStep.Wait?> ChangeAsync(JoinCard candidate, JoinStep.Wait? unverified)
    {
        var failure = new JoinStep.Wait("leader", $"{process} could not change the membership");
        ulong term = member.Node.Term;
        if (!member.IsLeader || !await member.ReadAsync())
            return failure;
        int extra = candidate.IsReplica && _cluster.Weakness == Weakness.ReplicaTakesLastSlot ? 1 : 0;
        while (SponsorRules.Decide(
            candidate, member.Data.Members, _cluster.LearnersMax + extra, member.IsActive, IsAbandoned,
            member.IsReplica) is { } step)
        {
            if ((step as JoinStep.Wait ?? unverified) is { } wait)
                return wait;
            Member? old = step is JoinStep.Remove(var id) ? member.Data.Find(id) : null;
            if (old is not null)
                _cluster.Invariants.OnEviction(member, old);
            ConfChange change = old is null
                ? Data.Change(ConfChangeType.ConfChangeAddLearnerNode, candidate.CandidateId, candidate.PeerUrls[0])
                : Data.Change(ConfChangeType.ConfChangeRemoveNode, old.Id);
            if (!await member.ChangeAsync(change, term))
                return failure;
            _absences.Clear();
            if (old is not null)
                _cluster.Note(old.PeerUrls[0] == candidate.PeerUrls[0] ? Event.Replacement : Event.AbandonedLearner);
            if (old is { IsLearner: false } && member.Data.Members.Any(_cluster.IsReplica))
                _cluster.Note(Event.ReplacementBesideReplica);
        }
        return null;
    }

    private async Task<JoinStep.Wait?> CallBackAsync(JoinCard candidate)
    {
        JoinResponse[] responses = await process.ExchangeAsync(candidate.PeerUrls, Card());
        if (responses[0].Card?.CandidateId == candidate.CandidateId)
            return null;
        _cluster.Note(Event.FailedCallBack);
        return new JoinStep.Wait("configuration", "the leader cannot reach this member");
    }

    private bool IsAbandoned(Member learner)
    {
        _absences.Remove(learner.Id, out (int First, int Last) absence);
        if (member.IsActive(learner))
            return false;
        int now = _cluster.Clock.Now;
        bool continues = absence != default && now - absence.Last < AbandonedAfter;
        _absences[learner.Id] = (continues ? absence.First : now, now);
        return continues && now - absence.First >= AbandonedAfter;
    }

    private JoinCard Card()
    {
        JoinCard card = process.NewCard();
        (card.Member, card.IsLeader) = (member.Card, member.IsLeader);
        if (Members.Count == 0)
            card.Member.Members.Clear();
        card.RemovedMembers.Add(member.Data.Removed);
        return card;
    }
}
