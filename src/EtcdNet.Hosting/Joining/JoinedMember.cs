using System.Security.Cryptography.X509Certificates;
using EtcdNet.Core;
using EtcdNet.Core.Logging;
using EtcdNet.Core.Metrics;
using EtcdNet.Operations.Joining;
using EtcdNet.Peer.Bootstrap;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.StateMachine.Errors;
using Microsoft.AspNetCore.Http;
using Prometheus;

namespace EtcdNet.Hosting.Joining;

/// <summary>
/// The part of a running member in automatic joining: it responds to empty members, makes itself known to them, and
/// notices when it has lost its own membership.
/// </summary>
internal sealed class JoinedMember : IAsyncDisposable
{
    private static readonly TimeSpan s_pause = TimeSpan.FromSeconds(1);

    private readonly JoinSession _session;
    private readonly RunningMember _member;
    private readonly CancellationTokenSource _stopping = new();
    private readonly SeparatePeers _separate;
    private readonly JoinSponsor _sponsor;
    private Task _watching = Task.CompletedTask;
    private JoinCard? _judged;

    // The advertised URLs of a sole member that was copied or moved, until they are stored.
    private volatile string[]? _movesTo;

    public JoinedMember(JoinSession session, RunningMember member, CollectorRegistry registry)
    {
        (_session, _member, _separate) = (session, member, new SeparatePeers(session.Time, session.Log));
        _sponsor = new JoinSponsor(member.View, session.Options.AutoRecovery);
        JoinCard own = Card();
        if (new IdentityRules(own, member.StoredMembers.Members).MovesAlone)
            _movesTo = [.. own.PeerUrls];
        registry.GaugeFrom("etcdnet_join_enabled", "1 if the member runs with --etcdnet-join.", static () => 1);
        registry.GaugeFrom(
            "etcdnet_join_unlisted_voters", "The number of voters that this member's --etcdnet-join does not list.",
            () => Members.Count(one => !one.IsLearner && !IsListed(one.PeerUrls)));
    }

    /// <summary>Whether the member has served as a voter in this run.</summary>
    public bool WasVoter { get; private set; }

    /// <summary>Whether the member has stopped because it has lost its membership.</summary>
    public bool HasLeft => _judged is not null;

    /// <summary>Whether its own history has confirmed that. Otherwise its data may be needed again.</summary>
    public bool IsConfirmed { get; private set; }

    /// <summary>Whether to set the data aside. A new member may have been admitted while it was stopping.</summary>
    public bool IsObsolete => IsConfirmed && _judged?.Member.Record is { } record
        && (record.IsAdmitted || record.Equals(_member.History.Record));

    // The log of a recovered copy names the original's members, which no empty member may learn of.
    private IEnumerable<Member> Members => _movesTo is { } urls
        ? [_member.StoredMembers.Members[0] with { PeerUrls = urls }]
        : JoinRules.MembersToPublish(
            _member.History.Record.MemberId, _member.LatestMembers.Members, _member.LatestMembers.Removed);

    /// <summary>Handles a join card on the peer port.</summary>
    public Task HandleAsync(HttpContext context) => _session.Channel.HandleAsync(
        context, (sender, cancellation) => RespondAsync(sender, context.Connection.ClientCertificate, cancellation));

    /// <summary>Completes when the member has lost its membership. Call it once.</summary>
    /// <param name="started">Completes when the member has caught up with its cluster.</param>
    public Task WatchAsync(Task started) => _watching = WatchAsync(started, _stopping.Token);

    /// <summary>Asks the peers, after the member has stopped, until they confirm its removal.</summary>
    public async Task ConfirmAsync(CancellationToken cancellation)
    {
        JoinCard own = _judged!;
        (own.Member.Record, own.IsLeader) = (_member.History.Record, false);
        while (!_session.Rules.MustLeave(own, await AskAsync(own, cancellation).ConfigureAwait(false)))
            await Task.Delay(s_pause, _session.Time, cancellation).ConfigureAwait(false);
        IsConfirmed = true;
    }

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync().ConfigureAwait(false);
        await _watching.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _stopping.Dispose();
    }

    private async Task WatchAsync(Task started, CancellationToken cancellation)
    {
        // A slow URL must not delay the requests to the others.
        var announcements = new Dictionary<string, Task<JoinResponse[]>>();
        while (true)
        {
            // Until the new history is stored, only the old URLs show the next start that this may be a copy.
            if (_movesTo is { } urls && started.IsCompletedSuccessfully && _member.History.IsStored)
                await MoveAsync(urls, cancellation).ConfigureAwait(false);
            JoinCard own = Card();
            Announce(own, announcements, cancellation);
            await _separate.ReportAsync(_member.History, cancellation).ConfigureAwait(false);
            if (!started.IsCompleted || _member.Removed.IsCompleted || _member.Status.Current.Leader == 0)
            {
                // A removed member must stop serving at once, however slow its peers are.
                Task<JoinResponse[]> asked = AskAsync(own, cancellation);
                bool isRemoved = await Task.WhenAny(_member.Removed, asked).ConfigureAwait(false) != asked;
                JoinResponse[] responses = isRemoved ? [] : await asked.ConfigureAwait(false);
                own = Card();
                IsConfirmed = _session.Rules.MustLeave(own, responses);
                if (IsConfirmed || isRemoved)
                {
                    (_judged, WasVoter) = (own, started.IsCompletedSuccessfully && _member.WasVoter);
                    return;
                }
            }
            await Task.Delay(s_pause, _session.Time, cancellation).ConfigureAwait(false);
        }
    }

    private async Task MoveAsync(string[] urls, CancellationToken cancellation)
    {
        try
        {
            await _member.MoveAsync(urls, cancellation).ConfigureAwait(false);
            _movesTo = null;
            _session.Log.With(("peer-urls", urls)).Warning("updated the peer URLs of the cluster's only member");
        }
        catch (EtcdException error)
        {
            _session.Log.With(("error", error.Message)).Warning("cannot update this member's peer URLs; retrying");
        }
    }

    private Task<JoinResponse[]> AskAsync(JoinCard own, CancellationToken cancellation) =>
        _session.Channel.ExchangeAsync(_session.Rules.UrlsToAsk(own), own, cancellation);

    /// <summary>Sends the card to the URLs at which an empty member might not know of this one.</summary>
    private void Announce(JoinCard own, Dictionary<string, Task<JoinResponse[]>> sent, CancellationToken cancellation)
    {
        foreach ((string url, Task<JoinResponse[]> done) in sent.Where(static one => one.Value.IsCompleted).ToArray())
        {
            sent.Remove(url);
            if (done is { IsCompletedSuccessfully: true, Result: [{ Card: { } card }] })
                _separate.Notice(own, card);
        }
        IEnumerable<string> connected = IsListed(own.PeerUrls)
            ? Members.Where(_sponsor.IsActive).SelectMany(static one => one.PeerUrls)
            : [];
        IEnumerable<string> absent =
            Members.Where(one => !_sponsor.IsActive(one)).SelectMany(static one => one.PeerUrls);
        foreach (string url in own.ListedUrls.Except(connected).Union(absent).Except([.. own.PeerUrls, .. sent.Keys]))
            sent[url] = _session.Channel.ExchangeAsync([url], own, cancellation);
    }

    private async Task<JoinCard?> RespondAsync(
        JoinCard sender, X509Certificate2? certificate, CancellationToken cancellation)
    {
        _session.Rules.Notice(sender);
        JoinStep.Wait? wait = sender is { AsksToJoin: true, CandidateId: > 0 and <= long.MaxValue }
            ? await _sponsor.AddAsync(
                sender, () => CallBackAsync(sender, cancellation),
                () => _movesTo is null
                    ? JoinAuthorization.Check(_session, _member, sender, certificate)
                    : new JoinStep.Wait("turn", "the leader is updating its own peer URLs"),
                cancellation).ConfigureAwait(false)
            : null;
        JoinCard own = Card();
        _separate.Notice(own, sender);
        own.Wait = wait is null ? null : new JoinWait { Kind = wait.Kind, Text = wait.Text };
        return own;
    }

    /// <summary>Checks that the candidate, and so no older member, is at the URLs. It also defeats a replay.</summary>
    private async Task<JoinStep.Wait?> CallBackAsync(JoinCard candidate, CancellationToken cancellation)
    {
        JoinResponse[] responses =
            await _session.Channel.ExchangeAsync(candidate.PeerUrls, Card(), cancellation).ConfigureAwait(false);
        return Array.Find(responses, one => one.Card?.CandidateId != candidate.CandidateId) is { } failed
            ? new JoinStep.Wait("configuration", $"the leader cannot reach this member at {failed.Url}: "
                + (failed.Card is null ? failed.Error : "another process responds there")
                + "; if this persists, check --initial-advertise-peer-urls, DNS and firewalls")
            : null;
    }

    private bool IsListed(IEnumerable<string> urls) => _session.Settings.Urls.Any(url => urls.Contains(url.Text));

    private JoinCard Card()
    {
        JoinCard card = _session.NewCard();
        card.Member = _member.History.OwnCard(Members, _member.IsVoterWithLeader);
        card.IsLeader = _member.Status.Current.IsLeader;
        card.RemovedMembers.Add(_member.Machine.Members.Removed);
        return card;
    }
}
