using System.Net;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Consensus.Entries;
using EtcdNet.Core.Services;
using EtcdNet.Peer.Tests.Support;
using EtcdNet.Peer.Transport;
using EtcdNet.Protocol.Authpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Testing.Processes;
using Serilog.Events;

namespace EtcdNet.Peer.Tests.Cluster;

/// <summary>With authentication, a promotion on the peer port needs a root user.</summary>
public sealed class PromotionTests
{
    private const string Administrator = "CN with spaces, ümlaut and 100%";

    [Fact]
    public async Task The_leader_authorizes_and_audits_forwarded_promotions()
    {
        var ports = FreePorts.Take(2);
        await using var first = new ClusterMember(ports[0], ports);
        await using var second = new ClusterMember(ports[1], ports);
        await Task.WhenAll(first.StartAsync(), second.StartAsync());
        var (leader, follower) = first.Leader == first.Id ? (first, second) : (second, first);
        await EnableAuthAsync(follower.Services.Auth);
        string root = await LoginAsync(follower, "root"), bob = await LoginAsync(follower, "bob");

        // A voter is never promoted, so "not a learner" shows that the request was authorized.
        Assert.Equal(HttpStatusCode.PreconditionFailed, await PostAsync(("Authorization", root)));
        Assert.Equal(HttpStatusCode.PreconditionFailed, await PostAsync(("Authorization", $"Bearer {root}")));
        Assert.Equal(HttpStatusCode.Forbidden, await PostAsync());
        Assert.Equal(HttpStatusCode.Forbidden, await PostAsync(("Authorization", bob)));
        Assert.Equal(HttpStatusCode.Forbidden, await PostAsync(("Authorization", "unknown.1")));
        Assert.Equal(HttpStatusCode.Forbidden, await PostAsync(
            (PeerHeaders.From, PeerHeaders.Hex(follower.Id)), (PeerHeaders.User, "root"),
            (PeerHeaders.Nonce, new string('a', PendingRequests.NonceLength))));
        Assert.Contains(leader.Log.Texts, static text => text.Contains("a promotion", StringComparison.Ordinal));

        await ForwardAsync(new ForwardedUser(root, null), EtcdError.MemberNotLearner);
        await ForwardAsync(new ForwardedUser("expired.1", "root"), EtcdError.MemberNotLearner);
        await ForwardAsync(new ForwardedUser("expired.1", null), EtcdError.InvalidAuthToken);
        await ForwardAsync(new ForwardedUser(null, "bob"), EtcdError.PermissionDenied);
        await ForwardAsync(default, EtcdError.UserEmpty);

        await PromoteNewLearnerAsync(leader, follower, new CallContext { CertificateUser = Administrator });
        foreach (ClusterMember member in new[] { leader, follower })
        {
            LogEvent audit = Assert.Single(member.Log.Events, static line => Field(line, "change") == "MemberPromote");
            Assert.Equal(Administrator, Field(audit, "user"));
        }

        async Task<HttpStatusCode> PostAsync(params (string Name, string Value)[] headers)
        {
            using var http = new HttpClient();
            foreach ((string name, string value) in headers)
                http.DefaultRequestHeaders.TryAddWithoutValidation(name, value);
            using HttpResponseMessage response =
                await http.PostAsync(new Uri($"{leader.PeerUrl}/members/promote/{follower.Id}"), null);
            return response.StatusCode;
        }

        async Task ForwardAsync(ForwardedUser user, EtcdError expected)
        {
            EtcdException error = await Assert.ThrowsAsync<EtcdException>(
                async () => await follower.Client.PromoteAsync(leader.Id, follower.Id, user, CancellationToken.None));
            Assert.Equal(expected.Message, error.Message);
        }
    }

    [Fact]
    public async Task The_token_is_forwarded_in_the_header_that_etcd_reads()
    {
        await using var follower = await TestPeer.StartAsync(1);
        using var etcd = new FakeMember();
        follower.Knows((FakeMember.Id, etcd.Url));
        Task promoting = new PeerClient(follower.Transport)
            .PromoteAsync(FakeMember.Id, 5, new ForwardedUser("token.7", "root"), CancellationToken.None).AsTask();
        using RawHttp request = await etcd.AcceptAsync("POST /members/promote/5");
        Assert.Equal("token.7", request.Headers["Authorization"]);
        await request.WriteAsync("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n[]");
        await promoting;
    }

    private static async Task PromoteNewLearnerAsync(ClusterMember leader, ClusterMember follower, CallContext call)
    {
        using var learner = new FakeMember();
        var add = new MemberAddRequest { IsLearner = true, PeerURLs = { learner.Url.ToString().TrimEnd('/') } };
        ulong id = (await leader.Services.Cluster.MemberAddAsync(add, call)).Member.ID;
        await Deadline.UntilAsync(
            async () =>
            {
                leader.Acknowledge(id);
                try
                {
                    var request = new MemberPromoteRequest { ID = id };
                    var response = await follower.Services.Cluster.MemberPromoteAsync(request, call);
                    return !response.Members.Single(member => member.ID == id).IsLearner;
                }
                catch (EtcdException error) when (error.Message == EtcdError.LearnerNotReady.Message)
                {
                    return false;
                }
            },
            Deadline.Limit, "the promotion");
    }

    private static async Task EnableAuthAsync(AuthService auth)
    {
        var call = new CallContext();
        await auth.UserAddAsync(new AuthUserAddRequest { Name = "root", Password = "pw" }, call);
        await auth.UserAddAsync(new AuthUserAddRequest { Name = "bob", Password = "pw" }, call);
        await auth.UserAddAsync(
            new AuthUserAddRequest { Name = Administrator, Options = new UserAddOptions { NoPassword = true } }, call);
        foreach (string user in new[] { "root", Administrator })
            await auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = user, Role = "root" }, call);
        await auth.AuthEnableAsync(new AuthEnableRequest(), call);
    }

    private static async Task<string> LoginAsync(ClusterMember member, string user) => (await member.Services.Auth
        .AuthenticateAsync(new AuthenticateRequest { Name = user, Password = "pw" }, new CallContext())).Token;

    private static string? Field(LogEvent line, string name) =>
        (line.Properties.GetValueOrDefault(name) as ScalarValue)?.Value as string;
}
