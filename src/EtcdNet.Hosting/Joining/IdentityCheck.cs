using EtcdNet.Core;
using EtcdNet.Operations.Joining;
using EtcdNet.Peer.Bootstrap;
using EtcdNet.Peer.Transport;
using EtcdNet.Protocol.Etcdnetpb;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Hosting.Joining;

/// <summary>Asks the listed members, for a member with data, until <see cref="IdentityRules"/> lets it start.</summary>
internal sealed class IdentityCheck(JoinSession session)
{
    private static readonly TimeSpan s_pause = TimeSpan.FromSeconds(1);

    private readonly ulong _nonce = EmptyMember.NewId();
    private (JoinCard Own, IdentityRules Rules, JoinStep.Wait Reason)? _failure;
    private JoinResponse[]? _released;
    private volatile bool _isAtStoredUrl;

    /// <summary>Whether the last member must be closed, and <see cref="WaitAsync"/> must follow.</summary>
    public bool HasFailed => _failure is not null;

    /// <summary>Returns whether an opened member may start. It must not have contacted its peers yet.</summary>
    public async Task<bool> PassesAsync(RunningMember member, CancellationToken cancellation)
    {
        (HistoryRecord record, JoinResponse[]? responses, _released) = (member.History.Record, _released, null);
        if (!record.IsAdmitted || member.StoredMembers.Removed.Contains(record.MemberId))
            return true;
        // The card has no member list, because empty members would ask to join at those URLs.
        JoinCard own = session.NewCard();
        own.Member = new HistoryCard { Record = record };
        var rules = new IdentityRules(own, member.StoredMembers.Members);
        if (rules.MayBeCopy)
        {
            member.History.BeginAnew();
            own.Member.Record = member.History.Record;
        }
        responses ??= await AskBrieflyAsync(own, rules, cancellation).ConfigureAwait(false);
        JoinStep.Wait? reason = rules.Decide(responses, _isAtStoredUrl);
        member.History.SetRivals(rules.Rivals);
        _failure = reason is null ? null : (own, rules, reason);
        return reason is null;
    }

    /// <summary>Completes when the member should be opened and checked again.</summary>
    public async Task WaitAsync(WaitReporter reporter, CancellationToken cancellation)
    {
        (JoinCard own, IdentityRules rules, JoinStep.Wait? reason) = _failure!.Value;
        string[] rivals = [.. rules.Rivals];
        JoinCard probe = session.NewCard();
        probe.CandidateId = _nonce;
        // The opened member stores a change of the rivals.
        while (reason is not null && rules.Rivals.SetEquals(rivals))
        {
            reporter.Report(reason);
            await Task.Delay(s_pause, session.Time, cancellation).ConfigureAwait(false);
            // The stored URL may be another name for this member.
            Task probed = session.Channel.ExchangeAsync(
                rules.HasOtherUrls ? rules.StoredUrls : [], probe, cancellation);
            _released = await session.Channel.ExchangeAsync(ListedPeers(own), own, cancellation).ConfigureAwait(false);
            await probed.ConfigureAwait(false);
            reason = rules.Decide(_released, _isAtStoredUrl);
        }
        _failure = null;
    }

    /// <summary>Handles a request on the peer port. No peer may take this member for empty or for serving.</summary>
    public Task HandleAsync(HttpContext context) => context.Request.Path.Value != JoinChannel.Path
        ? WaitReporter.RejectAsync(context)
        : session.Channel.HandleAsync(context, (sender, _) =>
        {
            if (sender.CandidateId == _nonce)
                _isAtStoredUrl = true;
            return Task.FromResult<JoinCard?>(null);
        });

    private static IEnumerable<string> ListedPeers(JoinCard own) => own.ListedUrls.Except(own.PeerUrls);

    // The name resolution and the network policies of a new pod can take a moment to work.
    private async Task<JoinResponse[]> AskUntilReachedAsync(string url, JoinCard own, CancellationToken cancellation)
    {
        while (true)
        {
            if (await session.Channel.ExchangeAsync([url], own, cancellation).ConfigureAwait(false)
                is [{ IsUnreachable: false }] responses)
                return responses;
            await Task.Delay(s_pause / 4, session.Time, cancellation).ConfigureAwait(false);
        }
    }

    // Every restart runs this, so a silent peer must not delay it for long.
    private async Task<JoinResponse[]> AskBrieflyAsync(
        JoinCard own, IdentityRules rules, CancellationToken cancellation)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(2 * new ConnectTimeouts(session.Options.Member.ElectionTimeout, session.Time).Dial);
        List<JoinResponse> responses = [];
        await foreach (Task<JoinResponse[]> asked in Task.WhenEach(ListedPeers(own)
            .Select(url => AskUntilReachedAsync(url, own, limit.Token))).ConfigureAwait(false))
        {
            if (asked.IsCompletedSuccessfully)
                responses.AddRange(await asked.ConfigureAwait(false));
            if (responses.Exists(rules.ShowsOwnCluster))
                await limit.CancelAsync().ConfigureAwait(false);
        }
        cancellation.ThrowIfCancellationRequested();
        return [.. responses];
    }
}
