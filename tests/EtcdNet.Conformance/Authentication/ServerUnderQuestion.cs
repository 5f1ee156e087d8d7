using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Permissions;
using EtcdNet.Testing.Processes;
using Google.Protobuf;
using Google.Protobuf.Reflection;

namespace EtcdNet.Conformance.Authentication;

/// <summary>Sends gRPC requests to a server process on behalf of different users.</summary>
internal sealed class ServerUnderQuestion(ServerProcess server) : IPermissionTarget, IDisposable
{
    private static readonly Dictionary<MessageDescriptor, MethodDescriptor> _methods = RpcReflection.Descriptor.Services
        .SelectMany(static service => service.Methods).Where(static method => !method.IsServerStreaming).ToDictionary(static method => method.InputType);

    private readonly GrpcTestClient _client = new(server.ClientUrl);
    private readonly Dictionary<string, string> _tokens = [];
    private bool _isOn;

    public void Dispose() => _client.Dispose();

    public async Task<(IMessage? Answer, string Error)> AskAsync(string? user, IMessage request)
    {
        IReadOnlyDictionary<string, string> headers = user is null || !_isOn ? new Dictionary<string, string>() : new Dictionary<string, string> { ["token"] = await TokenAsync(user) };
        (IMessage? answer, string error) = request switch
        {
            WatchCreateRequest watch => await WatchAsync(watch, headers),
            LeaseKeepAliveRequest renew => await RenewAsync(renew, headers),
            _ => await CallAsync(request, headers),
        };
        _isOn |= answer is AuthEnableResponse;
        return (answer, error);
    }

    private async ValueTask<string> TokenAsync(string user)
    {
        if (!_tokens.TryGetValue(user, out string? token))
            _tokens[user] = token = ((AuthenticateResponse)(await CallAsync(new AuthenticateRequest { Name = user, Password = user }, new Dictionary<string, string>())).Answer!).Token;
        return token;
    }

    private async Task<(IMessage? Answer, string Error)> CallAsync(IMessage request, IReadOnlyDictionary<string, string> headers)
    {
        MethodDescriptor method = _methods[request.Descriptor];
        GrpcReply<byte[]> reply = await _client.CallBytesAsync($"/{method.Service.FullName}/{method.Name}", GrpcFrames.Encode(request), headers);
        return reply.Status == GrpcStatus.OK ? (method.OutputType.Parser.ParseFrom(reply.Value), "") : (null, reply.Message);
    }

    private async Task<(IMessage?, string)> WatchAsync(WatchCreateRequest create, IReadOnlyDictionary<string, string> headers)
    {
        using GrpcStream<WatchRequest, WatchResponse> stream = _client.Open<WatchRequest, WatchResponse>("/etcdserverpb.Watch/Watch", headers);
        stream.Send(new WatchRequest { CreateRequest = create });
        WatchResponse answer = await stream.NextAsync();
        return answer.Canceled ? (null, answer.CancelReason) : (answer, "");
    }

    private async Task<(IMessage?, string)> RenewAsync(LeaseKeepAliveRequest renew, IReadOnlyDictionary<string, string> headers)
    {
        using GrpcStream<LeaseKeepAliveRequest, LeaseKeepAliveResponse> stream =
            _client.Open<LeaseKeepAliveRequest, LeaseKeepAliveResponse>("/etcdserverpb.Lease/LeaseKeepAlive", headers);
        stream.Send(renew);
        return await stream.ReadAsync() is { } answer ? (answer, "") : (null, stream.End!.Value.Message);
    }
}
