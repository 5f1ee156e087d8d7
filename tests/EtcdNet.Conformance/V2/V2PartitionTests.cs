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
        // The request timeout is 5 seconds and two election timeouts, and should outlast the reconnection.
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
        Assert.Equal(HttpStatusCode.OK, await PutAsync(leader, "auth/users/root", User("root")));
        Assert.Equal(HttpStatusCode.OK, await PutAsync(leader, "auth/enable"));
        await Deadline.UntilAsync(async () => await cut.StatusAsync() is { Leader: 0 }, ProcessCluster.Limit);

        Task<HttpStatusCode[]> writes =
            Task.WhenAll(WriteAsync("auth/users/x", User("x")), WriteAsync("keys/a?value=2", ""));
        await cluster.Network.HealAsync();

        Assert.Equal([HttpStatusCode.Unauthorized, HttpStatusCode.Unauthorized], await writes);

        static string User(string name) => $$"""{"user":"{{name}}","password":"p","roles":["root"]}""";

        // A write times out if the member needs longer to reconnect.
        async Task<HttpStatusCode> WriteAsync(string path, string json)
        {
            HttpStatusCode status = default;
            await Deadline.UntilAsync(
                async () => (status = await PutAsync(cut, path, json)) != HttpStatusCode.InternalServerError,
                ProcessCluster.Limit);
            return status;
        }

        async Task<HttpStatusCode> PutAsync(ClusterMember member, string path, string json = "")
        {
            using var body = new StringContent(json);
            using HttpResponseMessage reply = await http.PutAsync(new Uri(member.Server.ClientUrl, $"v2/{path}"), body);
            return reply.StatusCode;
        }
    }
}
