using System.Buffers;
using System.IO.Pipelines;
using System.Net;
using System.Text;
using EtcdNet.Grpc.Hosting;
using EtcdNet.Grpc.Transport;
using EtcdNet.Grpc.Transport.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;

namespace EtcdNet.Grpc.Http2;

/// <summary>
/// The server's side of an HTTP/2 connection (RFC 9113), above Kestrel's transport, which carries sockets and TLS. <see cref="FrameReader"/> understands
/// what the client sends, <see cref="FrameWriter"/> writes the answers, and <see cref="RequestQueue"/> runs the requests.
/// </summary>
internal sealed class Http2Connection : IThreadPoolWorkItem
{
    /// <summary>What a client may send on one stream before its handler reads.</summary>
    public const int StreamWindowBytes = 768 << 10;

    /// <summary>The same for all streams together.</summary>
    public const int WindowBytes = 1 << 20;

    /// <summary>Time that a client has to take the last words.</summary>
    private static readonly TimeSpan s_farewell = TimeSpan.FromSeconds(5);

    private readonly ConnectionContext _connection;
    private readonly HostState _host;
    private readonly StreamTable _streams = new();
    private readonly FrameReader _reader;
    private readonly Keepalive _keepalive;
    private readonly ReceiveWindow _window = new(WindowBytes);
    private readonly TaskCompletionSource _drained = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private IHttpConnectionFeature? _ends;
    private Exception? _bypassError;
    private int _isFlushAsked;
    private volatile bool _isClosing;
    private volatile bool _isClosed;

    public Http2Connection(ConnectionContext connection, ConnectionState state, HostState host, GrpcApplication application)
    {
        (_connection, _host, Application) = (connection, host, application);
        Memory = connection.Features.Get<IMemoryPoolFeature>()?.MemoryPool ?? MemoryPool<byte>.Shared;
        Output = new FrameWriter(state, ConnectionSender.For(connection, state.IsCleartext), connection.Abort);
        Requests = new RequestQueue(Output.Flush);
        _keepalive = new Keepalive(host.Options, connection, Output, _streams);
        _reader = new FrameReader(this, _streams, Requests, _window, new PingPolicy(host.Options, state));
    }

    public GrpcApplication Application { get; }

    public FrameWriter Output { get; }

    public RequestQueue Requests { get; }

    public IFeatureCollection Features => _connection.Features;

    /// <summary>Where both ends are.</summary>
    public IHttpConnectionFeature Ends => _ends ??= new HttpConnectionFeature
    {
        ConnectionId = _connection.ConnectionId,
        LocalIpAddress = (_connection.LocalEndPoint as IPEndPoint)?.Address,
        LocalPort = (_connection.LocalEndPoint as IPEndPoint)?.Port ?? 0,
        RemoteIpAddress = (_connection.RemoteEndPoint as IPEndPoint)?.Address,
        RemotePort = (_connection.RemoteEndPoint as IPEndPoint)?.Port ?? 0,
    };

    public MemoryPool<byte> Memory { get; }

    /// <summary>Whether something was written a moment ago, and waits for what others are about to write.</summary>
    public bool IsFlushAsked => Volatile.Read(ref _isFlushAsked) != 0;

    public int MaxStreams => _host.Options.MaxConcurrentStreams;

    /// <summary>Serves until the client leaves, breaks the protocol, or is asked to leave and its calls have ended.</summary>
    public async Task RunAsync()
    {
        _connection.Features.Get<IConnectionHeartbeatFeature>()?.OnHeartbeat(static self => ((Keepalive)self).Beat(), _keepalive);
        _reader.Greet();
        Output.Flush();
        // From here on: the client hears the greeting before the farewell.
        await using (_host.Draining.UnsafeRegister(static self => ((Http2Connection)self!).AskToLeave(), this))
        await using (_host.Closing.UnsafeRegister(static self => ((Http2Connection)self!).CloseWhenIdle(), this))
        {
            Exception? error = await ReadAsync().ConfigureAwait(false);
            await EndAsync(error).ConfigureAwait(false);
        }
    }

    /// <summary>Sends what has been written: at once for a lone call, with what others are about to write for many.</summary>
    public void FlushSoon()
    {
        if (Requests.IsRunning)
            return;
        if (_streams.Count <= 1)
            Output.Flush();
        else if (Interlocked.Exchange(ref _isFlushAsked, 1) == 0)
            LoopThread.RunSoon(this);
    }

    void IThreadPoolWorkItem.Execute()
    {
        Volatile.Write(ref _isFlushAsked, 0);
        Output.Flush();
    }

    /// <summary>So many bytes of requests have been read, or never will be.</summary>
    public void Taken(int bytes)
    {
        int granted = _window.Return(bytes);
        if (granted == 0)
            return;
        Output.WriteWindowUpdate(0, granted);
        FlushSoon();
    }

    /// <summary>Tells the client that a stream is over.</summary>
    public void ResetStream(int stream, Http2Error error)
    {
        Output.WriteReset(stream, error);
        FlushSoon();
    }

    /// <summary>The handler has ended, and the last frame was written.</summary>
    /// <param name="stream">Which one.</param>
    /// <param name="isRequestComplete">Whether the client has sent all of its request.</param>
    /// <param name="isFree">Whether nobody holds it any more.</param>
    public void StreamEnded(Http2Stream stream, bool isRequestComplete, bool isFree)
    {
        // The client may stop sending: nobody reads it.
        if (!isRequestComplete && !stream.IsAborted)
            ResetStream(stream.Id, Http2Error.None);
        if (_streams.Remove(stream, isFree) > 0)
            return;
        if (_isClosed)
            _drained.TrySetResult();
        else if (_isClosing)
            _connection.Transport.Input.CancelPendingRead();
    }

    /// <summary>A handler threw what no handler should.</summary>
    public void HandlerFailed(Exception error) => _host.RequestFailed(error);

    /// <summary>Tells those who listen that a request was cut. What they throw must not end the process.</summary>
    public void Cancel(CancellationTokenSource request)
    {
        try
        {
            request.Cancel();
        }
        catch (AggregateException error)
        {
            HandlerFailed(error);
        }
    }

    private void AskToLeave()
    {
        // Streams that are under way to here are served too.
        Output.WriteGoAway(int.MaxValue, Http2Error.None, []);
        Output.Flush();
    }

    private void CloseWhenIdle()
    {
        _isClosing = true;
        _connection.Transport.Input.CancelPendingRead();
    }

    /// <summary>Reads until there is nothing more to read. Gives what broke the connection.</summary>
    private async Task<Exception?> ReadAsync()
    {
        PipeReader input = _connection.Transport.Input;
        PipeBypass? bypass = (_connection.Transport as SocketConnection)?.Bypass;
        bypass?.Reader = ReadBypassed;
        try
        {
            for (long consumed = 0; !_isClosing || _streams.Count > 0;)
            {
                bypass?.Open(consumed);
                ReadResult read;
                try
                {
                    read = await input.ReadAsync().ConfigureAwait(false);
                }
                finally
                {
                    await (bypass?.CloseAsync() ?? Task.CompletedTask).ConfigureAwait(false);
                }
                ReadOnlySequence<byte> left = read.Buffer;
                try
                {
                    if (_bypassError is not null)
                        return _bypassError;
                    consumed += ReadFrames(ref left);
                }
                finally
                {
                    input.AdvanceTo(left.Start, read.Buffer.End);
                }
                await Output.RoomForRepliesAsync().ConfigureAwait(false);
                if (read.IsCompleted)
                    return new ConnectionResetException("the client has closed the connection");
            }
            return null;
        }
        catch (Exception error)
        {
            return error;
        }
    }

    /// <summary>Whatever may have to wait, or ends the connection, is left to <see cref="ReadAsync"/>.</summary>
    private int ReadBypassed(ReadOnlyMemory<byte> bytes)
    {
        Prefetcher.FetchWithParts(this, Prefetcher.ConnectionBytes);
        if (_isClosing || _bypassError is not null || !Output.HasRoomForReplies)
            return 0;
        try
        {
            var left = new ReadOnlySequence<byte>(bytes);
            return (int)ReadFrames(ref left);
        }
        catch (Exception error)
        {
            // The bytes go into the pipe, which ends the wait for it.
            _bypassError = error;
            return 0;
        }
    }

    /// <summary>Gives how many bytes were used.</summary>
    private long ReadFrames(ref ReadOnlySequence<byte> bytes)
    {
        long length = bytes.Length;
        _keepalive.Heard();
        _reader.Read(ref bytes);
        if (_reader.TakeHasReplied())
            Output.Flush();
        return length - bytes.Length;
    }

    private async Task EndAsync(Exception? error)
    {
        _isClosed = true;
        bool isHeard = error is null or Http2ConnectionException;
        if (isHeard)
            SayWhy(error as Http2ConnectionException);
        var reason = error as ConnectionResetException ?? new ConnectionResetException("the connection has ended", error!);
        foreach (Http2Stream stream in _streams.All)
            stream.Cut(reason);
        if (_streams.Count == 0)
            _drained.TrySetResult();
        await _drained.Task.ConfigureAwait(false);
        if (!isHeard)
            return;
        try
        {
            await Output.FlushAllAsync().WaitAsync(s_farewell).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            _connection.Abort();
        }
    }

    /// <summary>Before the calls have ended: a handler may take its time.</summary>
    private void SayWhy(Http2ConnectionException? broken)
    {
        Output.WriteGoAway(_reader.LastStream, broken?.Error ?? Http2Error.None, Encoding.Latin1.GetBytes(broken?.Message ?? ""));
        Output.Flush();
    }
}
