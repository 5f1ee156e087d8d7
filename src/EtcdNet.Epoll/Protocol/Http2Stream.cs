using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http.Features;

namespace EtcdNet.Epoll.Protocol;

/// <summary>
/// One request and its response. The connection's reading side starts each request, which is over when its handler has
/// ended and its last frame was written. The object is then reused for a later request on the same connection, unless
/// it was aborted.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "A CancellationTokenSource without a timer holds nothing.")]
internal sealed class Http2Stream : IHttpRequestLifetimeFeature, IHttpResetFeature
{
    private readonly Http2Connection _connection;
    private readonly StreamFeatures _features;
    private readonly Action _processed;
    private readonly Lock _gate = new();
    private CancellationTokenSource? _aborting;
    private CancellationToken? _aborted;
    private TaskAwaiter _processing;
    private int _parts;

    public Http2Stream(Http2Connection connection, FrameWriter output)
    {
        _connection = connection;
        Request = new Http2Request(new RequestBody(connection.Memory, connection.Requests, Taken, connection.Arrays));
        Response = new Http2Response(this, output, connection.Arrays);
        Window = new ReceiveWindow(connection.StreamWindow);
        _features = connection.CreateFeatures(this);
        _processed = Processed;
    }

    public int Id => Receiving.Id;

    public ReceiveState Receiving { get; } = new();

    public Http2Request Request { get; }

    public Http2Response Response { get; }

    public ReceiveWindow Window { get; }

    /// <summary>
    /// Whether the request has not been queued to run yet. Until then, only the thread that reads the connection's
    /// frames accesses the stream.
    /// </summary>
    public bool IsWaiting { get; set; }

    /// <summary>Whether the client has disconnected or the stream was reset.</summary>
    public bool IsAborted { get; private set; }

    public CancellationToken RequestAborted
    {
        get
        {
            lock (_gate)
                return _aborted ??= IsAborted ? new CancellationToken(canceled: true) : (_aborting = new CancellationTokenSource()).Token;
        }
        set
        {
            lock (_gate)
                _aborted = value;
        }
    }

    /// <summary>Begins a request whose headers <see cref="Http2Request.Begin"/> has decoded.</summary>
    public void Begin(int id, int window)
    {
        Receiving.Begin(id, Request.DeclaredLength, Request.CanHaveBody);
        Response.Reset(window);
        Window.Reset();
        (_aborting, _aborted, IsAborted) = (null, null, false);
        // The request ends after two events: the handler has ended, and the last frame has been written.
        _parts = 2;
    }

    /// <summary>Runs the application until it completes or first awaits.</summary>
    public void Run()
    {
        if (IsAborted)
        {
            EndPart();
            return;
        }
        _processing = Process().GetAwaiter();
        if (_processing.IsCompleted)
            Processed();
        else
            _processing.UnsafeOnCompleted(_processed);
    }

    /// <summary>Finishes the request after the application has returned or thrown an exception.</summary>
    private void Processed(Exception? error)
    {
        if (Response.HasCallbacks)
            _ = FinishSlowlyAsync(error);
        else if (TryFinish(error))
            Leave(error);
    }

    /// <summary>Ends the response. The handler may keep running.</summary>
    public void End()
    {
        bool isClosed = _connection.Output.End(Response, Response.TakeUnflushed());
        _connection.FlushSoon();
        if (isClosed)
            Closed();
    }

    /// <summary>Asks the connection to send the response frames that have been written so far.</summary>
    public void Flush() => _connection.FlushSoon();

    /// <summary>Records that the response's last frame has been written, or that it never will be.</summary>
    public void Closed() => EndPart();

    public void Abort() => Reset((int)Http2Error.Internal);

    public void Reset(int errorCode)
    {
        // Even if the response is complete, a client that is still sending needs RST_STREAM to make it stop.
        bool isClientSending = !IsAborted && !Receiving.IsClosedByClient;
        int id = Id;
        Receiving.IsResetByServer = true;
        if (Cut(new ConnectionAbortedException("the server has reset the stream")) || isClientSending)
            _connection.ResetStream(id, (Http2Error)errorCode);
    }

    /// <summary>Aborts the stream. Returns false if its last frame was already written.</summary>
    /// <param name="error">The exception that a read of the request body throws.</param>
    public bool Cut(Exception error)
    {
        CancellationTokenSource? aborting;
        lock (_gate)
        {
            IsAborted = true;
            aborting = _aborting;
        }
        Request.Content.Abort(error);
        // Cancellation callbacks may be slow and must not delay reading, so they are queued. If the handler was waiting
        // for request data, the abort above has queued it first, and its read fails before the token is cancelled.
        if (aborting is not null)
            _connection.Requests.Schedule(cut => _connection.Cancel((CancellationTokenSource)cut!), aborting);
        if (!_connection.Output.Close(Response))
            return false;
        EndPart();
        return true;
    }

    /// <summary>Returns flow-control credit for bytes that the handler has read.</summary>
    public void Taken(int bytes)
    {
        int granted = Request.Content.IsComplete ? 0 : Window.Return(bytes);
        if (granted > 0)
        {
            _connection.Output.WriteWindowUpdate(Id, granted);
            _connection.FlushSoon();
        }
        _connection.Taken(bytes);
    }

    private Task Process()
    {
        try
        {
            return _features.ProcessRequestAsync();
        }
        catch (Exception error)
        {
            return Task.FromException(error);
        }
    }

    private void Processed()
    {
        Exception? error = null;
        try
        {
            _processing.GetResult();
        }
        catch (Exception thrown)
        {
            error = thrown;
        }
        _processing = default;
        Processed(error);
    }

    /// <summary>Finishes a response that has OnStarting or OnCompleted callbacks.</summary>
    private async Task FinishSlowlyAsync(Exception? error)
    {
        try
        {
            if (error is null)
                await Response.StartAsync().ConfigureAwait(false);
        }
        catch (Exception thrown)
        {
            error = thrown;
        }
        if (!TryFinish(error))
            return;
        await Response.RunCompletedAsync(_connection.HandlerFailed).ConfigureAwait(false);
        Leave(error);
    }

    /// <summary>
    /// Calls <c>Finish</c> on the handler's thread. If that throws, it closes the connection and returns false.
    /// </summary>
    private bool TryFinish(Exception? error)
    {
        try
        {
            Finish(error);
            return true;
        }
        catch (Exception unexpected)
        {
            _connection.Fail(unexpected);
            return false;
        }
    }

    /// <summary>Sends the rest of the response, or reports the handler's failure to the client.</summary>
    private void Finish(Exception? error)
    {
        // An exception caused by the client's disconnect is not a failure.
        if (error is not null && !(IsAborted && error is OperationCanceledException or IOException))
            _connection.HandlerFailed(error);
        if (error is not null && Response.HasStarted)
            Abort();
        else if (error is not null)
            Response.Refuse();
        else if (!Response.HasStarted)
            Response.Freeze();
        End();
    }

    private void Leave(Exception? error)
    {
        try
        {
            _features.DisposeContext(error);
            EndPart();
        }
        catch (Exception unexpected)
        {
            _connection.Fail(unexpected);
        }
    }

    private void EndPart()
    {
        if (Interlocked.Decrement(ref _parts) > 0)
            return;
        // Do not reuse a stream that was aborted or has a pending body read: either could affect the next request.
        bool isFree = !IsAborted && !Request.Content.IsAwaited;
        Request.Content.Close();
        Response.Send.Body.Release();
        // A stream that is kept for reuse must not keep the messages of its last request alive.
        if (isFree)
        {
            _features.Reset();
            Response.Clear();
        }
        _connection.StreamEnded(this, isFree);
    }
}
