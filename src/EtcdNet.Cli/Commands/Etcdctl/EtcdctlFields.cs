using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Runtime;
using Google.Protobuf;
using Field = (string Name, object? Value);

namespace EtcdNet.Cli.Commands.Etcdctl;

/// <summary>Formats responses as <c>etcdctl -w fields</c> does.</summary>
internal static class EtcdctlFields
{
    /// <summary>Returns the lines of a response; null if etcdctl has no such format for it.</summary>
    public static IEnumerable<string>? LinesOf(object? response)
    {
        if (response is List<Field[]> endpoints)
            return endpoints.SelectMany(static fields => OfEndpoint(fields).Append(""));
        return response is IMessage message && BodyOf(message) is { } body ? Header(message).Concat(body) : null;
    }

    /// <summary>Returns the header of a response.</summary>
    public static ResponseHeader HeaderOf(IMessage response) =>
        response.Descriptor.FindFieldByName("header").Accessor.GetValue(response) as ResponseHeader ?? new();

    /// <summary>Returns the response to one request of a transaction.</summary>
    public static IMessage? ResultOf(ResponseOp result) =>
        result.ResponseRange ?? result.ResponsePut ?? (IMessage?)result.ResponseDeleteRange;

    private static IEnumerable<string>? BodyOf(IMessage response) => response switch
    {
        RangeResponse range => range.Kvs.SelectMany(static pair => Pair("", pair))
            .Concat([Line("More", range.More), Line("Count", range.Count)]),
        PutResponse put => Pair("Prev", put.PrevKv),
        DeleteRangeResponse del =>
            del.PrevKvs.SelectMany(static pair => Pair("Prev", pair)).Prepend(Line("Deleted", del.Deleted)),
        TxnResponse txn => txn.Responses.SelectMany(static result => LinesOf(ResultOf(result)) ?? [])
            .Prepend(Line("Succeeded", txn.Succeeded)),
        WatchResponse watch => watch.Events.SelectMany(static change => (string[])
            [Line("Type", change.Type), .. Pair("Prev", change.PrevKv), .. Pair("", change.Kv)]),
        LeaseGrantResponse lease => [Line("ID", lease.ID), Line("TTL", lease.TTL)],
        LeaseKeepAliveResponse lease => [Line("ID", lease.ID), Line("TTL", lease.TTL)],
        LeaseTimeToLiveResponse lease =>
        [
            Line("ID", lease.ID), Line("TTL", lease.TTL), Line("GrantedTTL", lease.GrantedTTL),
            .. lease.Keys.Select(static key => Line("Key", key)),
        ],
        LeaseLeasesResponse list => list.Leases.Select(static lease => Line("ID", lease.ID)),
        MemberListResponse list => list.Members.SelectMany(static member => (string[])
        [
            Line("ID", member.ID), Line("Name", member.Name),
            .. member.PeerURLs.Select(static url => Line("PeerURL", url)),
            .. member.ClientURLs.Select(static url => Line("ClientURL", url)), Line("IsLearner", member.IsLearner), "",
        ]),
        AlarmResponse list => list.Alarms.SelectMany(static alarm => (string[])
            [Line("MemberID", alarm.MemberID), Line("AlarmType", alarm.Alarm), ""]),
        AuthRoleGetResponse role => role.Perm.SelectMany(static range => (string[])
            [$"\"PermType\" :  {Text(range.PermType)}", Line("Key", range.Key), Line("RangeEnd", range.RangeEnd)]),
        AuthRoleListResponse list => [string.Join(' ', list.Roles.Select(Text).Prepend("\"Roles\" :"))],
        LeaseRevokeResponse or AuthRoleAddResponse or AuthRoleDeleteResponse or AuthRoleGrantPermissionResponse
            or AuthRoleRevokePermissionResponse or AuthUserAddResponse or AuthUserChangePasswordResponse
            or AuthUserGrantRoleResponse or AuthUserRevokeRoleResponse or AuthUserDeleteResponse => [],
        _ => null,
    };

    private static string[] OfEndpoint(Field[] fields) => fields[1].Value switch
    {
        StatusResponse status =>
        [
            .. Header(status), Line("Version", status.Version), Line("DBSize", status.DbSize),
            Line("Leader", status.Leader), Line("IsLearner", status.IsLearner), Line("RaftIndex", status.RaftIndex),
            Line("RaftTerm", status.RaftTerm), Line("RaftAppliedIndex", status.RaftAppliedIndex),
            $"\"Errors\" : [{string.Join(' ', status.Errors)}]", Line("Endpoint", fields[0].Value),
        ],
        HashKVResponse hash => [.. Header(hash), Line("Endpoint", fields[0].Value), Line("Hash", hash.Hash)],
        var isHealthy =>
        [
            Line("Endpoint", fields[0].Value), Line("Health", isHealthy), $"\"Took\" : {fields[2].Value}",
            $"\"Error\" : {fields.ElementAtOrDefault(3).Value}",
        ],
    };

    private static string[] Header(IMessage response)
    {
        ResponseHeader header = HeaderOf(response);
        return
        [
            Line("ClusterID", header.ClusterId), Line("MemberID", header.MemberId), Line("Revision", header.Revision),
            Line("RaftTerm", header.RaftTerm),
        ];
    }

    private static string[] Pair(string prefix, KeyValue? pair) => pair is null ? [] :
    [
        Line(prefix + "Key", pair.Key), Line(prefix + "CreateRevision", pair.CreateRevision),
        Line(prefix + "ModRevision", pair.ModRevision), Line(prefix + "Version", pair.Version),
        Line(prefix + "Value", pair.Value), Line(prefix + "Lease", pair.Lease),
    ];

    private static string Line(string name, object? value) => $"\"{name}\" : {Text(value)}";

    private static string Text(object? value) => value switch
    {
        ByteString bytes => TerminalText.Quote(bytes.Span),
        string text => TerminalText.Quote(text),
        bool flag => flag ? "true" : "false",
        _ => $"{value}".ToUpperInvariant(),
    };
}
