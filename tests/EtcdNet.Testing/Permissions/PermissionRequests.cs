using EtcdNet.Protocol.Authpb;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;

namespace EtcdNet.Testing.Permissions;

/// <summary>
/// Generates random requests for all RPCs over a small set of keys. Administrative requests from root users have no
/// effect; other users also send requests that would have one. <c>peerUrl</c> is the only peer URL that requests
/// contain.
/// </summary>
internal sealed class PermissionRequests(Random random, string peerUrl)
{
    private const int DepthMax = 3;

    /// <summary>The keys used as range boundaries.</summary>
    public static IReadOnlyList<ByteString> Keys { get; } = [.. new[] { "\0", "a", "a\0", "aa", "ab", "b", "ba", "c", "cc", "d", "~" }.Select(ByteString.CopyFromUtf8)];

    /// <summary>The IDs of the leases that keys are attached to.</summary>
    public static IReadOnlyList<long> Leases { get; } = [11, 12, 13];

    private static readonly ByteString _zero = ByteString.CopyFrom(0);

    /// <summary>Returns a random key.</summary>
    public ByteString Key() => Keys[random.Next(Keys.Count)];

    /// <summary>
    /// Returns a random end for a range that includes the key: empty, a later key or the end of the key space.
    /// </summary>
    public ByteString EndOf(ByteString key)
    {
        ByteString[] later = [.. Keys.Where(one => one.Span.SequenceCompareTo(key.Span) > 0)];
        return random.Next(5) switch
        {
            0 or 1 => ByteString.Empty,
            2 => _zero,
            _ => later.Length == 0 ? _zero : later[random.Next(later.Length)],
        };
    }

    /// <summary>Returns the next request for a user. <c>isRoot</c> says whether the user has the root role.</summary>
    public IMessage Next(string? user, bool isRoot) => random.Next(100) switch
    {
        < 25 => Range(),
        < 35 => Watch(),
        < 50 => Put(),
        < 58 => Delete(),
        < 75 => Txn(1),
        < 78 => new LeaseRevokeRequest { ID = isRoot ? 99 : Lease() },
        < 81 => new LeaseKeepAliveRequest { ID = Lease() },
        < 84 => new LeaseTimeToLiveRequest { ID = Lease(), Keys = random.Next(3) > 0 },
        < 85 => new LeaseLeasesRequest(),
        < 86 => new LeaseGrantRequest { ID = Lease(), TTL = 3600 },
        < 89 => Cluster(isRoot),
        < 92 => Maintenance(isRoot),
        _ => Users(user, isRoot),
    };

    private long Lease() => Leases[random.Next(Leases.Count)];

    private RangeRequest Range()
    {
        ByteString key = Key();
        return new RangeRequest { Key = key, RangeEnd = EndOf(key), Serializable = random.Next(2) == 0, CountOnly = random.Next(3) == 0, KeysOnly = random.Next(3) == 0 };
    }

    private WatchCreateRequest Watch()
    {
        ByteString key = Key();
        return new WatchCreateRequest { Key = key, RangeEnd = EndOf(key) };
    }

    private PutRequest Put() => new() { Key = Key(), PrevKv = random.Next(3) == 0, Lease = random.Next(3) == 0 ? Lease() : 0 };

    private DeleteRangeRequest Delete()
    {
        ByteString key = Key();
        return new DeleteRangeRequest { Key = key, RangeEnd = EndOf(key), PrevKv = random.Next(3) == 0 };
    }

    private TxnRequest Txn(int depth)
    {
        var txn = new TxnRequest();
        for (int i = random.Next(2); i > 0; i--)
        {
            ByteString key = Key();
            txn.Compare.Add(new Compare { Key = key, RangeEnd = EndOf(key), Target = Compare.Types.CompareTarget.Version, Version = random.Next(2) });
        }
        foreach (var branch in new[] { txn.Success, txn.Failure })
        {
            for (int i = random.Next(3); i > 0; i--)
                branch.Add(Operation(depth));
        }
        return txn;
    }

    private RequestOp Operation(int depth) => random.Next(depth < DepthMax ? 6 : 5) switch
    {
        0 or 1 or 2 => new RequestOp { RequestRange = Range() },
        3 => new RequestOp { RequestPut = Put() },
        4 => new RequestOp { RequestDeleteRange = Delete() },
        _ => new RequestOp { RequestTxn = Txn(depth + 1) },
    };

    private IMessage Cluster(bool isRoot) => random.Next(isRoot ? 5 : 6) switch
    {
        0 or 1 => new MemberListRequest(),
        2 => new MemberRemoveRequest { ID = 1 },
        3 => new MemberUpdateRequest { ID = 1, PeerURLs = { peerUrl } },
        4 => new MemberPromoteRequest { ID = 1 },
        _ => new MemberAddRequest { PeerURLs = { peerUrl } },
    };

    private IMessage Maintenance(bool isRoot) => random.Next(isRoot ? 6 : 8) switch
    {
        0 or 1 => new StatusRequest(),
        2 => new AlarmRequest(),
        3 => new AlarmRequest { Action = AlarmRequest.Types.AlarmAction.Deactivate, Alarm = AlarmType.Nospace },
        4 => new HashKVRequest(),
        5 => new CompactionRequest { Revision = long.MaxValue },
        6 => new DefragmentRequest(),
        _ => new HashRequest(),
    };

    private IMessage Users(string? user, bool isRoot) => random.Next(isRoot ? 13 : 14) switch
    {
        0 or 1 => new AuthUserGetRequest { Name = random.Next(2) == 0 && user is not null ? user : "u1" },
        2 or 3 => new AuthRoleGetRequest { Role = $"r{random.Next(1, 6)}" },
        4 => new AuthUserListRequest(),
        5 => new AuthRoleListRequest(),
        6 => new AuthStatusRequest(),
        7 => new AuthUserAddRequest { Name = "u1", Options = new UserAddOptions { NoPassword = true } },
        8 => new AuthUserDeleteRequest { Name = "absent" },
        9 => new AuthUserGrantRoleRequest { User = "absent", Role = "root" },
        10 => new AuthRoleAddRequest { Name = "r1" },
        11 => new AuthRoleGrantPermissionRequest { Name = "absent", Perm = new Permission { Key = Key() } },
        12 => new AuthEnableRequest(),
        _ => new AuthDisableRequest(),
    };
}
