using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;

namespace EtcdNet.Conformance.Differential.Sessions;

/// <summary>Lists members, sends invalid membership changes, and adds and immediately removes a learner.</summary>
internal sealed class ClusterSession(World world, int client) : Session(world, client)
{
    private const long LeaseOfNobody = 987_654_321;

    // Use only URLs that etcd always rejects. If it accepted a voter (say, with port 99999), the single member would
    // lose quorum.
    private static readonly string[] _badUrls =
        ["", "x", "m8:2380", "http://m8", "ftp://m8:1", "http://m8:1/path", "http://m8:x", "//m8:1", "http://m 8:1"];

    /// <inheritdoc/>
    public override Task StepAsync() => Random.Next(14) switch
    {
        < 4 => CallAsync("MemberList", new MemberListRequest { Linearizable = Random.Next(2) == 0 }),
        < 7 => AddAsync(),
        < 9 => ChangeAsync("MemberRemove", new MemberRemoveRequest { ID = Id() }),
        // etcd accepts any string as a member's URL and then loses that member, so update only nonexistent members.
        < 10 => ChangeAsync("MemberUpdate", new MemberUpdateRequest { ID = OneOf<ulong>(0, 1, ulong.MaxValue), PeerURLs = { Refused() } }),
        < 11 => ChangeAsync("MemberUpdate", new MemberUpdateRequest { ID = Id(), PeerURLs = { Side.PeerUrl } }),
        < 13 => ChangeAsync("MemberPromote", new MemberPromoteRequest { ID = Id() }),
        _ => LearnerAsync(),
    };

    private ulong Id() => OneOf<ulong>(0, 1, ulong.MaxValue, Side.OwnMember);

    private string[] Refused() => Random.Next(6) switch
    {
        0 => [],
        1 => ["http://m8:2380", OneOf(_badUrls)],
        _ => [OneOf(_badUrls)],
    };

    private Task<Outcome> AddAsync()
    {
        var request = new MemberAddRequest { IsLearner = Random.Next(2) == 0 };
        request.PeerURLs.Add(Random.Next(4) == 0 ? [Side.PeerUrl] : Refused());
        return ChangeAsync("MemberAdd", request);
    }

    /// <summary>
    /// Sends a membership change. etcd silently drops a change until Raft knows that the previous one was applied,
    /// which it learns when another entry is applied.
    /// </summary>
    private async Task<Outcome> ChangeAsync(string rpc, IMessage change)
    {
        Outcome outcome = await CallAsync(rpc, change);
        await CallAsync("LeaseRevoke", new LeaseRevokeRequest { ID = LeaseOfNobody });
        return outcome;
    }

    private async Task LearnerAsync()
    {
        // Use a new URL each time. IDs derive from the URL and the current second, and a removed ID cannot be reused.
        string url = $"http://m{World.Requests}.example:2380";
        Outcome added = await ChangeAsync("MemberAdd", new MemberAddRequest { IsLearner = true, PeerURLs = { url } });
        if (added.Answer is not MemberAddResponse { Member.ID: var id })
            return;
        await CallAsync("MemberList", new MemberListRequest());
        await ChangeAsync("MemberAdd", new MemberAddRequest { IsLearner = true, PeerURLs = { Random.Next(2) == 0 ? url : "http://other.example:2380" } });
        await ChangeAsync("MemberPromote", new MemberPromoteRequest { ID = id });
        await CallAsync("MoveLeader", new MoveLeaderRequest { TargetID = id });
        await ChangeAsync("MemberUpdate", new MemberUpdateRequest { ID = id, PeerURLs = { Random.Next(2) == 0 ? Side.PeerUrl : "http://third.example:2380" } });
        await ChangeAsync("MemberRemove", new MemberRemoveRequest { ID = id });
        await ChangeAsync("MemberRemove", new MemberRemoveRequest { ID = id });
    }
}
