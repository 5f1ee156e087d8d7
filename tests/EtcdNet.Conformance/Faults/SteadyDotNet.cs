using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Metadata = Grpc.Core.Metadata;

namespace EtcdNet.Conformance.Faults;

/// <summary>Grpc.Net.Client without retries. It logs in for each round of calls.</summary>
internal sealed class SteadyDotNet : SteadyClient
{
    private static readonly Marshaller<byte[]> s_bytes = new(static bytes => bytes, static bytes => bytes);

    private readonly GrpcChannel _channel;
    private readonly string? _password;
    private readonly TaskCompletionSource _created = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Task<bool> _watching;

    public SteadyDotNet(ClientAccess access)
        : base("dotnet")
    {
        (_channel, _password) = (GrpcChannel.ForAddress($"http://{access.Endpoints[0]}"), access.Password);
        _watching = Task.Run(FollowAsync);
    }

    public override async Task WatchingAsync() =>
        await await Task.WhenAny(_created.Task, _watching).WaitAsync(RoundLimit);

    public override async Task<IEnumerable<string>> CallAsync()
    {
        ByteString key = ByteString.CopyFromUtf8(Name);
        Task<Metadata> login = LoginAsync();
        string[] outcomes = await Task.WhenAll(
            TryAsync("Put", new PutRequest { Key = key }), TryAsync("Range", new RangeRequest { Key = key }));
        return outcomes.Where(static outcome => outcome != "");

        async Task<string> TryAsync(string method, IMessage request)
        {
            try
            {
                await UnaryAsync("KV", method, request, Patient(await login));
                return "";
            }
            catch (RpcException)
            {
                return method;
            }
        }
    }

    public override async Task<int> AbandonAsync(IReadOnlyList<TimeSpan> waits)
    {
        ByteString key = ByteString.CopyFromUtf8(Name);
        (string Method, IMessage Request)[] requests =
        [
            ("Put", new PutRequest { Key = key }),
            ("Range", new RangeRequest { Key = key }),
            ("Range", new RangeRequest { Key = ByteString.CopyFrom(new byte[100_000]) }),
        ];
        Metadata login = await LoginAsync();
        int abandoned = 0;
        foreach (TimeSpan wait in waits)
        {
            foreach ((string method, IMessage request) in requests)
            {
                using var cancellation = new CancellationTokenSource();
                Task[] calls =
                [
                    UnaryAsync("KV", method, request, new CallOptions(login, DateTime.UtcNow + wait)),
                    UnaryAsync("KV", method, request, Patient(login).WithCancellationToken(cancellation.Token)),
                ];
                cancellation.CancelAfter(wait);
                await Task.WhenAll(calls).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                abandoned += calls.Count(static call => !call.IsCompletedSuccessfully);
            }
        }
        return abandoned;
    }

    public override async Task<IEnumerable<string>> WatchAsync()
    {
        try
        {
            return await _watching.WaitAsync(EventLimit) ? [] : ["watch"];
        }
        catch (Exception error) when (error is TimeoutException or RpcException)
        {
            return ["watch"];
        }
    }

    public override async ValueTask DisposeAsync()
    {
        _channel.Dispose();
        await ((Task)_watching).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private static Method<byte[], byte[]> MethodOf(MethodType type, string service, string name) =>
        new(type, $"etcdserverpb.{service}", name, s_bytes, s_bytes);

    private static CallOptions Patient(Metadata headers) => new(headers, DateTime.UtcNow.AddSeconds(60));

    private async Task<bool> FollowAsync()
    {
        using AsyncDuplexStreamingCall<byte[], byte[]> call = _channel.CreateCallInvoker().AsyncDuplexStreamingCall(
            MethodOf(MethodType.DuplexStreaming, "Watch", "Watch"), host: null, new CallOptions(await LoginAsync()));
        var create = new WatchCreateRequest { Key = ByteString.CopyFromUtf8("idle") };
        await call.RequestStream.WriteAsync(new WatchRequest { CreateRequest = create }.ToByteArray());
        while (await call.ResponseStream.MoveNext(CancellationToken.None))
        {
            WatchResponse response = WatchResponse.Parser.ParseFrom(call.ResponseStream.Current);
            _created.TrySetResult();
            if (response.Canceled || response.Events.Count > 0)
                return !response.Canceled;
        }
        return false;
    }

    private async Task<Metadata> LoginAsync()
    {
        if (_password is null)
            return [];
        var request = new AuthenticateRequest { Name = "root", Password = _password };
        byte[] response = await UnaryAsync("Auth", "Authenticate", request, Patient([]));
        return new() { { "token", AuthenticateResponse.Parser.ParseFrom(response).Token } };
    }

    private async Task<byte[]> UnaryAsync(string service, string method, IMessage request, CallOptions options) =>
        await _channel.CreateCallInvoker().AsyncUnaryCall(
            MethodOf(MethodType.Unary, service, method), host: null, options, request.ToByteArray());
}
