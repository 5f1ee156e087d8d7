using System.Security.Cryptography.X509Certificates;
using EtcdNet.Peer.Endpoints.Access;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.Testing;

namespace EtcdNet.Peer.Tests.Endpoints;

/// <summary>Random clusters, as member 1 sees them right after its start.</summary>
public sealed class MemberRecognizerTests
{
    private const int Seeds = 2000;

    private static readonly PeerCertificate s_own = new("own", "m1", _ => true) { Kind = "members" };
    private static readonly PeerCertificate s_stranger = new("key", "stranger", _ => true) { Kind = "members" };

    private readonly ManualTimeProvider _time = new();

    [Fact]
    public async Task A_member_that_can_be_reached_is_always_accepted()
    {
        for (int seed = 0; seed < Seeds; seed++)
        {
            var world = new World(new Random(seed), hasOldVersions: true, isOutdated: true);
            foreach (Node node in world.Nodes.Skip(1).Where(static node => node.IsUp))
                Assert.True(await world.AcceptsAsync(node.Caller), $"seed {seed}, member {node.Member.Id}");
        }
    }

    [Fact]
    public async Task A_client_is_rejected_whatever_it_claims_once_all_members_have_called()
    {
        for (int seed = 0; seed < Seeds; seed++)
        {
            var random = new Random(seed);
            var world = new World(random, hasOldVersions: false, isOutdated: false);
            foreach (Node node in world.Nodes.Skip(1))
            {
                (bool wasUp, node.IsUp) = (node.IsUp, true);
                Assert.True(await world.AcceptsAsync(node.Caller), $"seed {seed}");
                node.IsUp = wasUp;
            }
            var client = new PeerCertificate("other key", random.Next(2) == 0 ? "app" : "", static _ => true);
            foreach (PeerCaller claim in world.Nodes.Select(static node => node.Caller))
            {
                foreach (ulong id in new ulong[] { 0, claim.ClaimedId, 99 })
                    Assert.False(await world.AcceptsAsync(new(client, id, claim.ClaimedUrl)), $"seed {seed}");
            }
        }
    }

    [Theory]
    [InlineData("m1", "m2", false, false)]
    [InlineData("m1", "", false, true)]
    [InlineData("host1.test", "m2", false, true)]
    [InlineData("host1.test", "m2", true, false)]
    public async Task An_unreachable_member_is_recognized_by_its_host_unless_names_would_identify_it(
        string ownName, string memberName, bool isLimitedUser, bool isAccepted)
    {
        var access = new Access([MemberOf(1), MemberOf(2) with { Name = memberName }], new("own", ownName, _ => true));
        var recognizer = RecognizerOf(access, _ => null);
        var certificate =
            new PeerCertificate("key", "other", host => host == "host2.test") { IsLimitedUser = isLimitedUser };

        Assert.False(await recognizer.AskAsync(new(certificate with { Covers = _ => false }, 2, ""), default));
        Assert.Equal(isAccepted, await recognizer.AskAsync(new(certificate, 2, ""), default));
    }

    [Fact]
    public async Task A_removed_member_is_forgotten()
    {
        var world = new World(new Random(1), hasOldVersions: false, isOutdated: false);
        Node node = world.Nodes[^1];
        (node.IsUp, node.Certificate) = (true, node.Certificate with { Key = "unique", Name = "unique" });
        Assert.True(await world.AcceptsAsync(node.Caller));

        world.Removed.Add(node.Member.Id);

        Assert.False(await world.AcceptsAsync(node.Caller with { ClaimedId = 0 }));
    }

    [Theory]
    [InlineData(3, "members", true)]
    [InlineData(3, "databases", false)]
    [InlineData(2, "members", false)]
    [InlineData(1, "members", false)]
    public async Task A_successor_needs_a_members_kind_of_certificate_and_peers_that_had_a_quorum(
        int voters, string kind, bool isAccepted)
    {
        var access = new Access([.. Enumerable.Range(1, voters).Select(id => MemberOf((ulong)id))], s_own);
        Member claimed = MemberOf(9);
        MemberRecognizer recognizer =
            RecognizerOf(access, url => url == claimed.PeerUrls[0] ? new SurveyResponse("key", [claimed]) : null);
        var caller = new PeerCaller(s_stranger with { Kind = kind }, 9, claimed.PeerUrls[0]);

        Assert.Equal(isAccepted, await recognizer.AskAsync(caller, default));
        Assert.Equal(isAccepted, recognizer.Knows(caller));
        _time.Advance(MemberRecognizer.GuessLifetime);
        Assert.False(recognizer.Knows(caller));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_URL_from_the_settings_counts_only_if_no_member_responds(bool isMemberUp)
    {
        const string Configured = "https://other.test:2380";
        var access = new Access([MemberOf(1), MemberOf(2)], s_own) { ConfiguredUrls = [Configured] };
        MemberRecognizer recognizer = RecognizerOf(
            access, url => url == Configured ? new("key", []) : isMemberUp ? new("key2", access.Members) : null);

        Assert.Equal(!isMemberUp, await recognizer.AskAsync(new(s_stranger, 0, ""), default));
    }

    [Fact]
    public async Task The_stream_of_an_old_version_identifies_its_other_requests_until_it_is_upgraded()
    {
        string? key = null;
        var access = new Access([MemberOf(1), MemberOf(2)], s_own);
        MemberRecognizer recognizer = RecognizerOf(access, _ => new(key, access.Members));
        var renewal = new PeerCaller(s_stranger with { Covers = _ => false }, 0, "");
        Assert.False(await recognizer.AskAsync(renewal, default));

        recognizer.Note(renewal with { ClaimedId = 2 });
        Assert.False(recognizer.Knows(renewal));
        Assert.True(await recognizer.AskAsync(renewal, default));

        key = "key2";
        _time.Advance(MemberRecognizer.GuessLifetime);
        Assert.False(recognizer.Knows(renewal) || await recognizer.AskAsync(renewal with { ClaimedId = 2 }, default));
    }

    private MemberRecognizer RecognizerOf(Access access, Func<string, SurveyResponse?> respond) =>
        new(access, 1, _ => false, url => Task.FromResult(respond(url)), _time);

    private static Member MemberOf(ulong id) =>
        new() { Id = id, Name = $"m{id}", PeerUrls = [$"https://host{id}.test:2380"] };

    private sealed record Access(IReadOnlyList<Member> Members, PeerCertificate? Own) : IPeerAccess
    {
        public IReadOnlyList<string> ConfiguredUrls { get; init; } = [];

        public bool IsRestricted => true;

        public PeerCertificate Describe(X509Certificate2 certificate) => throw new NotSupportedException();
    }

    private sealed class Node(Member member, PeerCertificate certificate, bool tellsKey)
    {
        public Member Member => member;

        public PeerCertificate Certificate { get; set; } = certificate;

        public bool IsUp { get; set; }

        public string? Key => tellsKey ? Certificate.Key : null;

        public PeerCaller Caller => new(Certificate, member.Id, member.PeerUrls[0]);
    }

    private sealed class World
    {
        private readonly MemberRecognizer _recognizer;

        public World(Random random, bool hasOldVersions, bool isOutdated)
        {
            Nodes = [.. Enumerable.Range(1, random.Next(2, 6)).Select(id => Create(random, (ulong)id, hasOldVersions))];
            Member[] known =
                [.. Nodes.Where((_, i) => i == 0 || !isOutdated || random.Next(3) > 0).Select(n => n.Member)];
            // A member that knows none of the running members has missed the replacement of its peers.
            if (!Nodes.Skip(1).Any(node => node.IsUp && known.Contains(node.Member)) && known.Length < Nodes.Length)
            {
                known = [known[0], MemberOf(50), MemberOf(51)];
                foreach (Node node in Nodes.Skip(1))
                    node.Certificate = node.Certificate with { Covers = _ => true, IsLimitedUser = false };
            }
            _recognizer = new MemberRecognizer(
                new Access(known, Nodes[0].Certificate), 1, Removed.Contains, AskAsync, TimeProvider.System);
        }

        public Node[] Nodes { get; }

        public HashSet<ulong> Removed { get; } = [];

        public async Task<bool> AcceptsAsync(PeerCaller caller) =>
            _recognizer.Knows(caller) || await _recognizer.AskAsync(caller, default);

        private static Node Create(Random random, ulong id, bool hasOldVersions)
        {
            bool OwnHost(string host) => host == $"host{id}.test";
            PeerCertificate[] kinds =
            [
                new($"key{id}", $"m{id}", OwnHost), new("shared", "", _ => true), new($"key{id}", "etcd", OwnHost),
                new($"key{id}", $"unrelated{id}", OwnHost), new($"key{id}", $"caller{id}", _ => false),
                new($"key{id}", $"user{id}", OwnHost) { IsLimitedUser = true },
            ];
            return new Node(MemberOf(id), kinds[random.Next(kinds.Length)], !hasOldVersions || random.Next(2) == 0)
            {
                IsUp = random.Next(4) > 0,
            };
        }

        private Task<SurveyResponse?> AskAsync(string url) => Task.FromResult(
            Array.Find(Nodes, node => node.IsUp && node.Member.PeerUrls[0] == url) is { } node
                ? new SurveyResponse(node.Key, [.. Nodes.Select(static one => one.Member)])
                : null);
    }
}
