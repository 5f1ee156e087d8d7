using System.Buffers;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Services;
using EtcdNet.Core.Wiring;
using EtcdNet.Grpc;
using EtcdNet.Memory;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Health;
using EtcdNet.Protocol.V3electionpb;
using EtcdNet.Protocol.V3lockpb;
using EtcdNet.Protocol.Wire;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Txn;
using Google.Protobuf;
using static EtcdNet.AspNetCore.Rpc.RpcTraits;

namespace EtcdNet.AspNetCore.Rpc;

/// <summary>
/// The list of etcd's RPCs, from which the gRPC endpoints and the <c>grpc_server_*</c> metrics are built. Inspection
/// and reflection have their own lists. Other methods return Unimplemented.
/// </summary>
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
        gate.Unary<RangeRequest, RangeResponse>(
            "/etcdserverpb.KV/Range", RangeRequest.Parser, TraitsOf,
            (request, call, context) => RangeAsync(services.Kv, request, call, context), ReaderOf<RangeRequest>(),
            writesOutput: true),
        ServerStreaming("/etcdserverpb.KV/RangeStream", RangeRequest.Parser, (RangeRequest request, IResponseStream<RangeStreamResponse> responses, CallContext call) =>
            services.Kv.RangeStreamAsync(request, responses, call)).Finite(),
        Unary("/etcdserverpb.KV/Put", PutRequest.Parser, services.Kv.PutAsync, reader: LargePutParser.TryRead),
        Unary("/etcdserverpb.KV/DeleteRange", DeleteRangeRequest.Parser, services.Kv.DeleteRangeAsync),
        Unary("/etcdserverpb.KV/Txn", s_txnParser, services.Kv.TxnAsync, reader: RejectHugeTxn),
        Unary("/etcdserverpb.KV/Compact", CompactionRequest.Parser, services.Kv.CompactAsync),
        Duplex("/etcdserverpb.Watch/Watch", WatchRequest.Parser, (IRequestStream<WatchRequest> requests, IResponseStream<WatchResponse> responses, CallContext call) =>
            services.Watch.WatchAsync(requests, responses, call), Resumed),
        Unary("/etcdserverpb.Lease/LeaseGrant", LeaseGrantRequest.Parser, services.Lease.LeaseGrantAsync, Repeatable),
        Unary("/etcdserverpb.Lease/LeaseRevoke", LeaseRevokeRequest.Parser, services.Lease.LeaseRevokeAsync,
            Repeatable),
        Duplex("/etcdserverpb.Lease/LeaseKeepAlive", LeaseKeepAliveRequest.Parser, (IRequestStream<LeaseKeepAliveRequest> requests, IResponseStream<LeaseKeepAliveResponse> responses, CallContext call) =>
            services.Lease.LeaseKeepAliveAsync(requests, responses, call), Reopened | Unlimited).Essential(),
        Unary("/etcdserverpb.Lease/LeaseTimeToLive", LeaseTimeToLiveRequest.Parser, services.Lease.LeaseTimeToLiveAsync,
            Repeatable),
        Unary("/etcdserverpb.Lease/LeaseLeases", LeaseLeasesRequest.Parser, services.Lease.LeaseLeasesAsync,
            Repeatable),
        Unary("/etcdserverpb.Cluster/MemberAdd", MemberAddRequest.Parser, services.Cluster.MemberAddAsync),
        Unary("/etcdserverpb.Cluster/MemberRemove", MemberRemoveRequest.Parser, services.Cluster.MemberRemoveAsync),
        Unary("/etcdserverpb.Cluster/MemberUpdate", MemberUpdateRequest.Parser, services.Cluster.MemberUpdateAsync),
        Unary("/etcdserverpb.Cluster/MemberPromote", MemberPromoteRequest.Parser, services.Cluster.MemberPromoteAsync),
        Unary("/etcdserverpb.Cluster/MemberList", MemberListRequest.Parser, services.Cluster.MemberListAsync, TraitsOf),
        Unary("/etcdserverpb.Maintenance/Alarm", AlarmRequest.Parser, services.Maintenance.AlarmAsync,
            TraitsOf).Essential(),
        Unary("/etcdserverpb.Maintenance/Status", StatusRequest.Parser, services.Maintenance.StatusAsync,
            Always | Unlimited).Essential(),
        Unary("/etcdserverpb.Maintenance/Defragment", DefragmentRequest.Parser, services.Maintenance.DefragmentAsync,
            Local),
        Unary("/etcdserverpb.Maintenance/Hash", HashRequest.Parser, services.Maintenance.HashAsync, Diagnostic),
        Unary("/etcdserverpb.Maintenance/HashKV", HashKVRequest.Parser, services.Maintenance.HashKvAsync, Diagnostic),
        ServerStreaming("/etcdserverpb.Maintenance/Snapshot", SnapshotRequest.Parser, (SnapshotRequest request, IResponseStream<SnapshotResponse> responses, CallContext call) =>
            services.Maintenance.SnapshotAsync(request, responses, call), Diagnostic | OnLearner).Finite(),
        Unary("/etcdserverpb.Maintenance/MoveLeader", MoveLeaderRequest.Parser, services.Maintenance.MoveLeaderAsync,
            Diagnostic),
        Unary("/etcdserverpb.Maintenance/Downgrade", DowngradeRequest.Parser, services.Maintenance.DowngradeAsync),
        Unary("/etcdserverpb.Auth/AuthEnable", AuthEnableRequest.Parser, services.Auth.AuthEnableAsync),
        Unary("/etcdserverpb.Auth/AuthDisable", AuthDisableRequest.Parser, services.Auth.AuthDisableAsync),
        Unary("/etcdserverpb.Auth/AuthStatus", AuthStatusRequest.Parser, services.Auth.AuthStatusAsync,
            OnDiverged | OnNewMember),
        Unary("/etcdserverpb.Auth/Authenticate", AuthenticateRequest.Parser, services.Auth.AuthenticateAsync,
            OnDiverged | OnNewMember),
        Unary("/etcdserverpb.Auth/UserAdd", AuthUserAddRequest.Parser, services.Auth.UserAddAsync),
        Unary("/etcdserverpb.Auth/UserGet", AuthUserGetRequest.Parser, services.Auth.UserGetAsync),
        Unary("/etcdserverpb.Auth/UserList", AuthUserListRequest.Parser, services.Auth.UserListAsync),
        Unary("/etcdserverpb.Auth/UserDelete", AuthUserDeleteRequest.Parser, services.Auth.UserDeleteAsync),
        Unary("/etcdserverpb.Auth/UserChangePassword", AuthUserChangePasswordRequest.Parser, services.Auth.UserChangePasswordAsync),
        Unary("/etcdserverpb.Auth/UserGrantRole", AuthUserGrantRoleRequest.Parser, services.Auth.UserGrantRoleAsync),
        Unary("/etcdserverpb.Auth/UserRevokeRole", AuthUserRevokeRoleRequest.Parser, services.Auth.UserRevokeRoleAsync),
        Unary("/etcdserverpb.Auth/RoleAdd", AuthRoleAddRequest.Parser, services.Auth.RoleAddAsync),
        Unary("/etcdserverpb.Auth/RoleGet", AuthRoleGetRequest.Parser, services.Auth.RoleGetAsync),
        Unary("/etcdserverpb.Auth/RoleList", AuthRoleListRequest.Parser, services.Auth.RoleListAsync),
        Unary("/etcdserverpb.Auth/RoleDelete", AuthRoleDeleteRequest.Parser, services.Auth.RoleDeleteAsync),
        Unary("/etcdserverpb.Auth/RoleGrantPermission", AuthRoleGrantPermissionRequest.Parser, services.Auth.RoleGrantPermissionAsync),
        Unary("/etcdserverpb.Auth/RoleRevokePermission", AuthRoleRevokePermissionRequest.Parser, services.Auth.RoleRevokePermissionAsync),
        Unary("/v3lockpb.Lock/Lock", LockRequest.Parser, services.Lock.LockAsync).Blocking(),
        Unary("/v3lockpb.Lock/Unlock", UnlockRequest.Parser, services.Lock.UnlockAsync),
        Unary("/v3electionpb.Election/Campaign", CampaignRequest.Parser, services.Election.CampaignAsync).Blocking(),
        Unary("/v3electionpb.Election/Proclaim", ProclaimRequest.Parser, services.Election.ProclaimAsync),
        Unary("/v3electionpb.Election/Leader", LeaderRequest.Parser, services.Election.LeaderAsync),
        ServerStreaming("/v3electionpb.Election/Observe", LeaderRequest.Parser, (LeaderRequest request, IResponseStream<LeaderResponse> responses, CallContext call) =>
            services.Election.ObserveAsync(request, responses, call)),
        Unary("/v3electionpb.Election/Resign", ResignRequest.Parser, services.Election.ResignAsync),
        Unary("/grpc.health.v1.Health/Check", HealthCheckRequest.Parser, services.Health.CheckAsync,
            Always | Unlimited).Essential(),
        Unary("/grpc.health.v1.Health/List", HealthListRequest.Parser, services.Health.ListAsync,
            Always | Unlimited).Essential(),
        ServerStreaming("/grpc.health.v1.Health/Watch", HealthCheckRequest.Parser, (HealthCheckRequest request, IResponseStream<HealthCheckResponse> responses, CallContext call) =>
            services.Health.WatchAsync(request, responses, call), Always | Unlimited).Essential(),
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
            return AnswerAsync(answering, call);
        (RangeResponse? Message, IEncodedResponse? Encoded) answer = answering.Result;
        return answer.Encoded is null ? new(answer.Message) : AnswerAsync(new(answer), call);
    }

    private static async ValueTask<RangeResponse?> AnswerAsync(ValueTask<(RangeResponse?, IEncodedResponse?)> answering, GrpcCall call)
    {
        (RangeResponse? message, IEncodedResponse? encoded) = await answering.ConfigureAwait(false);
        if (encoded is not null)
            await SendAsync(encoded, call).ConfigureAwait(false);
        return message;
    }

    private static async ValueTask SendAsync(IEncodedResponse answer, GrpcCall call)
    {
        using (answer)
        {
            await call.Output.BeginAsync(answer.Size).ConfigureAwait(false);
            while (answer.WriteNext(call.Output))
                await call.Output.FlushAsync(call.Cancellation).ConfigureAwait(false);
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
        var reader = new MessageReader(new T().Descriptor, LevelsMax, parser);
        return (in message) => first?.Invoke(message) ?? (T)reader.Read(message);
    }
}
