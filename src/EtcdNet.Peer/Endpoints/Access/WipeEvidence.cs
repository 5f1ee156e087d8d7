using EtcdNet.Core.History;
using EtcdNet.Peer.Transport;
using EtcdNet.StateMachine.Cluster;

namespace EtcdNet.Peer.Endpoints.Access;

/// <summary>
/// Decides whether a sole voter that began empty is the wiped member of the cluster of an unknown caller. Anyone can
/// write a request's headers, so only responses count, for which TLS verifies the server.
/// </summary>
/// <param name="members">Returns this member's list, which must be up to date.</param>
/// <param name="self">This member's ID.</param>
/// <param name="isRemoved">Returns whether this member's cluster has removed a member.</param>
/// <param name="ask">See <see cref="MemberSurvey.AskAsync"/>.</param>
/// <param name="time">The clock.</param>
internal sealed class WipeEvidence(
    Func<IReadOnlyList<Member>> members, ulong self, Func<ulong, bool> isRemoved,
    Func<string, Task<SurveyResponse?>> ask, TimeProvider time)
{
    /// <summary>How long the other members have to contradict the caller. This member serves meanwhile.</summary>
    public static readonly TimeSpan ObjectionTimeout = TimeSpan.FromSeconds(1);

    private const int UrlsMax = 16;

    private IReadOnlyList<string> OwnUrls => members().FirstOrDefault(member => member.Id == self)?.PeerUrls ?? [];

    /// <summary>Whether this member is the only voter, and has never had the caller in its cluster.</summary>
    public bool IsStranger(ulong caller) => caller != 0 && !isRemoved(caller)
        && members().All(member => member.Id != caller && (member.IsLearner || member.Id == self));

    /// <summary>Asks the caller, and the members that it lists, whether this member is one of them.</summary>
    /// <param name="caller">The ID that the caller claims.</param>
    /// <param name="called">The ID that it calls, which differs from this member's after a replacement.</param>
    /// <param name="urls">The peer URLs that it claims.</param>
    /// <param name="began">When this member began.</param>
    public async Task<bool> IsProvenAsync(ulong caller, ulong called, IEnumerable<string> urls, EmptyBeginning began)
    {
        SurveyResponse? claim = null;
        await foreach (Task<SurveyResponse?> next in Task.WhenEach(AskAll(urls)).ConfigureAwait(false))
        {
            if ((claim = await next.ConfigureAwait(false)) is not null)
                break;
        }
        // A cluster that began with or after this member has grown from a copy of it, or from an empty stand-in.
        if (claim is null || !claim.Members.Any(IsThis) || !Lists(claim, caller) || !claim.Beginning.IsBefore(began))
            return false;
        // The caller may have missed this member's removal.
        Task<SurveyResponse?>[] others = AskAll(claim.Members
            .Where(member => member.Id != called && member.Id != caller).SelectMany(static one => one.PeerUrls));
        await ((Task)Task.WhenAll(others)).WaitAsync(ObjectionTimeout, time)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        foreach (Task<SurveyResponse?> other in others.Where(static other => other.IsCompleted))
        {
            if (await other.ConfigureAwait(false) is { Members.Count: > 0 } response && !Lists(response, called))
                return false;
        }
        return IsStranger(caller);

        bool IsThis(Member member) => member.Id == called && (called == self || member.PeerUrls.Any(OwnUrls.Contains));
    }

    private static bool Lists(SurveyResponse response, ulong id) => response.Members.Any(member => member.Id == id);

    private static bool IsTls(string url) => PeerUri.Parse(url)?.Scheme == Uri.UriSchemeHttps;

    // An unverified caller must not make this member dial local unix sockets.
    private Task<SurveyResponse?>[] AskAll(IEnumerable<string> urls) =>
    [
        .. urls.Distinct().Take(UrlsMax).Where(url => PeerUri.Parse(url) is { } parsed
            && PeerUri.SocketOf(parsed.Host) is null && (IsTls(url) || !OwnUrls.Any(IsTls))).Select(ask),
    ];
}
