using EtcdNet.Operations.Joining;
using EtcdNet.Peer.Bootstrap;
using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.Simulation.Tests.Joining;

/// <summary>Mirrors <c>EmptyMember</c>, for a cluster without backups.</summary>
internal sealed class EmptyLoop(Process process)
{
    private ulong _candidateId = NewId(process);
    private int? _plannedAt;

    private int Now => process.Cluster.Clock.Now;

    public Task<JoinCard?> RespondAsync(JoinCard sender)
    {
        process.Rules.Notice(sender);
        return Task.FromResult<JoinCard?>(Card());
    }

    public async Task<JoinStep> RunAsync()
    {
        int began = Now;
        while (true)
        {
            bool mayBootstrap = Now - began >= 10_000;
            JoinStep step = await AskAsync();
            if (step is JoinStep.Bootstrap bootstrap)
                step = Plan(bootstrap, mayBootstrap) ?? step;
            else
                _plannedAt = null;
            if (step is not JoinStep.Wait wait)
                return step;
            process.Report(wait);
            await process.Delay(500);
        }
    }

    private static ulong NewId(Process process) => (ulong)process.Cluster.Random.NextInt64(1L << 60, long.MaxValue);

    private JoinCard Card()
    {
        JoinCard card = process.NewCard();
        (card.CandidateId, card.Plan) = (_candidateId, _plannedAt is null ? "" : JoinRules.EmptyPlan);
        return card;
    }

    private async Task<JoinStep> AskAsync()
    {
        JoinResponse[] responses = await process.ExchangeAsync(process.Rules.UrlsToAsk(Card()), Card());
        if (process.Cluster.Weakness == Weakness.SilenceMeansEmpty)
            responses = Array.ConvertAll(responses, one => one with { Card = one.Card ?? AssumeEmpty(one.Url) });
        if (Array.Exists(responses, response => response.Card?.RemovedMembers.Contains(_candidateId) == true))
            _candidateId = NewId(process);
        JoinCard own = Card();
        JoinStep step = process.Rules.Decide(own, responses);
        if (step is not JoinStep.Ask(var url))
            return step;
        own.AsksToJoin = true;
        responses = await process.ExchangeAsync([url], own);
        if (responses[0].Card?.Wait is { } wait)
            return new JoinStep.Wait(wait.Kind, wait.Text);
        return process.Rules.Decide(own, responses) is JoinStep.Join join
            ? join
            : new JoinStep.Wait("leader", $"the leader at {url} has not added this member");
    }

    private JoinStep.Wait? Plan(JoinStep.Bootstrap bootstrap, bool mayBootstrap)
    {
        if (_plannedAt is null || Now - _plannedAt >= 10_000)
            (_plannedAt, mayBootstrap) = (Now, false);
        return JoinRules.CheckPlans(Card(), bootstrap)
            ?? (mayBootstrap ? null : new JoinStep.Wait("peers", "all listed members are empty"));
    }

    private JoinCard AssumeEmpty(string url) =>
        new() { Name = url, PeerUrls = { url }, ListedUrls = { process.List }, Plan = JoinRules.EmptyPlan };
}
