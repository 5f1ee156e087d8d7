using EtcdNet.Api.Rpc;
using EtcdNet.Core;
using EtcdNet.Core.Calls;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Transport;
using Google.Protobuf;

namespace EtcdNet.Hosting.Inspection;

/// <summary>
/// Binds the methods of etcdnetpb.Inspection. Most members never receive these calls, so the handlers and the message
/// descriptors are created on first use.
/// </summary>
internal static class InspectionMethods
{
    private const RpcTraits AboutMember = RpcTraits.Diagnostic | RpcTraits.OnLearner;

    // Describing this much takes about a millisecond if it consists of the smallest fields.
    private const int ShortValueBytesMax = 16 << 10;

    public static IReadOnlyList<GrpcMethod> Of(CallGate gate, RunningMember member, Lazy<InspectionService> service) =>
    [
        Unary(gate, "Session", SessionRequest.Parser, (request, call) => service.Value.SessionAsync(request, call),
            RpcTraits.Always),
        Unary(gate, "Browse", BrowseRequest.Parser, (request, call) => member.Keys.BrowseAsync(request, call)),
        Unary(gate, "KeyHistory", KeyHistoryRequest.Parser,
            (request, call) => member.Keys.KeyHistoryAsync(request, call)),
        Unary(gate, "Search", SearchRequest.Parser, (request, call) => member.Keys.SearchAsync(request, call)),
        Unary(gate, "Describe", DescribeRequest.Parser, (request, call) => DescribeAsync(member, request, call)),
        Unary(gate, "Usage", UsageRequest.Parser, (request, call) => member.Keys.UsageAsync(request, call)),
        Unary(gate, "Overview", OverviewRequest.Parser, (request, call) => service.Value.OverviewAsync(request, call),
            AboutMember),
        Unary(gate, "Activity", ActivityRequest.Parser, (_, call) => service.Value.ActivityAsync(call), AboutMember),
        Unary(gate, "Clients", ClientsRequest.Parser, (_, call) => service.Value.ClientsAsync(call), AboutMember),
        Unary(gate, "Backups", BackupsRequest.Parser, (_, call) => service.Value.BackupsAsync(call), AboutMember),
        Unary(gate, "Settings", SettingsRequest.Parser, (_, call) => service.Value.SettingsAsync(call), AboutMember),
    ];

    // The value comes from an ordinary Range call, which authorizes the caller.
    private static async ValueTask<DescribeResponse> DescribeAsync(
        RunningMember member, DescribeRequest request, CallContext call)
    {
        var range = new RangeRequest { Key = request.Key, Revision = request.Revision };
        if ((await member.Services.Kv.RangeAsync(range, call).ConfigureAwait(false)).Kvs is not [{ Value: var value }])
            return new DescribeResponse();
        await call.Memory.ReserveAsync(KubernetesValue.MemoryFor(value.Span), call.Cancellation).ConfigureAwait(false);
        if (value.Length > ShortValueBytesMax)
            await member.Lanes.Medium.EnterAsync(call.Cancellation);
        return new DescribeResponse { Text = KubernetesValue.Describe(value.Span) ?? "" };
    }

    private static GrpcMethod Unary<TRequest, TResponse>(
        CallGate gate, string name, MessageParser<TRequest> parser,
        Func<TRequest, CallContext, ValueTask<TResponse>> handler, RpcTraits traits = RpcTraits.None)
        where TRequest : class, IMessage<TRequest>, new()
        where TResponse : class, IMessage<TResponse>, new() =>
        gate.Unary<TRequest, TResponse>(
            $"/{RpcTable.InspectionServiceName}/{name}", parser, _ => traits,
            (request, _, context) => handler(request, context)!);
}
