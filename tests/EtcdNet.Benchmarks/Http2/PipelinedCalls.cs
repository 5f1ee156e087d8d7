using System.Collections.Concurrent;
using System.Net.Security;
using EtcdNet.Testing.Clients;
using Google.Protobuf;

namespace EtcdNet.Benchmarks.Http2;

/// <summary>
/// Starts calls to one method without waiting for earlier ones. One thread may send; a dedicated thread handles the
/// responses.
/// </summary>
internal sealed class PipelinedCalls : IFrameSink, IDisposable
{
    // etcd rejects writes while 5,000 are waiting to be applied.
    private const int InFlightMax = 1500;
    private const int RefillBytes = 64 << 20;

    private readonly ConcurrentDictionary<int, Call> _calls = [];
    private readonly LoadConnection _connection;
    private readonly string _path;
    private readonly Task _reading;
    private int _inFlight;

    public PipelinedCalls(Uri server, string path, SslClientAuthenticationOptions? tls)
    {
        (_connection, _path) = (LoadConnection.Connect(server, path, tls), path);
        _reading = Task.Factory.StartNew(
            Read, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
    }

    /// <summary>The number of unary calls that have not ended.</summary>
    public int InFlight => Volatile.Read(ref _inFlight);

    /// <summary>Whether another call of up to 16 KiB can start.</summary>
    public bool HasRoom => InFlight < InFlightMax && _connection.Room >= 16 << 10;

    /// <summary>Queues a call until the next <see cref="Flush"/>. A stream stays open for its responses.</summary>
    public void Start(IMessage request, MessageReader.Handler handler, bool isStream = false)
    {
        Interlocked.Add(ref _inFlight, isStream ? 0 : 1);
        int stream = _connection.Open();
        _calls[stream] = new Call(handler, isStream);
        _connection.Send(stream, GrpcFrames.Encode(request), last: !isStream);
    }

    /// <summary>Sends the queued calls, and throws if a call or its handler has failed.</summary>
    public void Flush()
    {
        if (_reading.IsCompleted)
            _reading.GetAwaiter().GetResult();
        _connection.Flush();
    }

    public void OnData(int stream, ReadOnlySpan<byte> bytes)
    {
        Call call = _calls[stream];
        call.Reader.Add(bytes, call.Handler);
        if (call.Bytes / RefillBytes != (call.Bytes += bytes.Length) / RefillBytes)
            _connection.Refill(stream, RefillBytes);
    }

    public void OnEnd(int stream)
    {
        if (!_calls.TryRemove(stream, out Call? call))
            return;
        // An error has no body, only a status in the headers.
        if (call.Bytes == 0 || call.IsStream)
            throw new IOException($"a call of {_path} failed");
        Interlocked.Decrement(ref _inFlight);
    }

    public void Dispose() => _connection.Dispose();

    private void Read()
    {
        while (_connection.Read(this))
        {
        }
        throw new IOException($"the server closed the connection for {_path}");
    }

    private sealed record Call(MessageReader.Handler Handler, bool IsStream)
    {
        public MessageReader Reader { get; } = new();

        public long Bytes { get; set; }
    }
}
