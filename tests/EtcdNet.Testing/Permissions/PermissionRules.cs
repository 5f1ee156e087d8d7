using EtcdNet.Protocol.Authpb;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;
using Google.Protobuf.Collections;

namespace EtcdNet.Testing.Permissions;

/// <summary>
/// A reference model of the permission rules in docs/internals/state-machine.md. It treats a range as a set of keys
/// that must each be covered by a permission, and shares no code with the server.
/// </summary>
/// <param name="ends">All range boundaries. Keys between two adjacent boundaries have the same permissions.</param>
public sealed class PermissionRules(IEnumerable<ByteString> ends)
{
    private static readonly ByteString _zero = ByteString.CopyFrom(0);

    // Each boundary key and its immediate successor.
    private readonly ByteString[] _keys = [.. ends.SelectMany(static key => new[] { key, After(key) }).Distinct()];

    /// <summary>The roles of each user.</summary>
    public Dictionary<string, HashSet<string>> Users { get; } = [];

    /// <summary>The permissions of each role.</summary>
    public Dictionary<string, List<Permission>> Roles { get; } = [];

    /// <summary>The keys of each lease.</summary>
    public Dictionary<long, List<ByteString>> Leases { get; } = [];

    /// <summary>Returns whether a user may send a request. A null user is anonymous.</summary>
    public bool Allows(string? user, IMessage request)
    {
        // An empty transaction does not require authentication.
        if (request is TxnRequest asked && AsksForNothing(asked))
            return true;
        if (user is null || !Users.TryGetValue(user, out HashSet<string>? roles))
            return false;
        return roles.Contains("root") || request switch
        {
            RangeRequest range => Reads(user, range.Key, range.RangeEnd),
            WatchCreateRequest watch => Reads(user, watch.Key, watch.RangeEnd),
            PutRequest put => Allows(user, put),
            DeleteRangeRequest delete => Allows(user, delete),
            TxnRequest txn => Allows(user, txn),
            LeaseRevokeRequest revoke => WritesLease(user, revoke.ID),
            LeaseKeepAliveRequest renew => WritesLease(user, renew.ID),
            LeaseTimeToLiveRequest ask => !ask.Keys || KeysOf(ask.ID).All(key => Reads(user, key, ByteString.Empty)),
            LeaseLeasesRequest => Leases.Values.SelectMany(static keys => keys).All(key => Reads(user, key, ByteString.Empty)),
            LeaseGrantRequest or MemberListRequest or StatusRequest => true,
            AlarmRequest alarm => alarm.Action == AlarmRequest.Types.AlarmAction.Get,
            AuthUserGetRequest get => get.Name == user,
            AuthRoleGetRequest get => roles.Contains(get.Role),
            _ => false,
        };
    }

    private static ByteString After(ByteString key) => ByteString.CopyFrom([.. key.Span, 0]);

    private static bool Contains(ByteString key, ByteString end, ByteString one) =>
        end.IsEmpty ? one == key : one.Span.SequenceCompareTo(key.Span) >= 0 && (end == _zero || one.Span.SequenceCompareTo(end.Span) < 0);

    private static bool AsksForNothing(TxnRequest txn) =>
        txn.Compare.Count == 0 && txn.Success.Concat(txn.Failure).All(static operation => operation.RequestTxn is { } inner && AsksForNothing(inner));

    private List<ByteString> KeysOf(long lease) => Leases.GetValueOrDefault(lease, []);

    private bool Allows(string user, PutRequest put) =>
        Writes(user, put.Key, ByteString.Empty) && WritesLease(user, put.Lease) && (!put.PrevKv || Reads(user, put.Key, ByteString.Empty));

    private bool Allows(string user, DeleteRangeRequest delete) =>
        Writes(user, delete.Key, delete.RangeEnd) && (!delete.PrevKv || Reads(user, delete.Key, delete.RangeEnd));

    private bool Allows(string user, TxnRequest txn) =>
        txn.Compare.All(compare => Reads(user, compare.Key, compare.RangeEnd)) && Allows(user, txn.Success) && Allows(user, txn.Failure);

    private bool Allows(string user, RepeatedField<RequestOp> operations) => operations.All(operation => operation.RequestCase switch
    {
        RequestOp.RequestOneofCase.RequestRange => Reads(user, operation.RequestRange.Key, operation.RequestRange.RangeEnd),
        RequestOp.RequestOneofCase.RequestPut => Allows(user, operation.RequestPut),
        RequestOp.RequestOneofCase.RequestDeleteRange => Allows(user, operation.RequestDeleteRange),
        _ => Allows(user, operation.RequestTxn),
    });

    private bool WritesLease(string user, long lease) => KeysOf(lease).All(key => Writes(user, key, ByteString.Empty));

    private bool Reads(string user, ByteString key, ByteString end) => May(user, key, end, Permission.Types.Type.Read);

    private bool Writes(string user, ByteString key, ByteString end) => May(user, key, end, Permission.Types.Type.Write);

    private bool May(string user, ByteString key, ByteString end, Permission.Types.Type type)
    {
        Permission[] permissions = [.. Users[user].SelectMany(role => Roles.GetValueOrDefault(role, [])).Where(one => one.PermType == type || one.PermType == Permission.Types.Type.Readwrite)];
        return _keys.Where(one => Contains(key, end, one)).All(one => permissions.Any(permission => Contains(permission.Key, permission.RangeEnd, one)));
    }
}
