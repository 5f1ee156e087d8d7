using System.IO.Pipelines;
using System.Threading.Tasks.Sources;
using EtcdNet.Epoll.Sockets;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace EtcdNet.Epoll.Protocol;

/// <summary>The response that a handler writes. <see cref="FrameWriter"/> encodes it as frames.</summary>
internal sealed class Http2Response(Http2Stream stream, FrameWriter output, ConnectionArrays arrays)
    : PipeWriter, IHttpResponseFeature, IHttpResponseBodyFeature, IHttpResponseTrailersFeature, IValueTaskSource<FlushResult>
{
    private readonly HeaderFields _headers = new();
    private readonly HeaderFields _trailers = new();
    private ManualResetValueTaskSourceCore<FlushResult> _flush = new() { RunContinuationsAsynchronously = true };
    private CancellationTokenRegistration _cancellation;
    private List<(Func<object, Task> Callback, object State)>? _onStarting;
    private List<(Func<object, Task> Callback, object State)>? _onCompleted;
    private Stream? _stream;
    private long _unflushed;

    public Http2Stream Owner => stream;

    /// <summary>The send state, which <see cref="FrameWriter"/> owns and guards with its lock.</summary>
    public SendState Send { get; } = new(arrays);

    public int StatusCode { get; set; } = StatusCodes.Status200OK;

    public string? ReasonPhrase { get; set; }

    public HeaderFields Headers => _headers;

    public HeaderFields Trailers => _trailers;

    IHeaderDictionary IHttpResponseFeature.Headers
    {
        get => _headers;
        set => throw new NotSupportedException();
    }

    IHeaderDictionary IHttpResponseTrailersFeature.Trailers
    {
        get => _trailers;
        set => throw new NotSupportedException();
    }

    public bool HasStarted { get; private set; }

    public bool HasTrailers => _trailers.Count > 0;

    public Stream Stream => _stream ??= AsStream(leaveOpen: true);

    Stream IHttpResponseFeature.Body
    {
        get => Stream;
        set => throw new NotSupportedException();
    }

    public PipeWriter Writer => this;

    public override bool CanGetUnflushedBytes => true;

    public override long UnflushedBytes => _unflushed;

    /// <summary>Resets the response for the next request.</summary>
    public void Reset(int window)
    {
        Clear();
        _unflushed = 0;
        (StatusCode, ReasonPhrase, HasStarted) = (StatusCodes.Status200OK, null, false);
        Send.Reset(window);
    }

    /// <summary>Drops the fields and callbacks of a response that has ended.</summary>
    public void Clear()
    {
        _headers.Reset();
        _trailers.Reset();
        (_onStarting, _onCompleted) = (null, null);
    }

    public void OnStarting(Func<object, Task> callback, object state) => (_onStarting ??= []).Add((callback, state));

    public void OnCompleted(Func<object, Task> callback, object state) => (_onCompleted ??= []).Add((callback, state));

    public void DisableBuffering()
    {
    }

    public Task SendFileAsync(string path, long offset, long? count, CancellationToken cancellationToken = default) =>
        SendFileFallback.SendFileAsync(Stream, path, offset, count, cancellationToken);

    /// <summary>Begins the response. As in Kestrel, the headers are sent with the next flush.</summary>
    public Task StartAsync(CancellationToken cancellationToken = default)
    {
        if (HasStarted)
            return Task.CompletedTask;
        if (_onStarting is not null)
            return StartSlowlyAsync();
        Freeze();
        return Task.CompletedTask;
    }

    /// <summary>Completes the response. No more bytes can be written.</summary>
    public async Task CompleteAsync()
    {
        await StartAsync().ConfigureAwait(false);
        stream.End();
    }

    /// <summary>Runs the OnCompleted callbacks. A failing callback does not prevent the others from running.</summary>
    public async Task RunCompletedAsync(Action<Exception> failed)
    {
        foreach ((Func<object, Task> callback, object state) in Enumerable.Reverse(_onCompleted ?? []))
        {
            try
            {
                await callback(state).ConfigureAwait(false);
            }
            catch (Exception error)
            {
                failed(error);
            }
        }
    }

    /// <summary>Whether any OnStarting or OnCompleted callbacks are registered.</summary>
    public bool HasCallbacks => _onStarting is not null || _onCompleted is not null;

    /// <summary>Marks the response as started and makes the headers read-only.</summary>
    public void Freeze()
    {
        HasStarted = true;
        _headers.IsReadOnly = true;
    }

    /// <summary>Responds with status 500, for a handler that failed before it started the response.</summary>
    public void Refuse()
    {
        _headers.Clear();
        DropUnflushed();
        StatusCode = StatusCodes.Status500InternalServerError;
        Freeze();
    }

    public override Memory<byte> GetMemory(int sizeHint = 0)
    {
        if (Send.IsDraining)
            output.ResumeWriting(Send);
        return Send.Body.GetMemory(sizeHint);
    }

    public override Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;

    public override void Advance(int bytes)
    {
        Send.Body.Advance(bytes);
        _unflushed += bytes;
    }

    public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
    {
        if (!HasStarted && _onStarting is not null)
            return FlushSlowlyAsync(cancellationToken);
        if (!HasStarted)
            Freeze();
        _flush.Reset();
        long bytes = TakeUnflushed();
        bool hasRoom = output.Write(this, bytes);
        // Sending now frees buffer space, so the handler can continue without a thread switch.
        if (LoopThread.Spend(bytes) && !hasRoom && output.IsAloneInQueue(this))
            output.Flush();
        else
            stream.Flush();
        if (hasRoom)
            return ValueTask.FromResult(new FlushResult(isCanceled: false, isCompleted: stream.IsAborted));
        if (cancellationToken.CanBeCanceled)
            _cancellation = cancellationToken.UnsafeRegister(static (self, token) => ((Http2Response)self!).GiveUp(token), this);
        return new ValueTask<FlushResult>(this, _flush.Version);
    }

    public override void CancelPendingFlush()
    {
        if (output.StopWaiting(this))
            _flush.SetResult(new FlushResult(isCanceled: true, isCompleted: false));
    }

    public override void Complete(Exception? exception = null)
    {
        // Nothing to do: the stream completes the response when the request ends.
    }

    /// <summary>Returns the number of bytes written since the last call.</summary>
    public long TakeUnflushed()
    {
        if (!HasBody)
            DropUnflushed();
        long bytes = _unflushed;
        _unflushed = 0;
        return bytes;
    }

    /// <summary>
    /// Completes a pending flush because space is available or the stream is closed. Called once for each flush that
    /// waits.
    /// </summary>
    public void Resume() => _flush.SetResult(new FlushResult(isCanceled: false, isCompleted: stream.IsAborted));

    FlushResult IValueTaskSource<FlushResult>.GetResult(short token)
    {
        _cancellation.Dispose();
        _cancellation = default;
        return _flush.GetResult(token);
    }

    ValueTaskSourceStatus IValueTaskSource<FlushResult>.GetStatus(short token) => _flush.GetStatus(token);

    void IValueTaskSource<FlushResult>.OnCompleted(Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
        _flush.OnCompleted(continuation, state, token, flags);

    private void GiveUp(CancellationToken token)
    {
        if (output.StopWaiting(this))
            _flush.SetException(new OperationCanceledException(token));
    }

    /// <summary>Whether the response may have a body. Clients treat a forbidden body as a stream error.</summary>
    private bool HasBody => !HttpMethods.IsHead(stream.Request.Method)
        && StatusCode is not (StatusCodes.Status204NoContent or StatusCodes.Status205ResetContent or StatusCodes.Status304NotModified);

    /// <summary>
    /// Discards the body. This is safe only while <see cref="FrameWriter"/> has not been given any of it.
    /// </summary>
    private void DropUnflushed()
    {
        Send.Body.Release();
        _unflushed = 0;
    }

    private async Task StartSlowlyAsync()
    {
        while (_onStarting is { Count: > 0 } callbacks)
        {
            (Func<object, Task> callback, object state) = callbacks[^1];
            callbacks.RemoveAt(callbacks.Count - 1);
            await callback(state).ConfigureAwait(false);
        }
        Freeze();
    }

    private async ValueTask<FlushResult> FlushSlowlyAsync(CancellationToken cancellationToken)
    {
        await StartSlowlyAsync().ConfigureAwait(false);
        return await FlushAsync(cancellationToken).ConfigureAwait(false);
    }
}
