using System.Diagnostics;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Memory;
using EtcdNet.Transport.Dispatch;
using Grpc.AspNetCore.Server;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Net.Http.Headers;

namespace EtcdNet.Transport;

/// <summary>
/// The context of one call, for its handler and the <c>IGrpcObserver</c>. It provides what
/// <see cref="ServerCallContext"/> lacks, such as cancellation at server shutdown, and reads single headers without
/// copying all of them. It must not be used after the handler's task has ended.
/// </summary>
/// <remarks>Grpc.AspNetCore uses it as both the service instance and the request's service provider.</remarks>
public sealed partial class GrpcCall : IServiceProvidersFeature, IServiceProvider
{
    private const int Http2Cancel = 8;

    private readonly HostState _host;
    private readonly long _startedAt = Stopwatch.GetTimestamp();
    private readonly TimeSpan? _timeout;
    private readonly IHeaderDictionary _headers;
    private readonly IHttpRequestLifetimeFeature _lifetime;
    private volatile HttpContext? _http;
    private ServerCallContext? _context;
    private Status? _rejection;
    private CancellationTokenSource? _ended;
    private CancellationTokenSource? _expiry;
    private GrpcOutput? _output;
    private volatile bool _hasLeft;

    internal GrpcCall(
        HostState host, GrpcMethod method, HttpContext http, IHeaderDictionary headers, GrpcConnection? connection,
        TimeSpan? timeout)
    {
        (_host, Method, _http, Connection, _timeout) = (host, method, http, connection, timeout);
        _headers = headers;
        // Fetch the feature now: any thread may ask for its token later, and HttpContext's feature cache is not
        // thread-safe.
        _lifetime = (IHttpRequestLifetimeFeature)http.Features[typeof(IHttpRequestLifetimeFeature)]!;
        if (IsStream)
            Ended();
    }

    /// <summary>The method called.</summary>
    public GrpcMethod Method { get; }

    /// <summary>When the call started, in <see cref="Stopwatch"/> ticks.</summary>
    public long StartedAt => _startedAt;

    /// <summary>The time until the deadline: zero or negative once it has passed, and null if there is none.</summary>
    public TimeSpan? TimeLeft => _timeout is { } timeout ? timeout - Stopwatch.GetElapsedTime(_startedAt) : null;

    /// <summary>
    /// Fires when the deadline has passed, even if the client is gone. It is the only timer of the call's deadline, and
    /// is created on first use. Its registrations end with the call.
    /// </summary>
    public CancellationToken Expiry
    {
        get
        {
            if (_timeout is null)
                return default;
            ThrowIfEnded();
            return (Volatile.Read(ref _expiry) ?? Publish(ref _expiry, StartTimer())).Token;
        }
    }

    /// <summary>
    /// Fires when the client is gone, the deadline has passed or, for long-lived calls, the host stops.
    /// </summary>
    public CancellationToken Cancellation
    {
        get
        {
            // After the call has ended, the token could belong to another call.
            ThrowIfEnded();
            return EndsByItself ? Ended().Token : _lifetime.RequestAborted;
        }
    }

    /// <summary>
    /// The connection of the call. For a <see cref="GrpcLoopback"/> call it is that of the originating request, or null
    /// if that request has none.
    /// </summary>
    public GrpcConnection? Connection { get; }

    /// <summary>The peer as <c>address:port</c>; <c>@</c> for a unix socket without a name.</summary>
    public string Peer => Connection?.Peer ?? "@";

    /// <summary>The client's TLS certificate, or null (no TLS, or none sent).</summary>
    public X509Certificate2? ClientCertificate => Http.Features.Get<ITlsConnectionFeature>()?.ClientCertificate;

    /// <summary>
    /// Arbitrary state of the handler, which the observer can read when the call has ended. Initially null.
    /// </summary>
    public object? State { get; set; }

    /// <summary>Arbitrary state of the observer for the duration of the call. Initially null.</summary>
    public object? ObserverState { get; set; }

    /// <summary>
    /// The response of a unary call, for the observer. Null if there was none or it was sent in chunks.
    /// </summary>
    public object? Answer { get; internal set; }

    /// <summary>The encoded size of the response of a unary call, or 0 if there was none.</summary>
    public long ResponseBytes => _output?.Size ?? AnswerSize;

    /// <summary>
    /// Sends the responses of a stream, or the response of a <see cref="GrpcMethod.LargeUnary"/> method.
    /// </summary>
    public GrpcOutput Output => _output ?? throw new InvalidOperationException($"{Method.Path} returns its response");

    /// <summary>Whether the handler has called <see cref="Reject"/>.</summary>
    public bool IsRejected => _context is not null && _rejection is not null;

    internal Status? Rejection => _rejection;

    IServiceProvider IServiceProvidersFeature.RequestServices
    {
        get => this;
        set => throw new NotSupportedException();
    }

    internal HttpContext Http => _http ?? throw new ObjectDisposedException(nameof(GrpcCall), "the call has ended");

    /// <summary>Whether part of a message has been sent, and the rest has not.</summary>
    internal bool IsTorn => IsAnswerPending || _output is { Missing: > 0 };

    /// <summary>Whether the stream was reset or the connection has closed.</summary>
    public bool IsAborted => _lifetime.RequestAborted.IsCancellationRequested;

    private bool IsOverdue => TimeLeft <= TimeSpan.Zero;

    private bool IsStream => Method.Kind != MethodType.Unary;

    /// <summary>Whether a deadline or a shutdown can cancel the call, in addition to a client disconnect.</summary>
    private bool EndsByItself => Method.IsLongLived || _timeout is not null;

    /// <summary>
    /// Returns the value of a request header, decoded as Latin-1, or null if it is absent. If the header is repeated,
    /// the first value is returned, because etcd uses that one.
    /// </summary>
    public string? Metadata(string name)
    {
        ThrowIfEnded();
        return _headers.TryGetValue(name, out var value) && value.Count > 0 ? value[0] : null;
    }

    /// <summary>
    /// Fails the call of a <see cref="GrpcMethod.LargeUnary"/> method without the cost of an exception. The handler
    /// must then return null.
    /// </summary>
    public void Reject(StatusCode code, string message) => _rejection = new Status(code, message);

    /// <summary>Reports messages of the request stream to the observer.</summary>
    internal void MessagesRead(int count) => _host.Observer?.StreamMessagesRead(this, count);

    /// <summary>Throws if the call has ended, because its request and response objects may have been reused.</summary>
    internal void ThrowIfEnded() => _ = Http;

    /// <summary>
    /// Determines why Grpc.AspNetCore rejected a message. Returns null if the client has disconnected.
    /// </summary>
    internal Status? FindRequestError() =>
        IsAborted ? null : RequestError.Find(Http, _host.Options.MaxReceiveMessageSize);

    object? IServiceProvider.GetService(Type serviceType) => serviceType == typeof(GrpcCall) ? this : null;

    /// <summary>
    /// Returns the exception to throw after reading the request stream has failed. If the client has disconnected, it
    /// cancels the call and returns null.
    /// </summary>
    internal Exception? ReadingBroke(Exception error)
    {
        if (_host.IsStopping || (error is OperationCanceledException && !IsAborted))
            return error as OperationCanceledException
                ?? new OperationCanceledException("the client's stream broke", error);
        _hasLeft = true;
        _ended?.Cancel();
        return null;
    }

    /// <summary>
    /// Prepares the call just before its handler runs: sets up the output and the response's content type, and throws
    /// if the deadline has already passed.
    /// </summary>
    internal void Enter(ServerCallContext context, IServerStreamWriter<OutgoingMessage>? responses)
    {
        _context = context;
        if (responses is not null)
            _output = new GrpcOutput(this, responses, _host.Observer);
        // The deadline may have passed before its timer has fired.
        if (IsOverdue)
            throw new RpcException(new Status(StatusCode.DeadlineExceeded, GrpcErrorMessages.DeadlineExceeded));
        // As in grpc-go, the response has the content subtype of the request (application/grpc+proto).
        if (Metadata(HeaderNames.ContentType) is { } type and not GrpcHost.ContentType
            && ClientText.IsPlain(type))
            Http.Response.ContentType = type;
    }

    /// <summary>Returns the status of a streaming call whose handler returned without an exception.</summary>
    internal Status Finished()
    {
        if (_hasLeft)
            return IsOverdue ? new Status(StatusCode.DeadlineExceeded, GrpcErrorMessages.DeadlineExceeded)
                : new Status(StatusCode.Cancelled, GrpcErrorMessages.Canceled);
        if (IsTorn)
            throw new InvalidOperationException($"the handler of {Method.Path} has not finished its last message");
        if (Method.Kind == MethodType.DuplexStreaming)
            _ended!.Token.ThrowIfCancellationRequested(); // a cancelled call must not be reported as a success
        return Status.DefaultSuccess;
    }

    /// <summary>Maps an exception from the handler to the status for the client.</summary>
    internal Status Failed(Exception error)
    {
        // Determine the status before the abort below, which would make every error look like a client cancellation.
        Status status = EndedFromOutside(error) ?? _host.StatusOf(Method, error);
        // Reset the stream so that the client does not mistake a partial message for a complete one. Clients report
        // the code CANCEL after their deadline as a deadline, and the code of an abort as an internal error.
        if (IsTorn && status.StatusCode == StatusCode.DeadlineExceeded
            && Http.Features.Get<IHttpResetFeature>() is { } stream)
            stream.Reset(Http2Cancel);
        else if (IsTorn)
            _lifetime.Abort();
        return status;
    }

    /// <summary>Reports the final status to the observer and releases the request.</summary>
    internal void End()
    {
        Status status = _rejection ?? _context?.Status ?? StatusOfRejectedRequest();
        _host.Observer?.CallHandled(this, status.StatusCode, status.Detail ?? "", Stopwatch.GetElapsedTime(_startedAt));
        _ended?.Dispose();
        _expiry?.Dispose();
        _http = null;
        // Kestrel's pooled streams keep the call reachable after its messages have left the memory budget.
        (State, ObserverState, Answer) = (null, null, null);
        ReleaseMemory();
    }

    /// <summary>
    /// Returns the call's cancellation source. It is created on first use, because most calls have a deadline but
    /// finish without ever needing the token. Safe to call from any thread.
    /// </summary>
    private CancellationTokenSource Ended()
    {
        if (Volatile.Read(ref _ended) is { } known)
            return known;
        CancellationToken aborted = _lifetime.RequestAborted;
        CancellationTokenSource made = Method.IsLongLived && _timeout is not null
            ? CancellationTokenSource.CreateLinkedTokenSource(aborted, _host.Stopping, Expiry)
            : CancellationTokenSource.CreateLinkedTokenSource(aborted, Method.IsLongLived ? _host.Stopping : Expiry);
        return Publish(ref _ended, made);
    }

    private CancellationTokenSource StartTimer()
    {
        TimeSpan? left = TimeLeft;
        TimeSpan delay = left <= TimeSpan.Zero ? TimeSpan.Zero // creates a cancelled source
            : left <= GrpcTimeout.LongestTimer ? left.Value + GrpcTimeout.TimerError
            : Timeout.InfiniteTimeSpan;
        return new CancellationTokenSource(delay, _host.Options.TimeProvider);
    }

    /// <summary>Stores a source and returns it, or returns the one that another thread has stored first.</summary>
    private static CancellationTokenSource Publish(ref CancellationTokenSource? place, CancellationTokenSource made)
    {
        if (Interlocked.CompareExchange(ref place, made, null) is not { } first)
            return made;
        made.Dispose();
        return first;
    }

    /// <summary>
    /// Returns the status for an exception that a deadline, disconnect, shutdown or lack of memory has caused, or null.
    /// </summary>
    private Status? EndedFromOutside(Exception error)
    {
        if (IsOverdue)
            return new Status(StatusCode.DeadlineExceeded, GrpcErrorMessages.DeadlineExceeded, error);
        if (_hasLeft || IsAborted)
            return new Status(StatusCode.Cancelled, GrpcErrorMessages.Canceled, error);
        // A shutdown must not be reported as Canceled: etcd's Go clients retry every call that ends with that status,
        // even a write that was applied.
        if (_host.IsStopping && (Method.IsLongLived || error is OperationCanceledException))
            return new Status(StatusCode.Unavailable, _host.Options.ShutdownMessage, error);
        if (error is MemoryBudgetException)
            return OverBudget();
        return error is OperationCanceledException
            ? new Status(StatusCode.Cancelled, GrpcErrorMessages.Canceled, error) : null;
    }

    /// <summary>Returns the status of a request that Grpc.AspNetCore rejected before the handler ran.</summary>
    private Status StatusOfRejectedRequest()
    {
        Status status = Http.Features.Get<IServerCallContextFeature>()?.ServerCallContext.Status
            ?? new Status(StatusCode.Internal, "");
        // Keep a status that our marshaller produced. Such a status has an exception attached and is not Unknown, the
        // code that Grpc.AspNetCore uses for unexpected errors.
        if (status.DebugException is not null && status.StatusCode != StatusCode.Unknown)
            return status;
        Status fault = FindRequestError() ?? new Status(StatusCode.Cancelled, GrpcErrorMessages.Canceled);
        StatusFields.WriteHeaders(Http.Response, fault);
        return fault;
    }
}
