using System.Runtime.CompilerServices;
using System.Text;
using EtcdNet.Grpc;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Health;
using EtcdNet.Protocol.V3electionpb;
using EtcdNet.Protocol.V3lockpb;
using EtcdNet.Server.Calls;
using EtcdNet.Server.Consensus;
using EtcdNet.Server.Consensus.Proposals;
using EtcdNet.Server.Consensus.Stalls;
using EtcdNet.Server.Metrics;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;

namespace EtcdNet.Hosting.Rpc;

/// <summary>Runs the checks that precede every service call, like etcd's interceptors.</summary>
internal sealed class CallGate(
    ServerMetrics metrics, IConsensusStatus status, Divergence divergence, MemberProgress progress)
{
    private const string UnknownVersion = "unknown";
    private static readonly UTF8Encoding s_utf8 = new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);
    private static readonly HashSet<string> s_learnerStreams = ["/etcdserverpb.Maintenance/Snapshot", "/grpc.health.v1.Health/Watch"];
    private readonly ReturningCalls _returning = new(TimeProvider.System);

    /// <summary>Returns whether the member is new and has seen a peer with other data.</summary>
    public Func<bool> LacksKnownData { get; init; } = static () => false;

    /// <summary>Whether client certificates are verified and identify users (<c>--client-cert-auth</c>).</summary>
    public bool CertificatesAreUsers { get; init; }

    /// <summary>Enforces the client limits; null without a policy file.</summary>
    public LimitGate? Limits { get; init; }

    /// <summary>Creates a unary method that runs these checks and the client limits before its handler.</summary>
    public GrpcMethod Unary<TRequest, TResponse>(
        string path, MessageParser<TRequest> parser, Func<TRequest, CallContext, ValueTask<TResponse>> handler,
        GrpcMessageReader<TRequest>? reader = null)
        where TRequest : class, IMessage<TRequest>, new()
        where TResponse : class, IMessage<TResponse>, new() =>
        Limits is { } limits
            ? GrpcMethod.LargeUnary<TRequest, TResponse>(
                path, parser,
                (request, call) => limits.UnaryAsync(request, call, Enter(call, request), handler), reader)
            : GrpcMethod.Unary<TRequest, TResponse>(
                path, parser, (request, call) => handler(request, Enter(call, request)), reader);

    /// <summary>
    /// Counts a unary call by client version. Rejects it if this learner, diverged or stalled member cannot serve it,
    /// or if it requires a leader while the leader is unknown.
    /// </summary>
    /// <exception cref="EtcdException">
    /// InvalidClientAPIVersion, NotSupportedForLearner, NoLeader, or the member has diverged or is stalled.
    /// </exception>
    public CallContext Enter(GrpcCall call, IMessage request)
    {
        string version = VersionOf(call);
        bool isGoClient = version != UnknownVersion;
        metrics.CountClientRequest(version, stream: false);
        var context = new GrpcCallContext(call, CertificatesAreUsers)
        {
            Request = request,
            // A waiter would lose its place in the queue, so it does not leave for what may only be a slow election.
            Redirected = progress.NextRedirect(isGoClient && request is not (LockRequest or CampaignRequest)),
        };
        call.State = context;
        if ((divergence.IsFound ? Divergence.Error : LacksKnownData() ? RejectedCalls.NotAdmitted : null) is { } error
            && !RejectedCalls.IsInspection(request) && request is not (AuthenticateRequest or AuthStatusRequest))
            throw RejectedCalls.Retriable(request, isGoClient, error);
        if (Redirects(isGoClient) && RejectedCalls.IsRedirected(request)
            && !(isGoClient && _returning.IsRetry(KeyOf(call, request), call.TimeLeft)))
            throw Counted(RejectedCalls.Retriable(request, isGoClient, MemberProgress.Error));
        if (status.IsLearner && !IsServedByLearner(request))
            throw EtcdError.NotSupportedForLearner.ToException();
        if (status.Leader == 0 && context.RequireLeader)
            throw EtcdError.NoLeader.ToException();
        return context;
    }

    /// <summary>
    /// Counts a stream, and rejects it if this learner, diverged or stalled member cannot serve it. The stream itself
    /// handles leader loss.
    /// </summary>
    /// <exception cref="EtcdException">InvalidClientAPIVersion, NotSupportedForLearner, or a divergence.</exception>
    public CallContext EnterStream(GrpcCall call, string path)
    {
        string version = VersionOf(call);
        bool isGoClient = version != UnknownVersion;
        metrics.CountClientRequest(version, stream: true);
        if (LacksKnownData() && !RejectedCalls.IsReflection(path))
            throw RejectedCalls.NotAdmitted.ToException();
        if (divergence.IsFound && !s_learnerStreams.Contains(path) && !RejectedCalls.IsReflection(path))
            throw Divergence.Error.ToException();
        if (status.IsLearner && !s_learnerStreams.Contains(path))
            throw EtcdError.NotSupportedForLearner.ToException();
        // Renewals may work during a redirection. The service ends the stream if they do not.
        if (path == "/etcdserverpb.Lease/LeaseKeepAlive")
            return new GrpcCallContext(call, CertificatesAreUsers)
            { CurrentRedirect = () => CurrentRedirect(isGoClient) };
        var context = new GrpcCallContext(call, CertificatesAreUsers)
        { Redirected = progress.NextRedirect(isGoClient) };
        if (!Redirects(isGoClient) || s_learnerStreams.Contains(path) || RejectedCalls.IsReflection(path))
            return context;
        if (!isGoClient || !_returning.IsReopened(KeyOf(call, path)))
            throw Counted(MemberProgress.Error.ToException());
        // A client that requires a leader prefers an error to a stream without events.
        return context.RequireLeader && progress.Redirect != Redirect.Lossy
            ? throw Counted(EtcdError.NoLeader.ToException())
            : context;
    }

    private static int KeyOf(GrpcCall call, object what) =>
        HashCode.Combine(RuntimeHelpers.GetHashCode(call.Connection), what.GetType(), what);

    private CancellationToken CurrentRedirect(bool isGoClient)
    {
        CancellationToken next = progress.NextRedirect(isGoClient);
        return Redirects(isGoClient) ? new CancellationToken(canceled: true) : next;
    }

    private bool Redirects(bool isGoClient) => progress.Redirect switch
    {
        Redirect.None => false,
        Redirect.Behind => true,
        _ => isGoClient,
    };

    private EtcdException Counted(EtcdException error)
    {
        progress.CountRedirectedCall();
        return error;
    }

    private static bool IsServedByLearner(IMessage request) =>
        request is StatusRequest or RangeRequest { Serializable: true } or HealthCheckRequest or HealthListRequest
            or SessionRequest or OverviewRequest or ActivityRequest or ClientsRequest or BackupsRequest;

    // Returns the client-api-version header. It becomes a metric label, so it must be valid UTF-8. etcd 3.6 rejects
    // invalid values; 3.5 panics.
    private static string VersionOf(GrpcCall call)
    {
        string? version = call.Metadata("client-api-version");
        if (version is null)
            return UnknownVersion;
        if (Ascii.IsValid(version))
            return version;
        try
        {
            return s_utf8.GetString(Encoding.Latin1.GetBytes(version));
        }
        catch (DecoderFallbackException)
        {
            throw EtcdError.InvalidClientAPIVersion.ToException();
        }
    }
}
