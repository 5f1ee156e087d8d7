using System.Collections.Concurrent;
using EtcdNet.StateMachine.Cluster;

namespace EtcdNet.Peer.Endpoints.Access;

/// <summary>A request on the peer port whose certificate has to be that of a member.</summary>
/// <param name="Certificate">The caller's certificate.</param>
/// <param name="ClaimedId">The member that the request names as its sender, or 0.</param>
/// <param name="ClaimedUrl">The first peer URL that the request names as its sender's, or an empty string.</param>
internal sealed record PeerCaller(PeerCertificate Certificate, ulong ClaimedId, string ClaimedUrl);

/// <summary>
/// Tells members from clients that have certificates from the same CA. Names decide most cases at once. Otherwise the
/// members are asked for their keys. Where that is impossible, a plausible caller is accepted for a few seconds at a
/// time, because the rule must not reject a member.
/// </summary>
/// <param name="access">The members and this member's certificate.</param>
/// <param name="self">This member's ID.</param>
/// <param name="isRemoved">Returns whether a member has been removed.</param>
/// <param name="ask">See <see cref="MemberSurvey.AskAsync"/>.</param>
/// <param name="time">The clock.</param>
internal sealed class MemberRecognizer(
    IPeerAccess access, ulong self, Func<ulong, bool> isRemoved, Func<string, Task<SurveyResponse?>> ask,
    TimeProvider time)
{
    /// <summary>How long a caller that was not confirmed is accepted before the members are asked again.</summary>
    public static readonly TimeSpan GuessLifetime = TimeSpan.FromSeconds(10);

    /// <summary>The most certificates of each kind to remember. An accepted caller can claim any ID.</summary>
    private const int RememberedMax = 256;

    // The certificate with which each member was last confirmed.
    private readonly ConcurrentDictionary<ulong, PeerCertificate> _confirmed = [];

    // By key: the member that an unconfirmed caller was taken for, and when the rule last accepted it.
    private readonly ConcurrentDictionary<string, (ulong Member, long? Accepted)> _guesses = [];

    // The latest request to a URL that a caller has named. Only one runs at a time.
    private (string Url, Task Response) _claimed = ("", Task.CompletedTask);

    /// <summary>Notes the sender of a stream that opens while the port is unrestricted, and may outlast that.</summary>
    public void Note(PeerCaller caller) => Store(_guesses, caller.Certificate.Key, (caller.ClaimedId, null));

    /// <summary>Returns whether the caller is a member, as far as that is known without asking.</summary>
    public bool Knows(PeerCaller caller)
    {
        PeerCertificate shown = caller.Certificate;
        if (access.Members.Any(member => shown.IsNamed(member.Name)) || shown.IsSameAs(access.Own)
            || _confirmed.Any(sender => shown.IsSameAs(sender.Value) && !isRemoved(sender.Key)))
            return Confirm(caller);
        return _guesses.TryGetValue(shown.Key, out var guess) && guess.Accepted is { } accepted
            && time.GetElapsedTime(accepted) < GuessLifetime;
    }

    /// <summary>Asks the members, and those that they list, whether the caller is one of them.</summary>
    public async Task<bool> AskAsync(PeerCaller caller, CancellationToken cancellation)
    {
        IReadOnlyList<Member> listed = access.Members;
        HashSet<string> urls = [.. listed.Where(member => member.Id == self).SelectMany(static own => own.PeerUrls)];
        List<Task<(Member, SurveyResponse?)>> pending = [];
        HashSet<Member> silent = [];
        bool isAnyReachable = false;
        Ask(listed);
        // The settings may name hosts that have left long ago, so they count only if no member responds.
        while (pending.Count > 0 || (!isAnyReachable && Ask([new Member { PeerUrls = access.ConfiguredUrls }])))
        {
            var next = await Task.WhenAny(pending).WaitAsync(cancellation).ConfigureAwait(false);
            pending.Remove(next);
            if (await next.ConfigureAwait(false) is not (var member, { } response))
                continue;
            if (response.Key == caller.Certificate.Key
                || response.Members.Any(other => caller.Certificate.IsNamed(other.Name) && !isRemoved(other.Id)))
                return Confirm(caller);
            if (response.Key is null && MayBeOldVersion(member, caller))
                return Guess(caller, member.Id);
            isAnyReachable = true;
            silent.Remove(member);
            // This member's own list may be outdated.
            Ask(response.Members);
        }
        return !caller.Certificate.IsLimitedUser
            && (silent.Any(member => MayBeUnreachable(member, caller))
                || (!isAnyReachable && await MayBeSuccessorAsync(caller).ConfigureAwait(false)))
            && Guess(caller, caller.ClaimedId);

        bool Ask(IEnumerable<Member> members)
        {
            foreach (Member member in members.Where(member => member.Id != self && !isRemoved(member.Id)))
            {
                foreach (string url in member.PeerUrls.Where(urls.Add))
                {
                    silent.Add(member);
                    pending.Add(AskOneAsync(member, url));
                }
            }
            return pending.Count > 0;
        }

        async Task<(Member, SurveyResponse?)> AskOneAsync(Member member, string url) =>
            (member, await ask(url).ConfigureAwait(false));
    }

    /// <summary>
    /// Whether the caller may be a member that does not tell its key, as etcd and EtcdNet 0.4.0 do not. Two of three
    /// signs suffice, because that member's own peer port accepts every client anyway.
    /// </summary>
    private bool MayBeOldVersion(Member member, PeerCaller caller)
    {
        PeerCertificate shown = caller.Certificate;
        // etcd names the sender only in Raft's requests.
        ulong claimed = caller.ClaimedId != 0 ? caller.ClaimedId : _guesses.GetValueOrDefault(shown.Key).Member;
        bool[] signs = [claimed != 0 && claimed == member.Id, shown.CoversHostOf(member), !shown.IsLimitedUser];
        return signs.Count(static sign => sign) >= 2;
    }

    /// <summary>
    /// Whether the caller may be a member that can connect but cannot be reached. That is ruled out if its certificate
    /// is known: it has called before, or the certificates of this cluster have the names of their members.
    /// </summary>
    private bool MayBeUnreachable(Member member, PeerCaller caller) =>
        member.Id != 0 && caller.ClaimedId == member.Id && caller.Certificate.CoversHostOf(member)
        && !_confirmed.ContainsKey(member.Id)
        && (member.Name.Length == 0 || !access.Members.Any(own => own.Id == self && own.Name == access.Own?.Name));

    /// <summary>Whether the caller may be a member because all members that this one knows were replaced.</summary>
    private async Task<bool> MayBeSuccessorAsync(PeerCaller caller)
    {
        Member[] voters = [.. access.Members.Where(static member => !member.IsLearner)];
        bool hadQuorum = 2 * voters.Count(voter => voter.Id != self) > voters.Length;
        if (!hadQuorum || caller.ClaimedId == 0 || access.Members.Any(member => member.Id == caller.ClaimedId)
            || caller.Certificate.Kind != access.Own?.Kind || !caller.Certificate.CoversHostOf(caller.ClaimedUrl)
            || !caller.ClaimedUrl.StartsWith("https:", StringComparison.Ordinal))
            return false;
        Task<SurveyResponse?> request;
        lock (_guesses)
        {
            if (!_claimed.Response.IsCompleted && _claimed.Url != caller.ClaimedUrl)
                return false;
            _claimed = (caller.ClaimedUrl, request = ask(caller.ClaimedUrl));
        }
        return await request.ConfigureAwait(false) is { } response
            && (response.Key ?? caller.Certificate.Key) == caller.Certificate.Key
            && response.Members.Any(member => member.Id == caller.ClaimedId);
    }

    private bool Confirm(PeerCaller caller)
    {
        // The certificate itself is disposed with its connection.
        if (caller.ClaimedId != 0)
            Store(_confirmed, caller.ClaimedId, caller.Certificate with { Covers = static _ => false });
        return true;
    }

    private bool Guess(PeerCaller caller, ulong member)
    {
        Store(_guesses, caller.Certificate.Key, (member, time.GetTimestamp()));
        return true;
    }

    private static void Store<TKey, TValue>(ConcurrentDictionary<TKey, TValue> table, TKey key, TValue value)
        where TKey : notnull
    {
        if (!table.ContainsKey(key) && table.Count >= RememberedMax)
            table.Clear();
        table[key] = value;
    }
}
