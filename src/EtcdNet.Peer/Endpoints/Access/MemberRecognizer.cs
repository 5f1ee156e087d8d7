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
/// members are asked for their keys. Where that is impossible, a plausible caller is accepted, because the rule must
/// not reject a member.
/// </summary>
/// <param name="access">The members and this member's certificate.</param>
/// <param name="self">This member's ID.</param>
/// <param name="isRemoved">Returns whether a member has been removed.</param>
/// <param name="ask">See <see cref="MemberSurvey.AskAsync"/>.</param>
internal sealed class MemberRecognizer(
    IPeerAccess access, ulong self, Func<ulong, bool> isRemoved, Func<string, Task<SurveyResponse?>> ask)
{
    /// <summary>The most senders to remember. An accepted caller can claim any ID.</summary>
    private const int SendersMax = 256;

    // The key and the name with which each member was last accepted.
    private readonly ConcurrentDictionary<ulong, PeerCertificate> _senders = [];

    /// <summary>Returns whether the caller is a member, as far as that is known without asking.</summary>
    public bool Knows(PeerCaller caller)
    {
        PeerCertificate shown = caller.Certificate;
        return Remember(caller, access.Members.Any(member => shown.IsNamed(member.Name)) || shown.IsSameAs(access.Own)
            || _senders.Any(sender => shown.IsSameAs(sender.Value) && !isRemoved(sender.Key)));
    }

    /// <summary>Asks the members, and those that they list, whether the caller is one of them.</summary>
    public async Task<bool> AskAsync(PeerCaller caller, CancellationToken cancellation)
    {
        IReadOnlyList<Member> listed = access.Members;
        HashSet<string> urls = [.. listed.Where(member => member.Id == self).SelectMany(static own => own.PeerUrls)];
        List<Task<(Member, SurveyResponse?)>> pending = [];
        HashSet<Member> silent = [];
        bool isAnyReachable = false;
        Ask([.. listed, new Member { PeerUrls = access.ConfiguredUrls }]);
        while (pending.Count > 0)
        {
            var next = await Task.WhenAny(pending).WaitAsync(cancellation).ConfigureAwait(false);
            pending.Remove(next);
            if (await next.ConfigureAwait(false) is not (var member, { } response))
                continue;
            if (Confirms(member, response, caller))
                return Remember(caller, true);
            isAnyReachable = true;
            silent.Remove(member);
            // This member's own list may be outdated.
            Ask(response.Members);
        }
        return Remember(caller, !caller.Certificate.IsLimitedUser
            && (silent.Any(member => MayBeUnreachable(member, caller))
                || (!isAnyReachable && await MayBeSuccessorAsync(caller).ConfigureAwait(false))));

        void Ask(IEnumerable<Member> members)
        {
            foreach (Member member in members.Where(member => member.Id != self && !isRemoved(member.Id)))
            {
                foreach (string url in member.PeerUrls.Where(urls.Add))
                {
                    silent.Add(member);
                    pending.Add(AskOneAsync(member, url));
                }
            }
        }

        async Task<(Member, SurveyResponse?)> AskOneAsync(Member member, string url) =>
            (member, await ask(url).ConfigureAwait(false));
    }

    private bool Confirms(Member member, SurveyResponse response, PeerCaller caller)
    {
        PeerCertificate shown = caller.Certificate;
        if (response.Members.Any(other => shown.IsNamed(other.Name) && !isRemoved(other.Id)))
            return true;
        if (response.Key is { } key)
            return key == shown.Key;
        // etcd and EtcdNet 0.4.0 do not tell their key, so two of three signs suffice. Their own peer ports accept
        // every client anyway.
        bool[] signs = [Claims(member, caller), shown.CoversHostOf(member), !shown.IsLimitedUser];
        return signs.Count(static sign => sign) >= 2;
    }

    /// <summary>
    /// Whether the caller may be a member that can connect but cannot be reached. That is ruled out if its certificate
    /// is known: it has called before, or the certificates of this cluster have the names of their members.
    /// </summary>
    private bool MayBeUnreachable(Member member, PeerCaller caller) =>
        Claims(member, caller) && caller.Certificate.CoversHostOf(member) && !_senders.ContainsKey(member.Id)
        && (member.Name.Length == 0 || !access.Members.Any(own => own.Id == self && own.Name == access.Own?.Name));

    /// <summary>Whether the caller may be a member because all members that this one knows were replaced.</summary>
    private async Task<bool> MayBeSuccessorAsync(PeerCaller caller) =>
        caller.ClaimedId != 0 && access.Members.All(member => member.Id != caller.ClaimedId)
        && caller.ClaimedUrl.StartsWith("https:", StringComparison.Ordinal)
        && caller.Certificate.CoversHostOf(caller.ClaimedUrl)
        && await ask(caller.ClaimedUrl).ConfigureAwait(false) is { } response
        && (response.Key ?? caller.Certificate.Key) == caller.Certificate.Key
        && response.Members.Any(member => member.Id == caller.ClaimedId);

    private static bool Claims(Member member, PeerCaller caller) => member.Id != 0 && caller.ClaimedId == member.Id;

    private bool Remember(PeerCaller caller, bool isMember)
    {
        if (isMember && caller.ClaimedId != 0)
        {
            if (_senders.Count >= SendersMax)
                _senders.Clear();
            // The certificate itself is disposed with its connection.
            _senders[caller.ClaimedId] = caller.Certificate with { Covers = static _ => false };
        }
        return isMember;
    }
}
