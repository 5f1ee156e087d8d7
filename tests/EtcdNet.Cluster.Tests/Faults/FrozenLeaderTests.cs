using System.Diagnostics;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using Google.Protobuf;
using Xunit.Sdk;

namespace EtcdNet.Cluster.Tests.Faults;

/// <summary>
/// Freezes the leader with SIGSTOP, so its connections stay open and accept data. Requests forwarded to it must be
/// retried on the next leader, and it must do no harm when it resumes.
/// </summary>
[DependsOnTime]
public sealed class FrozenLeaderTests
{
    private const long Lease = 77;
    private const long TimeToLive = 6;
    private static readonly ByteString s_key = ByteString.CopyFromUtf8("kept");

    [Fact]
    public async Task Leases_that_are_renewed_at_other_members_live_on_and_questions_find_the_next_leader()
    {
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(new());
        ClusterMember leader = await cluster.LeaderAsync();
        ClusterMember[] others = [.. cluster.Members.Where(member => member != leader)];
        using var client = new EtcdClient(others[0].Server.ClientUrl);
        using var other = new EtcdClient(others[1].Server.ClientUrl);
        try
        {
            _ = (await client.LeaseGrantAsync(new LeaseGrantRequest { ID = Lease, TTL = TimeToLive })).Answer;
            _ = (await client.PutAsync(new PutRequest { Key = s_key, Lease = Lease })).Answer;
            using var renewals = client.KeepAlive();
            await RenewAsync(renewals);

            await leader.Server.FreezeAsync();
            long frozen = Stopwatch.GetTimestamp();
            var left = other.LeaseTimeToLiveAsync(new LeaseTimeToLiveRequest { ID = Lease });
            var promoted = other.Grpc.CallAsync<MemberPromoteResponse>("/etcdserverpb.Cluster/MemberPromote", new MemberPromoteRequest { ID = 1 });
            // Wait until the lease has expired according to the old leader's clock.
            using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(500));
            while (Stopwatch.GetElapsedTime(frozen).TotalSeconds < TimeToLive + 1)
            {
                await RenewAsync(renewals);
                await timer.WaitForNextTickAsync();
            }

            Assert.InRange((await left).Answer.TTL, 1, TimeToLive);
            Assert.Equal((GrpcStatus.NotFound, "etcdserver: member not found"), ((await promoted).Status, (await promoted).Message));

            leader.Server.Thaw();
            Task healthy = cluster.HealthyAsync();
            do
            {
                await RenewAsync(renewals);
                await timer.WaitForNextTickAsync();
            }
            while (!healthy.IsCompleted);
            await healthy;
            Assert.Single((await client.RangeAsync(new RangeRequest { Key = s_key })).Answer.Kvs);
        }
        catch (Exception error) when (error is not SkipException)
        {
            throw new InvalidOperationException($"{error.Message}\nlogs: {cluster.Logs}", error);
        }
    }

    private static async Task RenewAsync(GrpcStream<LeaseKeepAliveRequest, LeaseKeepAliveResponse> renewals)
    {
        renewals.Send(new LeaseKeepAliveRequest { ID = Lease });
        Assert.Equal(TimeToLive, (await renewals.NextAsync()).TTL);
    }
}
