using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Conformance.Inspection;

/// <summary>The Inspection service over gRPC, in clusters with failed members and learners.</summary>
public sealed class InspectionClusterTests
{
    private const string Service = "/etcdnetpb.Inspection/";

    private static readonly TimeSpan s_limit = TimeSpan.FromMinutes(1);

    [Fact]
    public async Task The_overview_shows_failed_members_and_needs_no_leader()
    {
        await using ProcessCluster group = await ProcessCluster.StartAsync(new() { Target = ServerTarget.EtcdNet });
        await UntilRolesAsync(group[0], "follower follower leader");
        await Deadline.UntilAsync(
            async () => Severity(await OverviewAsync(group[0], compareHashes: true), "hash") == "ok", s_limit);

        // A stopped process accepts connections but never responds.
        await group[2].FreezeAsync();
        await UntilRolesAsync(group[0], "follower leader unreachable");
        await group[2].KillAsync();
        // The finding is only a warning until both members have noticed that their connections to it are closed.
        OverviewResponse degraded = await UntilRolesAsync(
            group[0], "follower leader unreachable", static seen => Severity(seen, "fault-tolerance") == "error");
        Assert.NotEmpty(degraded.Members.Single(member => member.Name == group[2].Name).Error);

        await group[1].KillAsync();
        await Deadline.UntilAsync(async () => !(await SessionAsync(group[0])).HasLeader, s_limit);
        Assert.Equal("error", Severity(await OverviewAsync(group[0]), "quorum"));
        await AssertLocalViewsWorkAsync(group[0]);
    }

    [Fact]
    public async Task A_learner_describes_the_cluster_but_serves_no_keys()
    {
        await using var voter = await ServerProcess.StartAsync(ServerTarget.EtcdNet);
        ServerPlace place = ServerPlace.OnLoopback("learner");
        await CallAsync<MemberAddResponse>(
            voter, "/etcdserverpb.Cluster/MemberAdd",
            new MemberAddRequest { PeerURLs = { place.PeerUrl }, IsLearner = true });
        await using var learner = ServerProcess.Create(
            ServerTarget.EtcdNet,
            place with { InitialCluster = $"{voter.Name}={voter.PeerUrl},{place.InitialCluster}" },
            null, "--initial-cluster-state=existing");
        await learner.StartAsync();

        await Deadline.UntilAsync(async () => (await SessionAsync(learner)).IsLearner, s_limit);
        await UntilRolesAsync(learner, "leader learner");
        await AssertLocalViewsWorkAsync(learner);
        GrpcCallException error = await Assert.ThrowsAsync<GrpcCallException>(
            () => CallAsync<BrowseResponse>(learner, Service + "Browse", new BrowseRequest()));
        Assert.Contains("not supported for learner", error.StatusText, StringComparison.Ordinal);
    }

    internal static Task<SessionResponse> SessionAsync(ServerProcess server) =>
        CallAsync<SessionResponse>(server, Service + "Session", new SessionRequest());

    private static async Task AssertLocalViewsWorkAsync(ServerProcess server)
    {
        using var client = new GrpcTestClient(server.ClientUrl);
        foreach (string method in (string[])["Activity", "Clients", "Backups", "Settings"])
        {
            // These requests have no fields, so they all have the same encoding.
            var reply = await client.CallBytesAsync(Service + method, GrpcFrames.Encode(new ActivityRequest()), null);
            Assert.Equal((method, GrpcStatus.OK), (method, reply.Status));
        }
    }

    private static async Task<OverviewResponse> UntilRolesAsync(
        ServerProcess server, string roles, Func<OverviewResponse, bool>? condition = null)
    {
        var overview = new OverviewResponse();
        await Deadline.UntilAsync(async () =>
        {
            overview = await OverviewAsync(server);
            return string.Join(' ', overview.Members.Select(static member => member.Role).Order(StringComparer.Ordinal))
                == roles && (condition is null || condition(overview));
        }, s_limit, condition is null ? roles : $"{roles} and the expected findings");
        return overview;
    }

    private static string Severity(OverviewResponse overview, string check) =>
        overview.Findings.First(finding => finding.Check == check).Severity;

    private static Task<OverviewResponse> OverviewAsync(ServerProcess server, bool compareHashes = false) =>
        CallAsync<OverviewResponse>(
            server, Service + "Overview", new OverviewRequest { CompareHashes = compareHashes });

    private static async Task<T> CallAsync<T>(ServerProcess server, string path, IMessage request)
        where T : class, IMessage<T>, new()
    {
        using var client = new GrpcTestClient(server.ClientUrl);
        return (await client.CallAsync<T>(path, request)).Answer;
    }
}
