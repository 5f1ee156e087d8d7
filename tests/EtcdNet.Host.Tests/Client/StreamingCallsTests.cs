using EtcdNet.Client;
using EtcdNet.Protocol.Etcdserverpb;
using Grpc.Core;
using Grpc.Net.Client;

namespace EtcdNet.Host.Tests.Client;

public sealed class StreamingCallsTests
{
    [Fact]
    public async Task A_connection_that_breaks_during_a_write_is_reported_as_unavailable()
    {
        using var handler = new BrokenConnection();
        using var channel = GrpcChannel.ForAddress("http://127.0.0.1", new() { HttpHandler = handler });
        var watch = EtcdMethods.Watch;
        using var call = channel.CreateCallInvoker().AsyncDuplexStreamingCall(watch, null, default);

        await call.SendAsync(new WatchRequest(), CancellationToken.None);
        handler.Response.SetException(new IOException("The request was aborted."));

        var error = await Assert.ThrowsAsync<RpcException>(() => call.ResponseStream.MoveNext(CancellationToken.None));
        Assert.Equal(StatusCode.Unavailable, error.StatusCode);
    }

    private sealed class BrokenConnection : HttpMessageHandler
    {
        public TaskCompletionSource<HttpResponseMessage> Response { get; } = new();

        protected override async Task<HttpResponseMessage> SendAsync(
            HttpRequestMessage request, CancellationToken cancellationToken)
        {
            await using var body = new BrokenBody();
            _ = request.Content!.CopyToAsync(body, cancellationToken);
            return await Response.Task;
        }
    }

    /// <summary>Accepts the flush of the request headers, and fails the flush of the first message.</summary>
    private sealed class BrokenBody : MemoryStream
    {
        public override Task FlushAsync(CancellationToken cancellationToken) =>
            Length == 0 ? Task.CompletedTask : Task.FromException(new IOException("The request was aborted."));
    }
}
