using EtcdNet.Protocol;
using EtcdNet.Testing.Clients;
using Google.Protobuf;

namespace EtcdNet.Benchmarks.Wide.Servers;

/// <summary>A gRPC connection with a bench's credentials. A call that fails throws. Thread-safe.</summary>
internal sealed class Caller(Bench bench) : IDisposable
{
    private readonly GrpcTestClient _client = new(bench.Url, bench.Tls);
    private readonly Dictionary<string, string>? _headers =
        bench.Token is null ? null : new() { ["token"] = bench.Token };

    /// <summary>Returns the path of a method, whose package may be omitted if it is etcdserverpb.</summary>
    public static string PathOf(string method) => method.Contains('.') ? $"/{method}" : $"/etcdserverpb.{method}";

    /// <summary>Sends a unary call and returns the encoded response.</summary>
    public async Task<byte[]> CallAsync(string method, IMessage request) =>
        (await _client.CallBytesAsync(PathOf(method), GrpcFrames.Encode(request), _headers)).Answer;

    /// <summary>Sends a unary call and returns the response.</summary>
    public async Task<T> CallAsync<T>(string method, IMessage request)
        where T : class, IMessage<T>, new() =>
        (await _client.CallRawAsync<T>(PathOf(method), GrpcFrames.Encode(request), _headers)).Answer;

    /// <summary>Starts a call whose only request is the given one.</summary>
    public GrpcByteStream Open(string method, IMessage request)
    {
        GrpcByteStream stream = _client.OpenBytes(PathOf(method), _headers);
        stream.Send(GrpcFrames.Encode(request));
        stream.CompleteRequests();
        return stream;
    }

    /// <summary>Returns all responses of a unary or streaming call.</summary>
    public async Task<List<byte[]>> ReadAllAsync(string method, IMessage request)
    {
        using GrpcByteStream stream = Open(method, request);
        var responses = new List<byte[]>();
        while (await stream.ReadAsync() is { } response)
            responses.Add(response);
        return stream.End is (GrpcStatus.OK, _) && responses.Count > 0
            ? responses
            : throw new InvalidOperationException($"{method} ended with {stream.End}");
    }

    /// <inheritdoc/>
    public void Dispose() => _client.Dispose();
}
