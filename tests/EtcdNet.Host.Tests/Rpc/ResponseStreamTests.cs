using System.Net;
using System.Net.Http.Headers;
using EtcdNet.Api.Rpc;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Transport;
using Google.Protobuf;

namespace EtcdNet.Host.Tests.Rpc;

/// <summary>Tests stream messages that are written to the connection as encoded bytes.</summary>
public sealed class ResponseStreamTests
{
    private const string Path = "/etcdserverpb.Maintenance/Snapshot";
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(30);

    [Theory]
    [InlineData(3 << 10)]
    [InlineData(200 << 10)]
    public async Task A_client_that_is_behind_gets_its_message_and_hears_why_the_stream_ended(int size)
    {
        byte[] message = new SnapshotResponse { Blob = ByteString.CopyFrom(new byte[size]) }.ToByteArray();
        var held = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var host = new GrpcHost(
            new GrpcServerOptions { ShutdownMessage = "etcdserver: server stopped", ShutdownGrace = s_limit },
            [new GrpcEndpoint { Address = new IPEndPoint(IPAddress.Loopback, 0) }],
            [GrpcMethod.ServerStreaming<SnapshotRequest, SnapshotResponse>(Path, SnapshotRequest.Parser, async (_, call) =>
            {
                var stream = new ResponseStream<SnapshotResponse>(call.Output);
                ValueTask writing = stream.WriteRawAsync(ReadOnlyMemory<byte>.Empty, message, call.Cancellation);
                held.SetResult();
                await writing;
                await stream.FlushAsync(call.Cancellation);
                await new TaskCompletionSource().Task.WaitAsync(call.Cancellation);
            })],
            static _ => Task.CompletedTask);
        await host.StartAsync();
        using var client = new HttpClient(new SocketsHttpHandler { InitialHttp2StreamWindowSize = 65_535 });
        using var request = new HttpRequestMessage(HttpMethod.Post, $"http://127.0.0.1:{((IPEndPoint)host.BoundEndPoints[0]).Port}{Path}")
        {
            Version = HttpVersion.Version20, VersionPolicy = HttpVersionPolicy.RequestVersionExact, Content = new ByteArrayContent(new byte[5]),
        };
        request.Content.Headers.ContentType = new MediaTypeHeaderValue("application/grpc");
        request.Headers.Add("te", "trailers");
        using HttpResponseMessage response = await client.SendAsync(request, HttpCompletionOption.ResponseHeadersRead).WaitAsync(s_limit);
        await held.Task.WaitAsync(s_limit);
        Task stopping = host.StopAsync();
        byte[] body = await response.Content.ReadAsByteArrayAsync().WaitAsync(s_limit);
        await stopping.WaitAsync(s_limit);

        Assert.Equal(message, body[5..]);
        Assert.Equal("14", Assert.Single(response.TrailingHeaders.GetValues("grpc-status")));
    }
}
