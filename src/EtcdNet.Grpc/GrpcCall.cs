using System.Diagnostics;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Grpc.Hosting;
using EtcdNet.Grpc.Transport;
using Google.Protobuf;
using Grpc.AspNetCore.Server;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Net.Http.Headers;

namespace EtcdNet.Grpc;

/// <summary>
/// One call, as its handler and the observer see it: what <see cref="ServerCallContext"/> does not know (the end of the server), or not without
/// copying all headers. It is the handler's until the handler's task ends and must not be used later.
/// </summary>
/// <remarks>For the package it is the service that the call runs on, and the whole scope of services that it finds it in.</remarks>
public sealed class GrpcCall : IServiceProvidersFeature, IServiceProvider
{
    private readonly HostState _host;
    private readonly long _startedAt = Stopwatch.GetTimestamp();
    private readonly TimeSpan? _timeout;
    private readonly WorkQueues _queues;
    private readonly IHeaderDictionary _headers;
    private readonly IHttpRequestLifetimeFeature _lifetime;
    private volatile HttpContext? _http;
    private ServerCallContext? _context;
    private Status? _rejection;
    private CancellationTokenSource? _ended;
    private GrpcOutput? _output;
    private volatile bool _hasLeft;

    internal GrpcCall(HostState host, GrpcMethod method, HttpContext http, TimeSpan? timeout)
    {
        (_host, Method, _http, _timeout) = (host, method, http, timeout);
        _headers = http.Request.Headers;
        // HttpContext caches its features without a lock, and any thread may ask for the token.
        _lifetime = http.Features.GetRequiredFeature<IHttpRequestLifetimeFeature>();
        _queues = host.Options.Transport.CurrentQueues;
        if (IsStream)
            Ended();
    }

    /// <summary>
    /// Runs something short where this call was read and its neighbours are, as its answer: no thread has to be woken for it. What takes longer is executed
    /// once more, by another thread at the same time, and has to give that what is left. Null when any thread of the pool would do.
    /// </summary>
    public Action<IThreadPoolWorkItem>? Post => _queues.Post;

    /// <summary>
    /// As <see cref="Post"/>, but when the requests that have come with this one are read, as far as that does not take long: for what can be done for all of them at once.
    /// </summary>
    public Action<IThreadPoolWorkItem>? PostLast => _queues.PostLast;

    /// <summary>The method called.</summary>
    public GrpcMethod Method { get; }

    /// <summary>Time until the client stops waiting, not above zero when it has; null for no deadline.</summary>
    public TimeSpan? TimeLeft => _timeout is { } timeout ? timeout - Stopwatch.GetElapsedTime(_startedAt) : null;

    /// <summary>
    /// Fires when the client is gone, the deadline has passed or, for long-lived calls, the host stops.
    /// </summary>
    public CancellationToken Cancellation
    {
        get
        {
            // Later it would be the token of another call.
            ThrowIfEnded();
            return EndsByItself ? Ended().Token : _lifetime.RequestAborted;
        }
    }

    /// <summary>The peer as <c>address:port</c>; <c>@</c> for a unix socket without a name.</summary>
    public string Peer => Http.Features.Get<ConnectionState>()?.Peer ?? "@";

    /// <summary>The client's TLS certificate, or null (no TLS, or none sent).</summary>
    public X509Certificate2? ClientCertificate => Http.Features.Get<ITlsConnectionFeature>()?.ClientCertificate;

    /// <summary>Free for the handler; the observer finds it there when the call has ended. Null at the beginning.</summary>
    public object? State { get; set; }

    /// <summary>Free for the observer, from the start of the call to its end. Null at the beginning.</summary>
    public object? ObserverState { get; set; }

    /// <summary>The answer of a unary call, for the observer when the call has ended; null when there was none, or it was sent in pieces.</summary>
    public object? Answer { get; internal set; }

    /// <summary>Size of the answer of a unary call, encoded; 0 when there was none.</summary>
    public long AnswerBytes => (Answer as IMessage)?.CalculateSize() ?? _output?.Size ?? 0;

    /// <summary>
    /// Sends the responses of a stream, or the response of a <see cref="GrpcMethod.LargeUnary"/> method.
    /// </summary>
    public GrpcOutput Output => _output ?? throw new InvalidOperationException($"{Method.Path} returns its response");

    IServiceProvider IServiceProvidersFeature.RequestServices
    {
        get => this;
        set => throw new NotSupportedException();
    }

    internal HttpContext Http => _http ?? throw new ObjectDisposedException(nameof(GrpcCall), "the call has ended");

    /// <summary>Whether part of a message has been sent, and the rest has not.</summary>
    internal bool IsTorn => _output is { Missing: > 0 };

    /// <summary>Whether the stream was reset or the connection has closed.</summary>
    internal bool IsAborted => _lifetime.RequestAborted.IsCancellationRequested;

    private bool IsOverdue => TimeLeft <= TimeSpan.Zero;

    private bool IsStream => Method.Kind != MethodType.Unary;

    /// <summary>Whether more can cancel it than its client's leaving.</summary>
    private bool EndsByItself => Method.IsLongLived || _timeout is not null;

    /// <summary>
    /// The value of a request header with one character for each byte, or null. Of several values it returns the
    /// first, which is the one that etcd uses.
    /// </summary>
    public string? Metadata(string name)
    {
        ThrowIfEnded();
        return _headers.TryGetValue(name, out var value) && value.Count > 0 ? value[0] : null;
    }

    /// <summary>After the call, its request and response objects may belong to another one.</summary>
    internal void ThrowIfEnded() => _ = Http;

    /// <summary>Finds out why the package rejected a message. Null if the client has gone.</summary>
    internal Status? FindRequestFault() =>
        IsAborted ? null : RequestFault.Find(Http, _host.Options.MaxReceiveMessageSize);

    object? IServiceProvider.GetService(Type serviceType) => serviceType == typeof(GrpcCall) ? this : null;

    /// <summary>What it means that there is nothing more to read of a stream's requests. Null: the client has left, and the call is cancelled.</summary>
    internal Exception? ReadingBroke(Exception error)
    {
        if (_host.IsStopping || (error is OperationCanceledException && !IsAborted))
            return error as OperationCanceledException ?? new OperationCanceledException("the client's stream broke", error);
        _hasLeft = true;
        _ended?.Cancel();
        return null;
    }

    /// <summary>
    /// Waits until the client has sent all of a single request. The package would decompress and parse the message as
    /// soon as it arrives and then hold the result, which can be far larger, for as long as the stream stays open.
    /// </summary>
    /// <returns>False if the call was rejected instead.</returns>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    internal async ValueTask<bool> AwaitRequestAsync()
    {
        try
        {
            PipeReader body = Http.Request.BodyReader;
            while (_rejection is null)
            {
                if (!body.TryRead(out ReadResult read))
                    read = await body.ReadAsync(Cancellation).ConfigureAwait(false);
                if (!read.IsCompleted)
                    _rejection = RequestFault.OfIncomplete(read.Buffer, _host.Options.MaxReceiveMessageSize);
                body.AdvanceTo(read.Buffer.Start, read.Buffer.End);
                if (read.IsCompleted)
                    return true;
            }
        }
        catch (Exception error) when (error is IOException or InvalidOperationException or OperationCanceledException)
        {
            _rejection = EndedFromOutside(error) ?? new Status(StatusCode.Cancelled, GrpcTexts.Canceled);
        }
        StatusFields.Reject(Http.Response, _rejection.Value);
        return false;
    }

    /// <summary>The package has read what the handler needs to begin.</summary>
    internal void Enter(ServerCallContext context, IServerStreamWriter<OutgoingMessage>? responses)
    {
        _context = context;
        if (responses is not null)
            _output = new GrpcOutput(this, responses, _host.Observer);
        // The timer may not have come to it yet.
        if (IsOverdue)
            throw new RpcException(new Status(StatusCode.DeadlineExceeded, GrpcTexts.DeadlineExceeded));
        // As grpc-go does: the answer has the subtype of the request (application/grpc+proto).
        if (Metadata(HeaderNames.ContentType) is { } type and not GrpcApplication.ContentType
            && ClientText.IsPlain(type))
            Http.Response.ContentType = type;
    }

    /// <summary>What it means that the handler of a stream has ended without an exception.</summary>
    internal Status Finished()
    {
        if (_hasLeft)
            return IsOverdue ? new Status(StatusCode.DeadlineExceeded, GrpcTexts.DeadlineExceeded) : new Status(StatusCode.Cancelled, GrpcTexts.Canceled);
        if (IsTorn)
            throw new InvalidOperationException($"the handler of {Method.Path} has not finished its last message");
        if (Method.Kind == MethodType.DuplexStreaming)
            _ended!.Token.ThrowIfCancellationRequested(); // it may have ended for that, and the client must not take it for a success
        return Status.DefaultSuccess;
    }

    /// <summary>What an exception of the handler means to the client.</summary>
    internal Status Failed(Exception error)
    {
        // Before the abort, which would make every error look like a cancellation by the client.
        Status status = EndedFromOutside(error) ?? _host.StatusOf(Method, error);
        // The client must not take part of a message for the whole.
        if (IsTorn)
            _lifetime.Abort();
        return status;
    }

    /// <summary>Tells how the call ended and lets go of the request.</summary>
    internal void End()
    {
        Status status = _rejection ?? _context?.Status ?? NeverBegun();
        _host.Observer?.CallHandled(this, (GrpcStatusCode)status.StatusCode, status.Detail ?? "", Stopwatch.GetElapsedTime(_startedAt));
        _ended?.Dispose();
        _http = null;
    }

    /// <summary>Made when somebody listens: most calls have a deadline, and are answered without anybody waiting for it. Any thread.</summary>
    private CancellationTokenSource Ended()
    {
        if (Volatile.Read(ref _ended) is { } known)
            return known;
        CancellationToken stopping = Method.IsLongLived ? _host.Stopping : default;
        var made = CancellationTokenSource.CreateLinkedTokenSource(_lifetime.RequestAborted, stopping);
        TimeSpan? left = TimeLeft;
        if (left <= TimeSpan.Zero)
            made.Cancel();
        else if (left <= GrpcTimeout.LongestTimer)
            made.CancelAfter(left.Value + GrpcTimeout.TimerError);
        if (Interlocked.CompareExchange(ref _ended, made, null) is not { } first)
            return made;
        made.Dispose();
        return first;
    }

    /// <summary>Whatever a handler throws once its call has been ended from outside is a consequence of that.</summary>
    private Status? EndedFromOutside(Exception error)
    {
        if (IsOverdue)
            return new Status(StatusCode.DeadlineExceeded, GrpcTexts.DeadlineExceeded, error);
        if (_hasLeft || IsAborted)
            return new Status(StatusCode.Cancelled, GrpcTexts.Canceled, error);
        // Never Canceled: Go clients of etcd retry every call that ends with it, even a write that was applied.
        if (_host.IsStopping && (Method.IsLongLived || error is OperationCanceledException))
            return new Status(StatusCode.Unavailable, _host.Options.ShutdownMessage, error);
        return error is OperationCanceledException ? new Status(StatusCode.Cancelled, GrpcTexts.Canceled, error) : null;
    }

    /// <summary>The package refused the request before there was anything to run.</summary>
    private Status NeverBegun()
    {
        Status status = Http.Features.Get<IServerCallContextFeature>()?.ServerCallContext.Status ?? new Status(StatusCode.Internal, "");
        // With an exception it is ours (see GrpcMethod), but for Unknown: that is the package's for what it did not expect.
        if (status.DebugException is not null && status.StatusCode != StatusCode.Unknown)
            return status;
        Status fault = FindRequestFault() ?? new Status(StatusCode.Cancelled, GrpcTexts.Canceled);
        StatusFields.WriteHeaders(Http.Response, fault);
        return fault;
    }
}
