using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http.Features;

namespace EtcdNet.Http2.Protocol;

/// <summary>
/// One request and its answer. Used again for later requests of its connection, unless it was cut: the connection's reading side begins each, and it is
/// over when its handler has ended and its last frame was written.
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
        Request = new Http2Request(new RequestBody(connection.Memory, connection.Requests, Taken));
        Response = new Http2Response(this, output);
        _features = connection.CreateFeatures(this);
        _processed = Processed;
    }

    public int Id => Receiving.Id;

    public ReceiveState Receiving { get; } = new();

    public Http2Request Request { get; }

    public Http2Response Response { get; }

    public ReceiveWindow Window { get; } = new(Http2Connection.StreamWindowBytes);

    /// <summary>Only the connection's reading side knows it yet.</summary>
    public bool IsWaiting { get; set; }

    /// <summary>The client has left, or the stream was cut.</summary>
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
        // The handler, and the last frame.
        _parts = 2;
    }

    /// <summary>Runs the application until it waits or has ended.</summary>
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

    /// <summary>The application is done.</summary>
    /// <param name="error">What it has thrown.</param>
    private void Processed(Exception? error)
    {
        if (Response.NeedsTime)
            _ = FinishSlowlyAsync(error);
        else if (TryFinish(error))
            Leave(error);
    }

    /// <summary>The handler has no more to say. It may go on.</summary>
    public void End()
    {
        bool isClosed = _connection.Output.End(Response, Response.TakeUnflushed());
        _connection.FlushSoon();
        if (isClosed)
            Closed();
    }

    /// <summary>Sends what has been written.</summary>
    public void Flush() => _connection.FlushSoon();

    /// <summary>The last frame has been written, or none will be.</summary>
    public void Closed() => EndPart();

    public void Abort() => Reset((int)Http2Error.Internal);

    public void Reset(int errorCode)
    {
        // After a complete response, the client still has to learn that it can stop sending.
        bool isClientSending = !IsAborted && !Receiving.IsClosedByClient;
        int id = Id;
        Receiving.IsResetByServer = true;
        if (Cut(new ConnectionAbortedException("the server has reset the stream")) || isClientSending)
            _connection.ResetStream(id, (Http2Error)errorCode);
    }

    /// <summary>Ends it without an answer. False when the last frame was written before.</summary>
    /// <param name="error">For the handler that reads.</param>
    public bool Cut(Exception error)
    {
        CancellationTokenSource? aborting;
        lock (_gate)
        {
            IsAborted = true;
            aborting = _aborting;
        }
        Request.Content.Abort(error);
        // Who listens may take its time, and the connection must be read from. A handler that waited for the next request comes first: it ends by itself.
        if (aborting is not null)
            _connection.Requests.Schedule(cut => _connection.Cancel((CancellationTokenSource)cut!), aborting);
        if (!_connection.Output.Close(Response))
            return false;
        EndPart();
        return true;
    }

    /// <summary>The handler has read something, which makes room for more.</summary>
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

    /// <summary>Somebody wants to be asked before the headers leave, or told when all is done.</summary>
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

    /// <summary>Returns false if the connection has failed. This runs on the handler's thread.</summary>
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

    /// <summary>Sends what is left of the answer, or that there is none.</summary>
    private void Finish(Exception? error)
    {
        // That the client has left is no failure.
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
        // Who still reads, or has yet to hear that the stream was cut, must not come upon the next request.
        bool isFree = !IsAborted && !Request.Content.IsAwaited;
        Request.Content.Close();
        Response.Send.Body.Release();
        // One that waits for its next request keeps no messages of its last one.
        if (isFree)
        {
            _features.Reset();
            Response.Clear();
        }
        _connection.StreamEnded(this, isFree);
    }
}
