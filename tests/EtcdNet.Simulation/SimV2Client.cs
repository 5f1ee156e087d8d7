using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;

namespace EtcdNet.Simulation;

/// <summary>
/// A client that proposes v2 requests: in-order keys, keys that expire, conditional writes, deletions and SYNC.
/// </summary>
internal sealed class SimV2Client(World world)
{
    private const string Queue = "/1/queue";
    private const long StartNanoseconds = 1_700_000_000_000_000_000;
    private readonly List<Proposal> _proposals = [];

    /// <summary>Proposes a random request at a random member, without waiting for earlier requests.</summary>
    public void Act()
    {
        if (world.AnyMemberForClients() is not { } member)
            return;
        Request request = NextRequest();
        world.Say(member, $"receives v2 {request.Method} {request.Path}");
        try
        {
            var entry = new InternalRaftRequest { V2 = request };
            _proposals.Add(new Proposal(member.Core!.Proposer.ProposeAsync(entry, default)));
            member.PlanLoop(0);
        }
        catch (EtcdException)
        {
            // The member cannot accept proposals now.
        }
    }

    /// <summary>
    /// Checks that a state machine has the same v2 tree and index as the leader, and all acknowledged in-order keys.
    /// </summary>
    public void Check(string name, StateMachine.StateMachine machine, SimMember leader)
    {
        var (store, expected) = (machine.V2.Store, leader.Machine.V2.Store);
        if (store.Index != expected.Index || !store.Get("/1", true).Equals(expected.Get("/1", true)))
            throw new SimulationFailure($"v2: {name} (index {store.Index}) differs from {leader} ({expected.Index})");
        foreach (Proposal proposal in _proposals)
        {
            if (proposal.Result?.Event?.Node is { } node
                && node.Key.StartsWith(Queue, StringComparison.Ordinal)
                && !node.Equals(store.Get(node.Key, false).Event?.Node))
                throw new SimulationFailure($"v2: {name} has lost the acknowledged key {node.Key}");
        }
    }

    private Request NextRequest()
    {
        long now = StartNanoseconds + (world.Schedule.Now * 1000);
        var request = new Request { Method = "PUT", Path = $"/1/k{world.Random.Next(3)}", Val = $"{world.NewValue()}" };
        switch (world.Random.Next(8))
        {
            case < 3:
                (request.Method, request.Path) = ("POST", Queue);
                break;
            case < 5:
                request.Expiration = now + world.Random.Next(200_000_000);
                break;
            case < 6:
                request.PrevExist = world.Random.Next(2) == 0;
                break;
            case < 7:
                request.Method = "DELETE";
                break;
            default:
                return new Request { Method = "SYNC", Time = now };
        }

        return request;
    }

    /// <summary>Polls a response, because a continuation could run outside the simulation's thread.</summary>
    private sealed class Proposal(ValueTask<IMessage> response)
    {
        private V2Result? _result;

        /// <summary>The result, or null if the proposal was not acknowledged.</summary>
        public V2Result? Result => _result ??= response.IsCompletedSuccessfully ? (V2Result)response.Result : null;
    }
}
