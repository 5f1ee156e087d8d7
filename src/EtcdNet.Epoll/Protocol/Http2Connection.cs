using System.Buffers;
using System.IO.Pipelines;
using System.Net;
using System.Text;
using EtcdNet.Epoll.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;

namespace EtcdNet.Epoll.Protocol;

/// <summary>
/// The server side of an HTTP/2 connection (RFC 9113), on top of a Kestrel transport that provides sockets and TLS.
/// <see cref="FrameReader"/> parses the client's frames, <see cref="FrameWriter"/> writes the responses, and
/// <see cref="RequestQueue"/> runs the requests.
/// </summary>
internal sealed class Http2Connection : IThreadPoolWorkItem
{
    /// <summary>The default of <see cref="Http2ServerOptions.StreamWindowBytes"/>.</summary>
    public const int StreamWindowBytes = 768 << 10;

    /// <summary>The default of <see cref="Http2ServerOptions.ConnectionWindowBytes"/>.</summary>
    public const int WindowBytes = 64 << 20;

    /// <summary>The time that a client has to read the final frames before the connection is aborted.</summary>
    private static readonly TimeSpan s_finalFlushTimeout = TimeSpan.FromSeconds(5);

    private readonly ConnectionContext _connection;
    private readonly Http2ServerOptions _options;
    private readonly Func<Http2Stream, Http2Connection, StreamFeatures> _createFeatures;
    private readonly StreamTable _streams;
    private readonly RequestReader _requestReader;
    private readonly FrameReader _reader;
    private readonly Keepalive _keepalive;
    private readonly ReceiveWindow _window;
    private readonly TaskCompletionSource _drained = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private IHttpConnectionFeature? _ends;
    private volatile Http2ConnectionException? _error;
    private int _isFlushScheduled;
    private bool _isDraining;
    private volatile bool _isClosing;
    private volatile bool _isClosed;

    public Http2Connection(
        ConnectionContext connection, Http2ServerOptions options, IPingPolicy? pings, ConnectionArrays arrays,
        Func<Http2Stream, Http2Connection, StreamFeatures> createFeatures)
    {
        (_connection, _options, _createFeatures, Arrays) = (connection, options, createFeatures, arrays);
        Memory = connection.Features.Get<IMemoryPoolFeature>()?.MemoryPool ?? MemoryPool<byte>.Shared;
        Output = new FrameWriter(options, pings, ConnectionSender.For(connection), connection.Abort, arrays);
        Requests = new RequestQueue(Output.Flush, Fail);
        Resets = new DeferredResets(Output);
        _window = new ReceiveWindow(Window);
        _streams = new StreamTable(options.MaxConcurrentStreams, options.SpareStreams, arrays);
        _keepalive = new Keepalive(options, connection, Output, _streams);
        _requestReader = new RequestReader(this, _streams, _window, options.TimeProvider);
        _reader = new FrameReader(this, _requestReader, pings);
    }

    public FrameWriter Output { get; }

    public RequestQueue Requests { get; }

    public DeferredResets Resets { get; }

    public IFeatureCollection Features => _connection.Features;

    /// <summary>The local and remote addresses of the connection.</summary>
    public IHttpConnectionFeature Ends => _ends ??= new HttpConnectionFeature
    {
        ConnectionId = _connection.ConnectionId,
        LocalIpAddress = (_connection.LocalEndPoint as IPEndPoint)?.Address,
        LocalPort = (_connection.LocalEndPoint as IPEndPoint)?.Port ?? 0,
        RemoteIpAddress = (_connection.RemoteEndPoint as IPEndPoint)?.Address,
        RemotePort = (_connection.RemoteEndPoint as IPEndPoint)?.Port ?? 0,
    };

    public MemoryPool<byte> Memory { get; }

    public ConnectionArrays Arrays { get; }

    public int Window => _options.ConnectionWindowBytes;

    public int StreamWindow => _options.StreamWindowBytes;

    public int MaxStreams => _options.MaxConcurrentStreams;

    public void ReportLimit(string description) => _options.OnLimit?.Invoke(description);

    public void ReportError(string reason, bool closesConnection) =>
        _options.OnProtocolError?.Invoke(_connection.RemoteEndPoint, reason, closesConnection);

    /// <summary>Creates the features through which the application sees the requests of a stream.</summary>
    public StreamFeatures CreateFeatures(Http2Stream stream) => _createFeatures(stream, this);

    /// <summary>
    /// Serves the connection until the client disconnects or violates the protocol, or until the server is closing and
    /// all calls have ended.
    /// </summary>
    public async Task RunAsync()
    {
        _connection.Features.Get<IConnectionHeartbeatFeature>()
            ?.OnHeartbeat(static self => ((Http2Connection)self).OnHeartbeat(), this);
        _reader.WritePreface();
        Output.Flush();
        CancellationToken requested =
            Features.Get<IConnectionLifetimeNotificationFeature>()?.ConnectionClosedRequested ?? default;
        // These callbacks can send GOAWAY, so register them only after the preface, which must be sent first.
        await using (requested.UnsafeRegister(static self => ((Http2Connection)self!).BeginDraining(), this))
        await using (_options.Draining.UnsafeRegister(static self => ((Http2Connection)self!).BeginDraining(), this))
        await using (_options.Closing.UnsafeRegister(static self => ((Http2Connection)self!).CloseWhenIdle(), this))
        {
            Exception? error = await ReadAsync().ConfigureAwait(false);
            await EndAsync(error).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Sends the written frames: immediately if there is only one stream, and otherwise batched with the output of
    /// other streams.
    /// </summary>
    public void FlushSoon()
    {
        if (Requests.IsRunning)
            return;
        if (_streams.Count <= 1)
            Output.Flush();
        else if (Interlocked.Exchange(ref _isFlushScheduled, 1) == 0)
            LoopThread.RunSoon(this);
    }

    void IThreadPoolWorkItem.Execute()
    {
        Volatile.Write(ref _isFlushScheduled, 0);
        try
        {
            Output.Flush();
        }
        catch (Exception error)
        {
            Fail(error);
        }
    }

    /// <summary>Returns connection window credit for request bytes that were read or discarded.</summary>
    public void Taken(int bytes)
    {
        int granted = _window.Return(bytes);
        if (granted == 0)
            return;
        Output.WriteWindowUpdate(0, granted);
        FlushSoon();
    }

    /// <summary>Sends RST_STREAM.</summary>
    public void ResetStream(int stream, Http2Error error)
    {
        Output.WriteReset(stream, error);
        FlushSoon();
    }

    /// <summary>Removes a stream whose handler has ended and whose last frame was written.</summary>
    /// <param name="stream">The stream.</param>
    /// <param name="isFree">Whether the stream object can be reused.</param>
    public void StreamEnded(Http2Stream stream, bool isFree)
    {
        // The rest of the request will not be read, so ask the client to stop sending.
        if (!stream.Receiving.IsClosedByClient && !stream.IsAborted
            && !(stream.Request.Content.IsUntouched && Resets.TryAdd(stream.Receiving)))
        {
            ResetStream(stream.Id, Http2Error.None);
        }
        if (_streams.Remove(stream, isFree) > 0)
            return;
        if (_isClosed)
            _drained.TrySetResult();
        else if (_isClosing)
            _connection.Transport.Input.CancelPendingRead();
    }

    /// <summary>Reports an unhandled exception from a handler.</summary>
    public void HandlerFailed(Exception error) => _options.OnError?.Invoke(error);

    /// <summary>Reports an unexpected exception and closes the connection, whose state is no longer reliable.</summary>
    public void Fail(Exception error)
    {
        HandlerFailed(error);
        // The stream that failed may never be removed, so do not wait for all streams to end.
        _drained.TrySetResult();
        _connection.Abort(new ConnectionAbortedException("internal error", error));
    }

    /// <summary>
    /// Cancels the token of an aborted request. Exceptions from its callbacks are reported, so that they do not
    /// terminate the process.
    /// </summary>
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

    private void OnHeartbeat()
    {
        if (_isClosed)
            return;
        _keepalive.Beat();
        _requestReader.OnHeartbeat();
        if (Resets.WriteAll())
            Output.Flush();
        if (_error is not null || !_requestReader.Block.IsOverdue)
            return;
        _error = new Http2ConnectionException(Http2Error.EnhanceYourCalm, HeaderBlockBuffer.TimedOut);
        _connection.Transport.Input.CancelPendingRead();
    }

    private void BeginDraining()
    {
        if (Interlocked.Exchange(ref _isDraining, true))
            return;
        Resets.Stop();
        // A GOAWAY with the maximum stream ID tells the client that its streams in flight will still be served.
        Output.WriteGoAway(int.MaxValue, Http2Error.None, []);
        Output.Flush();
    }

    private void CloseWhenIdle()
    {
        _isClosing = true;
        _connection.Transport.Input.CancelPendingRead();
    }

    /// <summary>Reads until the input ends. Returns the error that broke the connection, if any.</summary>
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
                    consumed += ReadFrames(ref left);
                    while (_error is null && _reader.IsPaused)
                    {
                        await WaitForCapacityAsync().ConfigureAwait(false);
                        consumed += ReadFrames(ref left);
                    }
                }
                finally
                {
                    input.AdvanceTo(left.Start, read.Buffer.End);
                }
                if (_error is not null)
                    return _error;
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

    /// <summary>Waits until the client has read its responses, and handlers of closed streams have ended.</summary>
    private async Task WaitForCapacityAsync()
    {
        await Output.WaitForReplyCapacityAsync().ConfigureAwait(false);
        await _streams.WhenNotFullAsync().WaitAsync(_connection.ConnectionClosed).ConfigureAwait(false);
    }

    /// <summary>
    /// Parses bytes that come directly from the socket, bypassing the input pipe, and returns how many it consumed. The
    /// remaining bytes go into the pipe, which wakes <see cref="ReadAsync"/>.
    /// </summary>
    private int ReadBypassed(ReadOnlyMemory<byte> bytes)
    {
        var left = new ReadOnlySequence<byte>(bytes);
        return _isClosing ? 0 : (int)ReadFrames(ref left);
    }

    /// <summary>Returns the number of bytes consumed. On failure it sets <see cref="_error"/> and returns 0.</summary>
    private long ReadFrames(ref ReadOnlySequence<byte> bytes)
    {
        if (_error is not null)
            return 0;
        long length = bytes.Length;
        try
        {
            _keepalive.Heard();
            _reader.Read(ref bytes);
            if (_reader.TakeHasReplied())
                Output.Flush();
            return length - bytes.Length;
        }
        catch (Http2ConnectionException error)
        {
            _error = error;
        }
        catch (Exception error)
        {
            HandlerFailed(error);
            _drained.TrySetResult();
            _error = new Http2ConnectionException(Http2Error.Internal, "internal error");
        }
        return 0;
    }

    private async Task EndAsync(Exception? error)
    {
        _isClosed = true;
        if (error is Http2ConnectionException { Error: Http2Error.EnhanceYourCalm })
            ReportLimit(error.Message);
        if (error is Http2ConnectionException { Error: not Http2Error.Internal })
            ReportError(error.Message, closesConnection: true);
        bool isHeard = error is null or Http2ConnectionException;
        if (isHeard)
            SendFinalGoAway(error as Http2ConnectionException);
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
            await Output.FlushAllAsync().WaitAsync(s_finalFlushTimeout).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            _connection.Abort();
        }
    }

    /// <summary>Sends GOAWAY without waiting for the calls to end, because a handler may be slow.</summary>
    private void SendFinalGoAway(Http2ConnectionException? broken)
    {
        byte[] text = Encoding.Latin1.GetBytes(broken?.Message ?? "");
        Output.WriteGoAway(_requestReader.LastStream, broken?.Error ?? Http2Error.None, text);
        Output.Flush();
    }
}
