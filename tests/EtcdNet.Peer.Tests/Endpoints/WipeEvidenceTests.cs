using EtcdNet.Core.History;
using EtcdNet.Peer.Endpoints.Access;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.Testing;

namespace EtcdNet.Peer.Tests.Endpoints;

/// <summary>Member 1 began alone at second 100, and member 2 calls it. Nothing is dialled.</summary>
public sealed class WipeEvidenceTests
{
    private static readonly EmptyBeginning s_began = new(100, 100_500);

    // Those without matching milliseconds come from release 0.5.0.
    private static readonly EmptyBeginning[] s_older = [default, new(99, 0), new(99, 100_900), new(100, 100_499)];
    private static readonly EmptyBeginning[] s_notOlder =
        [s_began, new(100, 0), new(100, 99_100), new(100, 100_501), new(101, 0)];

    private readonly ManualTimeProvider _time = new();
    private readonly Dictionary<string, Task<SurveyResponse?>> _responses = [];
    private readonly List<string> _asked = [];
    private readonly List<Member> _members = [Of(1)];
    private readonly HashSet<ulong> _removed = [];

    private WipeEvidence Evidence => new(() => _members, 1, _removed.Contains, Ask, _time);

    [Fact]
    public async Task Only_an_older_cluster_that_still_lists_the_member_stops_it()
    {
        int stopped = 0;
        for (int seed = 0; seed < 2000; seed++)
        {
            var random = new Random(seed);
            bool Rarely() => random.Next(6) == 0;
            (bool isSilent, bool omitsSelf, bool omitsCaller) = (Rarely(), Rarely(), Rarely());
            (bool isYounger, bool isContradicted, bool isRemoved, bool hasGrown) =
                (Rarely(), Rarely(), Rarely(), Rarely());
            EmptyBeginning began = random.GetItems(isYounger ? s_notOlder : s_older, 1)[0];
            ulong[] listed = [omitsSelf ? 7UL : 1, omitsCaller ? 8UL : 2, 3];
            Respond(2, isSilent ? null : listed, began);
            // The third member may also be down, or withhold its list.
            Respond(3, isContradicted ? [2, 3] : random.Next(3) switch { 0 => null, 1 => [], _ => listed }, began);
            _removed.Clear();
            _removed.Add(isRemoved ? 2UL : 9);
            _members.RemoveRange(1, _members.Count - 1);
            _members.Add(Of(5) with { IsLearner = !hasGrown });

            bool isProven = await Evidence.IsProvenAsync(2, 1, Of(2).PeerUrls, s_began);

            bool isInnocent =
                isSilent || omitsSelf || omitsCaller || isYounger || isContradicted || isRemoved || hasGrown;
            Assert.True(isProven != isInnocent, $"seed {seed}");
            stopped += isProven ? 1 : 0;
        }
        Assert.InRange(stopped, 400, 800);
    }

    [Theory]
    [InlineData(1, true)]
    [InlineData(7, false)]
    public async Task Another_ID_counts_only_with_this_members_url(ulong ownerOfUrl, bool isProven)
    {
        _responses[Of(2).PeerUrls[0]] =
            Task.FromResult<SurveyResponse?>(new(null, [Of(ownerOfUrl) with { Id = 7 }, Of(2)]));
        Assert.Equal(isProven, await Evidence.IsProvenAsync(2, 7, Of(2).PeerUrls, s_began));
    }

    [Fact]
    public async Task A_hanging_member_delays_the_verdict_only_briefly()
    {
        Respond(2, [1, 2, 3], default);
        _responses[Of(3).PeerUrls[0]] = new TaskCompletionSource<SurveyResponse?>().Task;
        Task<bool> verdict = Evidence.IsProvenAsync(2, 1, Of(2).PeerUrls, s_began);
        Assert.False(verdict.IsCompleted);
        _time.Advance(WipeEvidence.ObjectionTimeout);
        Assert.True(await verdict);
    }

    [Fact]
    public async Task A_caller_that_is_added_meanwhile_is_no_evidence()
    {
        var response = new TaskCompletionSource<SurveyResponse?>();
        _responses[Of(2).PeerUrls[0]] = response.Task;
        Task<bool> verdict = Evidence.IsProvenAsync(2, 1, Of(2).PeerUrls, s_began);
        _members.Add(Of(2) with { IsLearner = true });
        response.SetResult(new SurveyResponse(null, [Of(1), Of(2)]));
        Assert.False(await verdict);
    }

    [Theory]
    [InlineData("http://m2.invalid:1")]
    [InlineData("unixs://socket:1")]
    [InlineData("")]
    public async Task A_member_with_tls_asks_only_hosts_that_prove_their_identity(string url)
    {
        _responses[url] = Task.FromResult<SurveyResponse?>(new(null, [Of(1), Of(2)]));
        Assert.False(await Evidence.IsProvenAsync(2, 1, [url], s_began));
        Assert.Empty(_asked);
    }

    private static Member Of(ulong id) => new() { Id = id, PeerUrls = [$"https://m{id}.invalid:1"] };

    private void Respond(ulong id, ulong[]? listed, EmptyBeginning began) => _responses[Of(id).PeerUrls[0]] =
        Task.FromResult(listed is null ? null : new SurveyResponse(null, [.. listed.Select(Of)], began));

    private Task<SurveyResponse?> Ask(string url)
    {
        _asked.Add(url);
        return _responses.GetValueOrDefault(url) ?? Task.FromResult<SurveyResponse?>(null);
    }
}
