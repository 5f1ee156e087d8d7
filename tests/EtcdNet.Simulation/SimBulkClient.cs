using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;

namespace EtcdNet.Simulation;

/// <summary>
/// A client that sends bursts of requests without waiting for the responses. They fill batches, and they change the
/// leases and roles, which the other clients leave alone.
/// </summary>
internal sealed class SimBulkClient(World world)
{
    private const int LongBurst = 70;

    /// <summary>Sends a burst to a random member.</summary>
    public void Act()
    {
        if (world.AnyMemberForClients() is not { } member)
            return;
        int count = world.Random.Next(20) == 0 ? LongBurst : world.Random.Next(2, 7);
        world.Say(member, $"receives a burst of {count} requests");
        try
        {
            for (int i = 0; i < count; i++)
                _ = member.Core!.Proposer.ProposeAsync(NextRequest(member), default);
        }
        catch (EtcdException)
        {
            // The member cannot accept proposals now.
        }

        member.PlanLoop(0);
    }

    private InternalRaftRequest NextRequest(SimMember member)
    {
        var key = ByteString.CopyFromUtf8($"bulk{world.Random.Next(4)}");
        var value = ByteString.CopyFromUtf8($"{world.NewValue()}");
        long lease = world.Random.Next(3);
        string role = $"r{world.Random.Next(2)}";
        return world.Random.Next(12) switch
        {
            < 2 => new() { LeaseGrant = new LeaseGrantRequest { ID = lease, TTL = 10 } },
            2 => new() { LeaseRevoke = new LeaseRevokeRequest { ID = lease } },
            3 => new() { AuthRoleAdd = new AuthRoleAddRequest { Name = role } },
            4 => new() { AuthRoleDelete = new AuthRoleDeleteRequest { Role = role } },
            5 => new() { DeleteRange = new DeleteRangeRequest { Key = key } },
            6 => new() { Compaction = new CompactionRequest { Revision = member.Machine.Store.CurrentRevision } },
            _ => new() { Put = new PutRequest { Key = key, Value = value, Lease = lease } },
        };
    }
}
