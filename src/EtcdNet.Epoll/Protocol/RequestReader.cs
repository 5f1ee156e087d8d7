using Microsoft.AspNetCore.Connections;

namespace EtcdNet.Epoll.Protocol;

/// <summary>
/// Applies a client's frames to its streams (RFC 9113, sections 5.1 and 8.1): opens requests, delivers their bodies
/// and resets those that are malformed. As in grpc-go, no frame of an idle or closed stream harms the connection. Used
/// by one thread at a time.
/// </summary>
internal sealed class RequestReader(
    Http2Connection connection, StreamTable streams, ReceiveWindow window, TimeProvider clock)
{
    // The reasons for resetting a stream, which both transports log.
    public const string AfterEnd = "a frame follows the end of the request";
    public const string InvalidTrailers = "a second header block is not a trailer that ends the request";
    public const string NoIncrement = "a window increment of 0";
    public const string WindowExceeded = "the request exceeds its flow-control window";

    /// <summary>
    /// The maximum number of requests in a batch. A batch is the frames that are read together, before the handlers of
    /// their requests run.
    /// </summary>
    private const int BatchMax = 2048;

    /// <summary>
    /// The maximum number of stream window updates that SETTINGS frames may cause between two calls of
    /// <c>OnHeartbeat</c>. It bounds the CPU cost, because each new initial window updates every open stream.
    /// </summary>
    private const int WindowChangesMax = 1_000_000;

    private readonly HeaderDecoder _headers = new();
    private readonly List<Http2Stream> _arrived = [];
    private int _openedStreams;
    private int _windowChanges;
    private bool _hasReplied;

    public HeaderBlockBuffer Block { get; } = new(clock, connection.Arrays);

    /// <summary>The highest stream identifier that the client has used.</summary>
    public int LastStream { get; private set; }

    /// <summary>Whether the current batch has opened a request.</summary>
    public bool HasNewRequests => _arrived.Count > 0;

    /// <summary>
    /// Whether the next new stream can be processed. Reading pauses while a full batch of streams awaits dispatch, or
    /// while too many handlers of closed streams are still running.
    /// </summary>
    public bool CanOpenStream => _arrived.Count < BatchMax && !streams.IsFull;

    /// <summary>The error for a request with an old identifier. The client has lost track of its streams.</summary>
    public static Http2ConnectionException ReusedStream(int id) =>
        new(Http2Error.Protocol, $"a request on closed stream {id}");

    /// <summary>Returns whether frames were written in reply since the last call.</summary>
    public bool TakeHasReplied()
    {
        bool hasReplied = _hasReplied;
        _hasReplied = false;
        return hasReplied;
    }

    /// <summary>Holds handlers back until <see cref="EndBatch"/>, so that most of them find a complete body.</summary>
    public void BeginBatch() => connection.Requests.Hold();

    /// <summary>Runs the new requests, and the handlers that have received more of their bodies.</summary>
    public void EndBatch()
    {
        foreach (Http2Stream stream in _arrived)
        {
            stream.IsWaiting = false;
            connection.Requests.Add(stream);
        }
        _arrived.Clear();
        connection.Requests.Release();
    }

    public void OnHeaders(in FrameHeader header, ReadOnlySpan<byte> fragment)
    {
        if (header.Has(FrameFlags.EndHeaders))
            OnBlock(header, fragment);
        else
            Block.Add(header, fragment);
    }

    public void OnContinuation(in FrameHeader header, ReadOnlySpan<byte> fragment)
    {
        Block.Add(header, fragment);
        if (header.Has(FrameFlags.EndHeaders))
            OnBlock(Block.First, Block.Take());
    }

    /// <summary>Handles a DATA frame, whose padding has been removed from <paramref name="data"/>.</summary>
    public void OnData(in FrameHeader header, ReadOnlySpan<byte> data)
    {
        ReceiveState? state = Find(header, out Http2Stream? stream);
        if (!window.TryTake(header.Length))
            throw new Http2ConnectionException(Http2Error.FlowControl, "DATA exceeds the connection window");
        bool isLast = header.Has(FrameFlags.EndStream);
        if (state is null)
            RejectOnClosedStream(header.Stream, Http2Error.StreamClosed);
        if (state is null || !Accept(state, stream, data.Length, isLast) || stream is null)
        {
            connection.Taken(header.Length);
            return;
        }
        if (!stream.Window.TryTake(header.Length))
        {
            Reset(state, stream, Http2Error.FlowControl, WindowExceeded);
            connection.Taken(header.Length);
            return;
        }
        if (header.Length > data.Length)
            stream.Taken(header.Length - data.Length);
        Deliver(stream, data, isLast);
    }

    public void OnReset(in FrameHeader header)
    {
        if (Find(header, out Http2Stream? stream) is not { } state)
            return;
        state.IsClosedByClient = true;
        connection.Resets.Settle(state);
        stream?.Cut(new ConnectionResetException("the client has reset the stream"));
    }

    public void OnWindowUpdate(in FrameHeader header, int bytes)
    {
        ReceiveState? state = Find(header, out Http2Stream? stream);
        if (state is null && bytes == 0)
            RejectOnClosedStream(header.Stream, Http2Error.Protocol);
        if (state is null || state.IsResetByServer)
            return;
        if (bytes == 0)
        {
            Reset(state, stream, Http2Error.Protocol, NoIncrement);
            return;
        }
        bool isValid = stream is null
            ? (state.SendWindow += bytes) <= int.MaxValue
            : connection.Output.Grant(stream.Response, bytes);
        if (!isValid)
            Reset(state, stream, Http2Error.FlowControl, "the window of the stream is too large");
    }

    /// <summary>Applies a new SETTINGS_INITIAL_WINDOW_SIZE to the open streams.</summary>
    public void OnInitialWindow(int bytes)
    {
        if (Volatile.Read(ref _windowChanges) > WindowChangesMax)
            throw new Http2ConnectionException(Http2Error.EnhanceYourCalm, "the initial window changes too often");
        Http2Stream[] open = streams.All;
        Interlocked.Add(ref _windowChanges, open.Length);
        if (!connection.Output.SetInitialWindow(bytes, open))
            throw new Http2ConnectionException(Http2Error.FlowControl, "the window of an open stream is too large");
    }

    /// <summary>Resets the count for <c>WindowChangesMax</c>. Any thread may call this.</summary>
    public void OnHeartbeat() => Volatile.Write(ref _windowChanges, 0);

    private void OnBlock(FrameHeader header, ReadOnlySpan<byte> block)
    {
        Block.StopTimeout();
        if (header.Stream > LastStream)
            Open(header.Stream, block, hasBody: !header.Has(FrameFlags.EndStream));
        else
            OnTrailers(header, block);
    }

    private void Open(int id, ReadOnlySpan<byte> block, bool hasBody)
    {
        LastStream = id;
        if (!streams.TryTakeSpare(out Http2Stream? stream))
            stream = new Http2Stream(connection, connection.Output);
        Http2Request request = stream.Request;
        request.Begin(block, _headers, hasBody);
        stream.Begin(id, connection.Output.InitialWindow);
        (Http2Error error, string? reason) = Admit(stream);
        if (error == Http2Error.EnhanceYourCalm)
            connection.ReportLimit(Http2Request.TooLarge);
        // The last permitted stream is reported too, because a correct client waits instead of exceeding the limit.
        else if (_openedStreams - connection.Output.ClosedStreams >= connection.MaxStreams - 1)
            connection.ReportLimit(StreamTable.AtLimit);
        if (error != Http2Error.None)
        {
            Reset(stream.Receiving, null, error, reason);
            if (hasBody)
                streams.Remember(stream.Receiving);
            return;
        }
        _openedStreams++;
        request.CombineRepeatedFields();
        if (!hasBody)
            request.Content.ReceiveComplete(default);
        stream.IsWaiting = true;
        _arrived.Add(stream);
    }

    /// <summary>Adds a stream to the table, or returns the reason to reject it.</summary>
    private (Http2Error Error, string? Reason) Admit(Http2Stream stream)
    {
        Http2Request request = stream.Request;
        if (request.IsTooLarge)
            return (Http2Error.EnhanceYourCalm, Http2Request.TooLarge);
        if (request.Problem is { } problem)
            return (Http2Error.Protocol, problem);
        if (_openedStreams - connection.Output.ClosedStreams >= connection.MaxStreams)
            return (Http2Error.RefusedStream, StreamTable.AtLimit);
        return streams.TryAdd(stream) ? default : (Http2Error.EnhanceYourCalm, Http2Request.TooLarge);
    }

    /// <summary>Trailers are validated and dropped. They end the body, and they may change the HPACK table.</summary>
    private void OnTrailers(in FrameHeader header, ReadOnlySpan<byte> block)
    {
        var validator = new TrailerValidator();
        bool isLast = header.Has(FrameFlags.EndStream);
        bool hasValidFields = _headers.Decode(block, validator);
        ReceiveState? state = Find(header, out Http2Stream? stream);
        if (state is null || state.IsResetByServer || (state.IsClosedByClient && stream is not { IsAborted: false }))
        {
            if (hasValidFields && validator.IsRequest)
                throw ReusedStream(header.Stream);
            state?.IsClosedByClient |= isLast;
            return;
        }
        if (!hasValidFields || !validator.IsValid || !isLast)
            Reset(state, stream, Http2Error.Protocol, InvalidTrailers);
        if (Accept(state, stream, 0, isLast) && stream is not null)
            Deliver(stream, default, isLast);
    }

    /// <summary>
    /// Checks a chunk of the request body against the stream's state and content-length, and records it. Returns false
    /// if the chunk must be dropped. An invalid chunk also resets the stream.
    /// </summary>
    private bool Accept(ReceiveState state, Http2Stream? stream, int bytes, bool isLast)
    {
        bool wasClosed = state.IsClosedByClient;
        if (isLast)
            state.IsClosedByClient = true;
        if (state.IsResetByServer)
            return false;
        if (!wasClosed && state.TryCount(bytes, isLast))
        {
            _hasReplied |= connection.Resets.Settle(state);
            return true;
        }
        // A frame that follows the client's own reset is not logged, because real clients send it.
        if (wasClosed)
            Reset(state, stream, Http2Error.StreamClosed, stream is { IsAborted: false } ? AfterEnd : null);
        else
            Reset(state, stream, Http2Error.Protocol, "the body does not match content-length");
        return false;
    }

    private void Deliver(Http2Stream stream, ReadOnlySpan<byte> data, bool isLast)
    {
        RequestBody body = stream.Request.Content;
        if (isLast && stream.IsWaiting && body.IsUntouched)
            body.ReceiveComplete(data);
        else if (!body.Receive(data, isLast))
            connection.Taken(data.Length);
    }

    /// <summary>Returns the state of a frame's stream, or null if that is idle or no longer known.</summary>
    private ReceiveState? Find(in FrameHeader header, out Http2Stream? stream)
    {
        // Fast path: the frame usually belongs to the request that was just opened.
        stream = _arrived is [.., var last] && last.Id == header.Stream ? last : null;
        return stream?.Receiving ?? streams.Find(header.Stream, out stream);
    }

    /// <summary>
    /// Resets a closed stream whose state is unknown, and remembers it so that it is reset only once. Does nothing if
    /// the stream is idle, or if the client may have sent the frame before it learned that the server had ended it.
    /// </summary>
    private void RejectOnClosedStream(int id, Http2Error error)
    {
        if (id > LastStream || (id & 1) == 0 || streams.MayBeForgotten(id))
            return;
        var state = new ReceiveState();
        state.Begin(id, contentLength: null, hasBody: false);
        Reset(state, null, error, reason: null);
        streams.Remember(state);
    }

    private void Reset(ReceiveState state, Http2Stream? stream, Http2Error error, string? reason)
    {
        if (reason is not null)
            connection.ReportError(reason, closesConnection: false);
        state.IsResetByServer = true;
        connection.Resets.Settle(state);
        stream?.Cut(new ConnectionAbortedException($"the client has violated the protocol ({error} error)"));
        connection.Output.WriteReset(state.Id, error);
        _hasReplied = true;
    }

    private sealed class TrailerValidator : IHeaderReceiver
    {
        private RequestHead _head;

        public bool IsValid { get; private set; } = true;

        /// <summary>Whether the block would be a valid request.</summary>
        public bool IsRequest
        {
            get
            {
                _head.Complete(invalidName: null, hasBody: true, allowsProtocol: false);
                return _head.Problem is null;
            }
        }

        public void OnHeader(string name, string value)
        {
            _head.Add(name, value);
            IsValid &= !name.StartsWith(':') && FieldRules.IsAllowedInRequest(name, value);
        }
    }
}
