using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;

namespace EtcdNet.Cluster.Tests;

/// <summary>
/// Membership changes that retry until they succeed, and that detect when an earlier attempt succeeded without a
/// response.
/// </summary>
internal static class Members
{
    private const string Service = "/etcdserverpb.Cluster/";

    /// <summary>Removes a member.</summary>
    public static Task RemoveAsync(ProcessCluster cluster, ulong id) => cluster.AskAnyAsync(async client =>
    {
        var reply = await client.Grpc.CallAsync<MemberRemoveResponse>(Service + "MemberRemove", new MemberRemoveRequest { ID = id });
        return reply.Status == GrpcStatus.NotFound ? Done(new MemberRemoveResponse()) : reply;
    });

    /// <summary>Adds a member and returns the new member list.</summary>
    public static async Task<IReadOnlyList<Member>> AddAsync(ProcessCluster cluster, string peerUrl, bool isLearner)
    {
        var request = new MemberAddRequest { IsLearner = isLearner };
        request.PeerURLs.Add(peerUrl);
        await cluster.AskAnyAsync(async client =>
        {
            var reply = await client.Grpc.CallAsync<MemberAddResponse>(Service + "MemberAdd", request);
            return reply.Message.Contains("Peer URLs already exists", StringComparison.Ordinal) ? Done(new MemberAddResponse()) : reply;
        });
        return await ListAsync(cluster);
    }

    /// <summary>Promotes a learner once it has caught up.</summary>
    public static Task PromoteAsync(ProcessCluster cluster, ulong id) => cluster.AskAnyAsync(async client =>
    {
        var reply = await client.Grpc.CallAsync<MemberPromoteResponse>(Service + "MemberPromote", new MemberPromoteRequest { ID = id });
        return reply.Message.Contains("can only promote a learner", StringComparison.Ordinal) ? Done(new MemberPromoteResponse()) : reply;
    });

    /// <summary>Lists the members with a linearizable read.</summary>
    public static async Task<IReadOnlyList<Member>> ListAsync(ProcessCluster cluster) =>
        (await cluster.AskAnyAsync(client => client.Grpc.CallAsync<MemberListResponse>(Service + "MemberList", new MemberListRequest { Linearizable = true }))).Members;

    private static GrpcReply<T> Done<T>(T answer)
        where T : class => new(GrpcStatus.OK, "", answer);
}
