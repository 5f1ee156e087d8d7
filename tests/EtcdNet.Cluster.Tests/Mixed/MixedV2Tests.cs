using System.Net;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;
using Xunit.Sdk;

namespace EtcdNet.Cluster.Tests.Mixed;

/// <summary>
/// Tests the v2 API in a mixed etcd and EtcdNet cluster. After each step, all members must have the same tree and
/// index, because conditional writes and in-order keys depend on the index.
/// </summary>
public sealed partial class MixedV2Tests : IDisposable
{
    private const int EntriesKept = 30;
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(30);

    private static ServerTarget Etcd => ServerTarget.Oracle with { Name = "the other kind" };

    private static readonly ServerTarget s_withoutV2 = ServerTarget.EtcdNet with { Name = "without --enable-v2" };

    private readonly HttpClient _http = new() { Timeout = s_limit };
    private readonly List<string> _queue = [];

    public void Dispose() => _http.Dispose();

    [Fact]
    public async Task All_members_have_the_same_v2_tree_and_index()
    {
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(new()
        {
            Targets = [Etcd, ServerTarget.EtcdNet, Etcd],
            Configure = static member => member.Flags.AddRange(Flags(member.Target)),
        });
        ClusterMember etcd = cluster.Members[0], ours = cluster.Members[1], other = cluster.Members[2];
        try
        {
            await SendAsync(ours, HttpMethod.Put, "/long-lived/key?value=%3C%C3%A9%3E&ttl=3600");
            await WriteThroughAllAsync(cluster, etcd);
            await WriteThroughAllAsync(cluster, ours);

            // Each etcd member sends only one snapshot, because etcd then keeps its entire log for 30 seconds.
            await CatchUpAsync(cluster, ours, leader: etcd);
            await CatchUpAsync(cluster, etcd, leader: ours);

            // A member without the flag rejects v2 requests, but still stores, expires and transfers v2 keys.
            ClusterMember silent = await JoinAsync(cluster, leader: other);
            using (HttpResponseMessage response = await _http.GetAsync(UrlOf(silent, "/")))
                Assert.Equal(HttpStatusCode.NotFound, response.StatusCode);
            await CatchUpAsync(cluster, other, leader: silent);
            await Members.RemoveAsync(cluster, (await etcd.StatusAsync())!.Header.MemberId);
            await cluster.DropAsync(etcd);
            await WriteThroughAllAsync(cluster, silent);
        }
        catch (Exception error) when (error is not SkipException)
        {
            throw new InvalidOperationException($"{error.Message}\nlogs: {cluster.Logs}", error);
        }
    }

    private static string[] Flags(ServerTarget target) =>
    [
        target == s_withoutV2 ? "--enable-v2=false" : "--enable-v2", "--strict-reconfig-check=false",
        "--snapshot-count", $"{EntriesKept}", "--experimental-snapshot-catchup-entries", $"{EntriesKept}",
    ];

    private static ClusterMember[] Serving(ProcessCluster cluster) =>
        [.. cluster.Members.Where(static member => member.Server.Target != s_withoutV2 && member.Server.IsRunning)];

    private static Uri UrlOf(ClusterMember member, string key) => new(member.Server.ClientUrl, $"/v2/keys{key}");

    private static async Task LeadAsync(ProcessCluster cluster, ClusterMember leader)
    {
        await cluster.LeadAsync(leader);
        await cluster.HealthyAsync();
    }

    private static void AssertInstalledSnapshot(ClusterMember member) => Assert.Contains(
        member.Server.Target.IsEtcdNet ? "the state was replaced by the leader's snapshot" : "applied snapshot",
        member.Server.LogSinceStart,
        StringComparison.Ordinal);

    [GeneratedRegex(""","ttl":\d+""")]
    private static partial Regex RemainingTtl();

    /// <summary>Sends each kind of write through every member, then waits for the expiring keys to disappear.</summary>
    private async Task WriteThroughAllAsync(ProcessCluster cluster, ClusterMember leader)
    {
        await LeadAsync(cluster, leader);
        ClusterMember[] members = Serving(cluster);
        JsonNode node = await SendAsync(members[^1], HttpMethod.Put, "/register?value=initial");
        foreach (ClusterMember member in members)
        {
            // The index comes from the response of another member.
            string swap = $"/register?value={member}&prevIndex={node["modifiedIndex"]}";
            node = await SendAsync(member, HttpMethod.Put, swap);
            using (HttpResponseMessage stale = await _http.PutAsync(UrlOf(member, swap), null))
                Assert.Equal(HttpStatusCode.PreconditionFailed, stale.StatusCode);
            await EnqueueAsync(member);
            await SendAsync(member, HttpMethod.Put, "/deleted/a/b?value=1");
            await SendAsync(member, HttpMethod.Delete, "/deleted?recursive=true");
            await SendAsync(member, HttpMethod.Put, $"/expiring/{member}?value=1&ttl=1");
        }

        await Deadline.UntilAsync(
            async () => (await SendAsync(members[0], HttpMethod.Get, "/expiring?quorum=true"))["nodes"] is null,
            s_limit);
        await CompareAsync(cluster);
    }

    /// <summary>Kills a member, writes more entries than the leader retains, and restarts the member.</summary>
    private async Task CatchUpAsync(ProcessCluster cluster, ClusterMember member, ClusterMember leader)
    {
        await LeadAsync(cluster, leader);
        await member.Server.KillAsync();
        for (int i = 0; i < 4 * EntriesKept; i++)
            await EnqueueAsync(Serving(cluster)[0]);
        await member.Server.StartAsync();
        await cluster.HealthyAsync();
        AssertInstalledSnapshot(member);
        await EnqueueAsync(member);
        await CompareAsync(cluster);
    }

    /// <summary>Adds a member that runs without --enable-v2.</summary>
    private async Task<ClusterMember> JoinAsync(ProcessCluster cluster, ClusterMember leader)
    {
        await LeadAsync(cluster, leader);
        var place = ServerPlace.OnLoopback("silent");
        await Members.AddAsync(cluster, place.PeerUrl, isLearner: true);
        await CompareAsync(cluster);
        string existing = string.Join(',', cluster.Members.Select(static one => $"{one}={one.Server.PeerUrl}"));
        ClusterMember added = cluster.Join(place, $"{existing},{place.Name}={place.PeerUrl}", s_withoutV2);
        await added.Server.StartAsync();
        await Members.PromoteAsync(cluster, (await added.StatusAsync())!.Header.MemberId);
        await CompareAsync(cluster);
        return added;
    }

    private async Task EnqueueAsync(ClusterMember member)
    {
        JsonNode node = await SendAsync(member, HttpMethod.Post, $"/queue?value={_queue.Count}");
        _queue.Add($"{node["key"]}={_queue.Count}");
    }

    /// <summary>Waits until all members return the same local state, then checks the in-order keys.</summary>
    private async Task CompareAsync(ProcessCluster cluster)
    {
        string[] states = [];
        try
        {
            await Deadline.UntilAsync(AgreeAsync, s_limit);
        }
        catch (TimeoutException)
        {
            Assert.Fail($"the members differ:\n{string.Join('\n', states)}");
        }

        Assert.Contains("/long-lived/key", states[0], StringComparison.Ordinal);
        JsonNode queue = await SendAsync(Serving(cluster)[0], HttpMethod.Get, "/queue?sorted=true&quorum=true");
        Assert.Equal(_queue, queue["nodes"]!.AsArray().Select(static node => $"{node!["key"]}={node["value"]}"));

        async Task<bool> AgreeAsync()
        {
            states = await Task.WhenAll(Serving(cluster).Select(DescribeAsync));
            return states.Distinct().Count() == 1;
        }
    }

    private async Task<string> DescribeAsync(ClusterMember member)
    {
        using HttpResponseMessage response = await _http.GetAsync(UrlOf(member, "/?recursive=true&sorted=true"));
        string tree = RemainingTtl().Replace(await response.Content.ReadAsStringAsync(), "");
        Assert.True(response.IsSuccessStatusCode, $"{member}: {tree}");
        return $"index {response.Headers.GetValues("X-Etcd-Index").Single()}: {JsonNode.Parse(tree)!.ToJsonString()}";
    }

    /// <summary>Sends a request that must succeed and returns the node of the response.</summary>
    private async Task<JsonNode> SendAsync(ClusterMember member, HttpMethod method, string key)
    {
        using var request = new HttpRequestMessage(method, UrlOf(member, key));
        using HttpResponseMessage response = await _http.SendAsync(request);
        string body = await response.Content.ReadAsStringAsync();
        Assert.True(response.IsSuccessStatusCode, $"{member}: {method} {key}: {response.StatusCode} {body}");
        return JsonNode.Parse(body)!["node"]!;
    }
}
