using System.Net;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.V2;

/// <summary>Tests v2 authentication on a member that has missed its enabling.</summary>
public sealed class V2PartitionTests
{
    [Fact]
    public async Task A_partitioned_follower_does_not_write_for_an_anonymous_client()
    {
        ServerTarget.RequireEtcdNet();
        // The request timeout is 5 seconds and two election timeouts, and must outlast the reconnection.
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(
            new() { HasNamespaces = true, Flags = ["--enable-v2", "--bcrypt-cost=4", "--election-timeout=3000"] });
        ClusterMember leader = await cluster.LeaderAsync();
        ClusterMember cut = cluster.Members[(leader.Number + 1) % cluster.Count];
        using var http = new HttpClient();
        Assert.Equal(HttpStatusCode.Created, await PutAsync(cut, "keys/a?value=1"));
        const string Guest = """{"role":"guest","permissions":{"kv":{"read":["/*"],"write":[]}}}""";
        Assert.Equal(HttpStatusCode.Created, await PutAsync(cut, "auth/roles/guest", Guest));
        await cluster.Network.CutAsync([.. cluster.Members.Where(other => other != cut)
            .SelectMany(other => new[] { (other.Number, cut.Number), (cut.Number, other.Number) })]);
        Assert.Equal(HttpStatusCode.Created, await PutAsync(leader, "auth/users/root", User("root")));
        Assert.Equal(HttpStatusCode.OK, await PutAsync(leader, "auth/enable"));
        await Deadline.UntilAsync(async () => await cut.StatusAsync() is { Leader: 0 }, ProcessCluster.Limit);

        Task<HttpStatusCode[]> writes =
            Task.WhenAll(PutAsync(cut, "auth/users/x", User("x")), PutAsync(cut, "keys/a?value=2"));
        await cluster.Network.HealAsync();

        // A write times out if the member needs longer to reconnect.
        Assert.All(await writes, static status => Assert.True(
            status is HttpStatusCode.Unauthorized or HttpStatusCode.InternalServerError, $"{status}"));

        static string User(string name) => $$"""{"user":"{{name}}","password":"p","roles":["root"]}""";

        async Task<HttpStatusCode> PutAsync(ClusterMember member, string path, string json = "")
        {
            using var body = new StringContent(json);
            using HttpResponseMessage reply = await http.PutAsync(new Uri(member.Server.ClientUrl, $"v2/{path}"), body);
            return reply.StatusCode;
        }
    }
}
