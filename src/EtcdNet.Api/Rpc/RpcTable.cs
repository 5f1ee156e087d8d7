using System.Buffers;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Locks;
using EtcdNet.Core.Services;
using EtcdNet.Core.Wiring;
using EtcdNet.Memory;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Health;
using EtcdNet.Protocol.V3electionpb;
using EtcdNet.Protocol.V3lockpb;
using EtcdNet.Protocol.Wire;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Txn;
using EtcdNet.Transport;
using Google.Protobuf;
using static EtcdNet.Api.Rpc.RpcTraits;

namespace EtcdNet.Api.Rpc;

/// <summary>
/// The list of etcd's RPCs, from which the gRPC endpoints, the JSON gateway and the <c>grpc_server_*</c> metrics are
/// built. Inspection and reflection have their own lists. Other methods return Unimplemented.
/// </summary>
/// <remarks>
/// The gateway's paths come from the annotations in etcd's proto files and follow no pattern. As in etcd, RangeStream
/// and the health service have none.
/// </remarks>
internal sealed class RpcTable(CallGate gate, MemoryBudget memory)
{
    /// <summary>
    /// The maximum message nesting depth: two levels for each nested transaction, plus one for the innermost request.
    /// </summary>
    public const int LevelsMax = (2 * RequestChecks.NestedTxnsMax) + 1;

    /// <summary>The name of EtcdNet's own service.</summary>
    public const string InspectionServiceName = "etcdnetpb.Inspection";

    // Most transactions have one item in each list, but a list would grow to eight slots for its first item.
    private static readonly MessageParser<TxnRequest> s_txnParser =
        new(static () => new() { Compare = { Capacity = 1 }, Success = { Capacity = 1 }, Failure = { Capacity = 1 } });

    /// <summary>Binds the methods to the services of one member.</summary>
    public IReadOnlyList<GrpcMethod> Build(MemberServices services) =>
    [
        .. Rows(services.Kv), .. Rows(services.Watch), .. Rows(services.Lease), .. Rows(services.Cluster),
        .. Rows(services.Maintenance), .. Rows(services.Auth), .. Rows(services.Lock), .. Rows(services.Election),
        .. Rows(services.Health),
    ];

    private GrpcMethod[] Rows(KvService kv) =>
    [
        gate.Unary<RangeRequest, RangeResponse>(
            "/etcdserverpb.KV/Range", RangeRequest.Parser, TraitsOf,
            (request, call, context) => RangeAsync(kv, request, call, context), ReaderOf<RangeRequest>(),
            writesOutput: true).At("/v3/kv/range"),
        ServerStreaming<RangeRequest, RangeStreamResponse>(
            "/etcdserverpb.KV/RangeStream", RangeRequest.Parser, kv.RangeStreamAsync).Finite(),
        Unary("/etcdserverpb.KV/Put", PutRequest.Parser, kv.PutAsync, reader: LargePutParser.TryRead).At("/v3/kv/put"),
        Unary("/etcdserverpb.KV/DeleteRange", DeleteRangeRequest.Parser, kv.DeleteRangeAsync).At("/v3/kv/deleterange"),
        Unary("/etcdserverpb.KV/Txn", s_txnParser, kv.TxnAsync, reader: RejectHugeTxn).At("/v3/kv/txn"),
        Unary("/etcdserverpb.KV/Compact", CompactionRequest.Parser, kv.CompactAsync).At("/v3/kv/compaction"),
    ];

    private GrpcMethod[] Rows(WatchService watch) =>
    [
        Duplex<WatchRequest, WatchResponse>(
            "/etcdserverpb.Watch/Watch", WatchRequest.Parser, watch.WatchAsync, Resumed).At("/v3/watch"),
    ];

    private GrpcMethod[] Rows(LeaseService lease) =>
    [
        Unary("/etcdserverpb.Lease/LeaseGrant", LeaseGrantRequest.Parser, lease.LeaseGrantAsync, Repeatable)
            .At("/v3/lease/grant"),
        Unary("/etcdserverpb.Lease/LeaseRevoke", LeaseRevokeRequest.Parser, lease.LeaseRevokeAsync, Repeatable)
            .At("/v3/lease/revoke", "/v3/kv/lease/revoke"),
        Duplex<LeaseKeepAliveRequest, LeaseKeepAliveResponse>(
            "/etcdserverpb.Lease/LeaseKeepAlive", LeaseKeepAliveRequest.Parser, lease.LeaseKeepAliveAsync,
            Reopened | Unlimited).Essential().At("/v3/lease/keepalive"),
        Unary("/etcdserverpb.Lease/LeaseTimeToLive", LeaseTimeToLiveRequest.Parser, lease.LeaseTimeToLiveAsync,
            Repeatable).At("/v3/lease/timetolive", "/v3/kv/lease/timetolive"),
        Unary("/etcdserverpb.Lease/LeaseLeases", LeaseLeasesRequest.Parser, lease.LeaseLeasesAsync, Repeatable)
            .At("/v3/lease/leases", "/v3/kv/lease/leases"),
    ];

    private GrpcMethod[] Rows(ClusterService cluster) =>
    [
        Unary("/etcdserverpb.Cluster/MemberAdd", MemberAddRequest.Parser, cluster.MemberAddAsync)
            .At("/v3/cluster/member/add"),
        Unary("/etcdserverpb.Cluster/MemberRemove", MemberRemoveRequest.Parser, cluster.MemberRemoveAsync)
            .At("/v3/cluster/member/remove"),
        Unary("/etcdserverpb.Cluster/MemberUpdate", MemberUpdateRequest.Parser, cluster.MemberUpdateAsync)
            .At("/v3/cluster/member/update"),
        Unary("/etcdserverpb.Cluster/MemberPromote", MemberPromoteRequest.Parser, cluster.MemberPromoteAsync)
            .At("/v3/cluster/member/promote"),
        Unary("/etcdserverpb.Cluster/MemberList", MemberListRequest.Parser, cluster.MemberListAsync, TraitsOf)
            .At("/v3/cluster/member/list"),
    ];

    private GrpcMethod[] Rows(MaintenanceService maintenance) =>
    [
        Unary("/etcdserverpb.Maintenance/Alarm", AlarmRequest.Parser, maintenance.AlarmAsync, TraitsOf)
            .Essential().At("/v3/maintenance/alarm"),
        Unary("/etcdserverpb.Maintenance/Status", StatusRequest.Parser, maintenance.StatusAsync, Always | Unlimited)
            .Essential().At("/v3/maintenance/status"),
        Unary("/etcdserverpb.Maintenance/Defragment", DefragmentRequest.Parser, maintenance.DefragmentAsync, Local)
            .At("/v3/maintenance/defragment"),
        Unary("/etcdserverpb.Maintenance/Hash", HashRequest.Parser, maintenance.HashAsync, Diagnostic)
            .At("/v3/maintenance/hash"),
        Unary("/etcdserverpb.Maintenance/HashKV", HashKVRequest.Parser, maintenance.HashKvAsync, Diagnostic)
            .At("/v3/maintenance/hashkv"),
        ServerStreaming<SnapshotRequest, SnapshotResponse>(
            "/etcdserverpb.Maintenance/Snapshot", SnapshotRequest.Parser, maintenance.SnapshotAsync,
            Diagnostic | OnLearner).Finite().At("/v3/maintenance/snapshot"),
        Unary("/etcdserverpb.Maintenance/MoveLeader", MoveLeaderRequest.Parser, maintenance.MoveLeaderAsync, Diagnostic)
            .At("/v3/maintenance/transfer-leadership"),
        Unary("/etcdserverpb.Maintenance/Downgrade", DowngradeRequest.Parser, maintenance.DowngradeAsync)
            .At("/v3/maintenance/downgrade"),
    ];

    private GrpcMethod[] Rows(AuthService auth) =>
    [
        Unary("/etcdserverpb.Auth/AuthEnable", AuthEnableRequest.Parser, auth.AuthEnableAsync).At("/v3/auth/enable"),
        Unary("/etcdserverpb.Auth/AuthDisable", AuthDisableRequest.Parser, auth.AuthDisableAsync)
            .At("/v3/auth/disable"),
        Unary("/etcdserverpb.Auth/AuthStatus", AuthStatusRequest.Parser, auth.AuthStatusAsync, OnDiverged | OnNewMember)
            .At("/v3/auth/status"),
        Unary("/etcdserverpb.Auth/Authenticate", AuthenticateRequest.Parser, auth.AuthenticateAsync,
            OnDiverged | OnNewMember).At("/v3/auth/authenticate"),
        Unary("/etcdserverpb.Auth/UserAdd", AuthUserAddRequest.Parser, auth.UserAddAsync).At("/v3/auth/user/add"),
        Unary("/etcdserverpb.Auth/UserGet", AuthUserGetRequest.Parser, auth.UserGetAsync).At("/v3/auth/user/get"),
        Unary("/etcdserverpb.Auth/UserList", AuthUserListRequest.Parser, auth.UserListAsync).At("/v3/auth/user/list"),
        Unary("/etcdserverpb.Auth/UserDelete", AuthUserDeleteRequest.Parser, auth.UserDeleteAsync)
            .At("/v3/auth/user/delete"),
        Unary("/etcdserverpb.Auth/UserChangePassword", AuthUserChangePasswordRequest.Parser,
            auth.UserChangePasswordAsync).At("/v3/auth/user/changepw"),
        Unary("/etcdserverpb.Auth/UserGrantRole", AuthUserGrantRoleRequest.Parser, auth.UserGrantRoleAsync)
            .At("/v3/auth/user/grant"),
        Unary("/etcdserverpb.Auth/UserRevokeRole", AuthUserRevokeRoleRequest.Parser, auth.UserRevokeRoleAsync)
            .At("/v3/auth/user/revoke"),
        Unary("/etcdserverpb.Auth/RoleAdd", AuthRoleAddRequest.Parser, auth.RoleAddAsync).At("/v3/auth/role/add"),
        Unary("/etcdserverpb.Auth/RoleGet", AuthRoleGetRequest.Parser, auth.RoleGetAsync).At("/v3/auth/role/get"),
        Unary("/etcdserverpb.Auth/RoleList", AuthRoleListRequest.Parser, auth.RoleListAsync).At("/v3/auth/role/list"),
        Unary("/etcdserverpb.Auth/RoleDelete", AuthRoleDeleteRequest.Parser, auth.RoleDeleteAsync)
            .At("/v3/auth/role/delete"),
        Unary("/etcdserverpb.Auth/RoleGrantPermission", AuthRoleGrantPermissionRequest.Parser,
            auth.RoleGrantPermissionAsync).At("/v3/auth/role/grant"),
        Unary("/etcdserverpb.Auth/RoleRevokePermission", AuthRoleRevokePermissionRequest.Parser,
            auth.RoleRevokePermissionAsync).At("/v3/auth/role/revoke"),
    ];

    private GrpcMethod[] Rows(LockService locks) =>
    [
        Unary("/v3lockpb.Lock/Lock", LockRequest.Parser, locks.LockAsync).Blocking().At("/v3/lock/lock"),
        Unary("/v3lockpb.Lock/Unlock", UnlockRequest.Parser, locks.UnlockAsync).At("/v3/lock/unlock"),
    ];

    private GrpcMethod[] Rows(ElectionService election) =>
    [
        Unary("/v3electionpb.Election/Campaign", CampaignRequest.Parser, election.CampaignAsync)
            .Blocking().At("/v3/election/campaign"),
        Unary("/v3electionpb.Election/Proclaim", ProclaimRequest.Parser, election.ProclaimAsync)
            .At("/v3/election/proclaim"),
        Unary("/v3electionpb.Election/Leader", LeaderRequest.Parser, election.LeaderAsync).At("/v3/election/leader"),
        ServerStreaming<LeaderRequest, LeaderResponse>(
            "/v3electionpb.Election/Observe", LeaderRequest.Parser, election.ObserveAsync).At("/v3/election/observe"),
        Unary("/v3electionpb.Election/Resign", ResignRequest.Parser, election.ResignAsync).At("/v3/election/resign"),
    ];

    private GrpcMethod[] Rows(HealthService health) =>
    [
        Unary("/grpc.health.v1.Health/Check", HealthCheckRequest.Parser, health.CheckAsync, Always | Unlimited)
            .Essential(),
        Unary("/grpc.health.v1.Health/List", HealthListRequest.Parser, health.ListAsync, Always | Unlimited)
            .Essential(),
        ServerStreaming<HealthCheckRequest, HealthCheckResponse>(
            "/grpc.health.v1.Health/Watch", HealthCheckRequest.Parser, health.WatchAsync, Always | Unlimited)
            .Essential(),
    ];

    // "etcdctl endpoint health" reads the key "health".
    private static RpcTraits TraitsOf(RangeRequest request) => Repeatable
        | (request.Serializable ? Local | OnLearner : None)
        | (request.RangeEnd.IsEmpty && request.Key.Span.SequenceEqual("health"u8) ? Unlimited : None);

    private static RpcTraits TraitsOf(MemberListRequest request) =>
        Repeatable | Unlimited | OnDiverged | OnNewMember | (request.Linearizable ? None : Local);

    // Even listing the alarms goes through the log.
    private static RpcTraits TraitsOf(AlarmRequest request) =>
        Repeatable | (request.Action == AlarmRequest.Types.AlarmAction.Get ? OnDiverged | OnNewMember : None);

    /// <summary>Rejects a transaction whose parsed form would take a large part of the budget. Returns null.</summary>
    private TxnRequest? RejectHugeTxn(in ReadOnlySequence<byte> message)
    {
        const int BytesPerMessage = 128;
        long messagesMax = MemoryShares.Data.ParsedMessages.Of(memory.DataBytes) / BytesPerMessage;
        if (message.Length / 2 <= messagesMax)
            return null;
        byte[] copy = BoundedArrayPool.Instance.Rent((int)message.Length);
        message.CopyTo(copy);
        int messages = MessageCounter.Count(
            copy.AsSpan(0, (int)message.Length), MessageSchema.Of(TxnRequest.Descriptor), LevelsMax);
        BoundedArrayPool.Instance.Return(copy);
        return messages <= messagesMax ? null : throw EtcdError.TooManyOps.ToException();
    }

    private static ValueTask<RangeResponse?> RangeAsync(
        KvService kv, RangeRequest request, GrpcCall call, CallContext context)
    {
        ValueTask<(RangeResponse?, IEncodedResponse?)> answering = kv.RespondToRangeAsync(request, context);
        if (!answering.IsCompletedSuccessfully)
            return AnswerAsync(answering, call, context);
        (RangeResponse? Message, IEncodedResponse? Encoded) answer = answering.Result;
        return answer.Encoded is null ? new(answer.Message) : AnswerAsync(new(answer), call, context);
    }

    private static async ValueTask<RangeResponse?> AnswerAsync(
        ValueTask<(RangeResponse?, IEncodedResponse?)> answering, GrpcCall call, CallContext context)
    {
        (RangeResponse? message, IEncodedResponse? encoded) = await answering.ConfigureAwait(false);
        if (encoded is not null)
            await SendAsync(encoded, call, context).ConfigureAwait(false);
        return message;
    }

    private static async ValueTask SendAsync(IEncodedResponse answer, GrpcCall call, CallContext context)
    {
        using (answer)
        {
            await call.Output.BeginAsync(answer.Size).ConfigureAwait(false);
            while (answer.WriteNext(call.Output))
            {
                await call.Output.FlushAsync(call.Cancellation).ConfigureAwait(false);
                await answer.PrepareNextAsync(context);
                if (!context.Memory.IsPacedByClient)
                    context.Memory.IsPacedByClient = true;
            }
        }
    }

    private GrpcMethod Unary<TRequest, TResponse>(
        string path, MessageParser<TRequest> parser, Func<TRequest, CallContext, ValueTask<TResponse>> handler,
        RpcTraits traits = None, GrpcMessageReader<TRequest>? reader = null)
        where TRequest : class, IMessage<TRequest>, new()
        where TResponse : class, IMessage<TResponse>, new() =>
        Unary(path, parser, handler, _ => traits, reader);

    private GrpcMethod Unary<TRequest, TResponse>(
        string path, MessageParser<TRequest> parser, Func<TRequest, CallContext, ValueTask<TResponse>> handler,
        Func<TRequest, RpcTraits> traits, GrpcMessageReader<TRequest>? reader = null)
        where TRequest : class, IMessage<TRequest>, new()
        where TResponse : class, IMessage<TResponse>, new() =>
        gate.Unary<TRequest, TResponse>(
            path, parser, traits, (request, _, context) => handler(request, context)!, ReaderOf(reader, parser));

    private GrpcMethod ServerStreaming<TRequest, TResponse>(
        string path, MessageParser<TRequest> parser,
        Func<TRequest, IResponseStream<TResponse>, CallContext, Task> handler, RpcTraits traits = None)
        where TRequest : class, IMessage<TRequest>, new()
        where TResponse : class, IMessage<TResponse>, new() =>
        GrpcMethod.ServerStreaming<TRequest, TResponse>(
            path, parser,
            (request, call) => StreamAsync<TResponse>(
                request, call, traits, (responses, context) => handler(request, responses, context)),
            ReaderOf<TRequest>());

    private GrpcMethod Duplex<TRequest, TResponse>(
        string path, MessageParser<TRequest> parser,
        Func<IRequestStream<TRequest>, IResponseStream<TResponse>, CallContext, Task> handler, RpcTraits traits)
        where TRequest : class, IMessage<TRequest>, new()
        where TResponse : class, IMessage<TResponse>, new() =>
        GrpcMethod.Duplex<TRequest, TResponse>(
            path, parser,
            (requests, call) => StreamAsync<TResponse>(
                request: null, call, traits,
                (responses, context) => handler(new RequestStream<TRequest>(requests), responses, context)),
            ReaderOf<TRequest>());

    private async Task StreamAsync<TResponse>(
        IMessage? request, GrpcCall call, RpcTraits traits, Func<IResponseStream<TResponse>, CallContext, Task> handler)
        where TResponse : class, IMessage<TResponse>
    {
        CallContext context = await gate.EnterStreamAsync(call, traits).ConfigureAwait(false);
        await (gate.Limits is { } limits
            ? limits.StreamAsync(request, call, context, handler)
            : handler(new ResponseStream<TResponse>(call.Output), context)).ConfigureAwait(false);
    }

    /// <summary>Creates a reader that accepts the same messages as etcd and drops unknown fields.</summary>
    private static GrpcMessageReader<T> ReaderOf<T>(GrpcMessageReader<T>? first = null, MessageParser? parser = null)
        where T : class, IMessage<T>, new()
    {
        // Do not parse a message while creating the reader. Native AOT code caches only the first 64 types that reach a
        // call site in the parser, and looks up later types on every call, so unused types must not fill the cache.
        var reader = new MessageReader(new T().Descriptor, LevelsMax, parser)
        {
            // The Auth service needs the exact bytes of names and passwords.
            KeepsBytes = typeof(T).Name.StartsWith("Auth", StringComparison.Ordinal),
        };
        return (in message) => first?.Invoke(message) ?? (T)reader.Read(message);
    }
}
