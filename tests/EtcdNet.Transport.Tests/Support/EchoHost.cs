using System.Buffers;
using System.Collections.Concurrent;
using System.Net;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Transport.Tests;

/// <summary>
/// A test host with one method of each kind, backed by a dictionary, and an HTTP fallback that echoes requests.
/// </summary>
internal sealed class EchoHost : IAsyncDisposable
{
    public const string Range = "/etcdserverpb.KV/Range";
    public const string Put = "/etcdserverpb.KV/Put";
    public const string Watch = "/etcdserverpb.Watch/Watch";
    public const string Snapshot = "/etcdserverpb.Maintenance/Snapshot";
    public const string Wait = "/test.Control/Wait";
    public const string Block = "/test.Control/Block";
    public const string Throw = "/test.Control/Throw";
    public const string Inspect = "/test.Control/Inspect";
    public const string Repeat = "/test.Control/Repeat";

    private readonly ConcurrentDictionary<ByteString, ByteString> _values = new();
    private readonly ConcurrentDictionary<string, bool> _peers = new();
    private int _watches;
    private int _waits;
    private int _snapshots;
    private int _heldUp;

    private EchoHost(GrpcServerOptions options, IEnumerable<GrpcEndpoint> endpoints)
    {
        Options = options;
        Host = new GrpcHost(Options, endpoints, Methods(), FallBackAsync);
    }

    public GrpcServerOptions Options { get; }

    public GrpcHost Host { get; }

    /// <summary>Releases the calls of <see cref="Wait"/> and <see cref="Block"/>.</summary>
    public TaskCompletionSource Gate { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public int SnapshotsWritten => Volatile.Read(ref _snapshots);

    /// <summary>The number of snapshot handlers that are blocked on their clients.</summary>
    public int SnapshotsHeldUp => Volatile.Read(ref _heldUp);

    /// <summary>Distinct peers seen by watches.</summary>
    public int Connections => _peers.Count;

    public int OpenWatches => Volatile.Read(ref _watches);

    public int OpenWaits => Volatile.Read(ref _waits);

    public int Port => ((IPEndPoint)Host.BoundEndPoints[0]).Port;

    public string Url => $"http://127.0.0.1:{Port}";

    public static Task<EchoHost> StartAsync(GrpcServerOptions? options = null) =>
        StartAsync(options, new GrpcEndpoint { Address = new IPEndPoint(IPAddress.Loopback, 0) });

    public static async Task<EchoHost> StartAsync(GrpcServerOptions? options, params GrpcEndpoint[] endpoints)
    {
        var host = new EchoHost(options ?? new GrpcServerOptions { ShutdownMessage = "etcdserver: server stopped" }, endpoints);
        await host.Host.StartAsync();
        return host;
    }

    public byte[] Value(string key) => _values[ByteString.CopyFromUtf8(key)].ToByteArray();

    public ValueTask DisposeAsync() => Host.DisposeAsync();

    private static async Task FallBackAsync(HttpContext context)
    {
        if (context.Request.Path == "/drain")
            GrpcConnection.Of(context.Features)!.Drain();
        using var body = new StreamReader(context.Request.Body);
        string text = await body.ReadToEndAsync();
        await context.Response.WriteAsync($"{context.Request.Protocol} {context.Request.Method} {context.Request.Path} {text}");
    }

    private IEnumerable<GrpcMethod> Methods() =>
    [
        GrpcMethod.Unary(Range, RangeRequest.Parser, RangeAsync),
        GrpcMethod.Unary(Put, PutRequest.Parser, PutAsync),
        GrpcMethod.ServerStreaming<SnapshotRequest, SnapshotResponse>(Snapshot, SnapshotRequest.Parser, SnapshotAsync),
        GrpcMethod.Duplex<WatchRequest, WatchResponse>(Watch, WatchRequest.Parser, WatchAsync),
        GrpcMethod.Unary(Wait, RangeRequest.Parser, WaitAsync),
        GrpcMethod.Unary(Block, RangeRequest.Parser, BlockAsync),
        GrpcMethod.Unary<RangeRequest, RangeResponse>(Throw, RangeRequest.Parser, ThrowAsync),
        GrpcMethod.Unary(Inspect, RangeRequest.Parser, InspectAsync),
        GrpcMethod.Unary(Repeat, KeyValue.Parser, RepeatAsync),
    ];

    private ValueTask<RangeResponse> RangeAsync(RangeRequest request, GrpcCall call)
    {
        if (request.Key.Span.SequenceEqual("drain"u8))
            call.Connection!.Drain();
        var response = new RangeResponse { Header = new ResponseHeader { Revision = 1 } };
        if (_values.TryGetValue(request.Key, out var value))
        {
            response.Kvs.Add(new KeyValue { Key = request.Key, Value = value });
            response.Count = 1;
        }

        return ValueTask.FromResult(response);
    }

    private async ValueTask<PutResponse> PutAsync(PutRequest request, GrpcCall call)
    {
        await Task.Yield();
        _values[request.Key] = request.Value;
        return new PutResponse { Header = new ResponseHeader { Revision = 1 } };
    }

    /// <summary>Throws the status that the key specifies as <c>code:message</c>, or else a plain exception.</summary>
    private static ValueTask<RangeResponse> ThrowAsync(RangeRequest request, GrpcCall call)
    {
        string key = request.Key.ToStringUtf8();
        int colon = key.IndexOf(':');
        throw colon < 0
            ? new InvalidOperationException("a plain failure")
            : new RpcException(new Status((StatusCode)int.Parse(key[..colon]), key[(colon + 1)..]));
    }

    /// <summary>Echoes the request, synchronously or from another thread.</summary>
    private static async ValueTask<KeyValue> RepeatAsync(KeyValue request, GrpcCall call)
    {
        if (request.Version % 2 == 1)
            await Task.Yield();
        return request;
    }

    private async ValueTask<RangeResponse> WaitAsync(RangeRequest request, GrpcCall call)
    {
        Interlocked.Increment(ref _waits);
        try
        {
            await Gate.Task.WaitAsync(call.Cancellation);
            return new RangeResponse { Count = 7 };
        }
        finally
        {
            Interlocked.Decrement(ref _waits);
        }
    }

    /// <summary>Waits like <see cref="WaitAsync"/>, but blocks the thread.</summary>
    private ValueTask<RangeResponse> BlockAsync(RangeRequest request, GrpcCall call) => ValueTask.FromResult(WaitAsync(request, call).AsTask().GetAwaiter().GetResult());

    /// <summary>Returns the properties of the call.</summary>
    private static ValueTask<RangeResponse> InspectAsync(RangeRequest request, GrpcCall call)
    {
        var response = new RangeResponse();
        foreach (string? text in new[]
        {
            call.Metadata("token") ?? "none", call.Peer, call.TimeLeft is null ? "none" : "deadline", call.Method.Path,
            call.ClientCertificate?.Subject ?? "none",
        })
        {
            response.Kvs.Add(new KeyValue { Key = ByteString.CopyFromUtf8(text) });
        }

        return ValueTask.FromResult(response);
    }

    /// <summary>Streams the number of responses in the "count" header, each with a blob of "size" bytes.</summary>
    private async Task SnapshotAsync(SnapshotRequest request, GrpcCall call)
    {
        int count = int.Parse(call.Metadata("count") ?? "3");
        int size = int.Parse(call.Metadata("size") ?? "10");
        if (count < 0)
            throw new RpcException(new Status(StatusCode.FailedPrecondition, "no snapshot"));
        var message = new SnapshotResponse { Blob = ByteString.CopyFrom(new byte[size]) };
        if (call.Metadata("parts") is { } parts)
            await WriteInPartsAsync(call, message, parts);
        for (int i = 0; i < count; i++)
        {
            Task writing = call.Output.WriteAsync(message, CancellationToken.None).AsTask();
            if (!writing.IsCompleted)
                await HoldUpAsync(writing);
            await writing;
            Interlocked.Increment(ref _snapshots);
        }

        if (call.Metadata("fail") is { } text)
            throw new RpcException(new Status(StatusCode.DataLoss, text));
    }

    private async Task HoldUpAsync(Task writing)
    {
        Interlocked.Increment(ref _heldUp);
        await writing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Interlocked.Decrement(ref _heldUp);
    }

    /// <summary>Sends a message in ten parts. Halfway, "torn" stops and "mixed" begins another message.</summary>
    private static async Task WriteInPartsAsync(GrpcCall call, SnapshotResponse message, string how)
    {
        byte[] bytes = message.ToByteArray();
        byte[][] parts = [.. bytes.Chunk((bytes.Length + 9) / 10)];
        await call.Output.BeginAsync(bytes.Length);
        for (int i = 0; i < parts.Length; i++)
        {
            call.Output.Write(parts[i]);
            await call.Output.FlushAsync(call.Cancellation);
            if (i == parts.Length / 2 && how == "torn")
                throw new RpcException(new Status(StatusCode.DataLoss, how));
            if (i == parts.Length / 2 && how == "mixed")
                await call.Output.BeginAsync(1);
        }
    }

    private async Task WatchAsync(GrpcStreamReader<WatchRequest> requests, GrpcCall call)
    {
        _peers[call.Peer] = true;
        Interlocked.Increment(ref _watches);
        try
        {
            while (await requests.ReadAsync(call.Cancellation) is { } request)
            {
                var response = new WatchResponse { WatchId = request.CreateRequest?.WatchId ?? -1, Created = true };
                if (response.WatchId % 2 == 0)
                {
                    await call.Output.WriteAsync(response, call.Cancellation);
                    continue;
                }

                await call.Output.BeginAsync(response.CalculateSize());
                response.WriteTo(call.Output);
                await call.Output.FlushAsync(call.Cancellation);
            }
        }
        finally
        {
            Interlocked.Decrement(ref _watches);
        }
    }
}
