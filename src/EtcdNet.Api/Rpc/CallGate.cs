using System.Text;
using EtcdNet.Core;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Consensus;
using EtcdNet.Core.Consensus.Stalls;
using EtcdNet.Core.Metrics;
using EtcdNet.Core.Serving;
using EtcdNet.Memory;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Tls;
using EtcdNet.Transport;
using Google.Protobuf;
using Grpc.Core;

namespace EtcdNet.Api.Rpc;

/// <summary>
/// Runs the checks that precede every service call, like etcd's interceptors. They compare the member's
/// <see cref="ServingState"/> with the call's <see cref="RpcTraits"/>. A rejected call has not run.
/// </summary>
internal sealed class CallGate(ServerMetrics metrics, RunningMember member, TimeProvider time)
{
    private const string UnknownVersion = "unknown";
    private const string HealthServiceName = "grpc.health.v1.Health";
    private static readonly TimeSpan s_reopenDelay = TimeSpan.FromMilliseconds(100);
    private static readonly UTF8Encoding s_utf8 =
        new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);
    private static readonly EtcdError s_overBudget = new(GrpcStatus.Unavailable, MemoryBudgetException.Text);
    private static readonly EtcdError s_onlyMonitoring = new(GrpcStatus.PermissionDenied, MonitoringCertificate.Denial);

    // The Go client repeats a write on its next endpoint only after an error with exactly this message.
    private static readonly EtcdError s_notExecuted = new(GrpcStatus.Unavailable, "there is no connection available");

    // Returns the traits of an empty request, for each unary method.
    private readonly Dictionary<string, Func<RpcTraits>> _traitsOf = [];

    /// <summary>How long a call waits for a joining member, and the age at which a connection can drain.</summary>
    public required TimeSpan RequestTimeout { get; init; }

    /// <summary>Decides how early clients are redirected.</summary>
    public required ConsensusOptions Options { get; init; }

    /// <summary>Whether client certificates are verified and identify users (<c>--client-cert-auth</c>).</summary>
    public bool CertificatesAreUsers { get; init; }

    /// <summary>Enforces the client limits; null without a policy file.</summary>
    public required LimitGate? Limits { get; init; }

    private bool RedirectsEarly => Options.RedirectsEarly;

    private ServingState State => member.Serving.State;

    /// <summary>Creates a unary method that runs these checks and the client limits before its handler.</summary>
    /// <param name="path">The method's path.</param>
    /// <param name="parser">Parses the request.</param>
    /// <param name="traits">Returns the traits of a request.</param>
    /// <param name="handler">Returns the response, or writes it to the call and returns null.</param>
    /// <param name="reader">A fast path for parsing.</param>
    /// <param name="writesOutput">Whether the handler can return null.</param>
    public GrpcMethod Unary<TRequest, TResponse>(
        string path, MessageParser<TRequest> parser, Func<TRequest, RpcTraits> traits,
        Func<TRequest, GrpcCall, CallContext, ValueTask<TResponse?>> handler,
        GrpcMessageReader<TRequest>? reader = null, bool writesOutput = false)
        where TRequest : class, IMessage<TRequest>, new()
        where TResponse : class, IMessage<TResponse>, new()
    {
        _traitsOf[path] = () => traits(new TRequest());
        Func<TRequest, GrpcCall, CallContext, ValueTask<TResponse?>> run = Limits is not { } limits
            ? handler
            : (request, call, context) => limits.UnaryAsync<TRequest, TResponse?>(
                request, call, context, (same, admitted) => handler(same, call, admitted));
        return writesOutput || Limits is not null
            ? GrpcMethod.LargeUnary<TRequest, TResponse>(path, parser, Serve, reader)
            : GrpcMethod.Unary<TRequest, TResponse>(path, parser, Serve!, reader);

        ValueTask<TResponse?> Serve(TRequest request, GrpcCall call)
        {
            bool isGoClient = Count(call, isStream: false);
            RestrictMonitoring(call);
            var context = new GrpcCallContext(call, CertificatesAreUsers)
            { Request = request, Traits = traits(request) };
            call.State = context;
            return State == ServingState.None
                ? run(request, call, context)
                : ServeRestrictedAsync(request, call, context, isGoClient);
        }

        async ValueTask<TResponse?> ServeRestrictedAsync(
            TRequest request, GrpcCall call, GrpcCallContext context, bool isGoClient)
        {
            await AdmitAsync(call, context, isGoClient).ConfigureAwait(false);
            return await run(request, call, context).ConfigureAwait(false);
        }
    }

    /// <summary>Admits a stream. The stream itself handles the loss of the leader.</summary>
    /// <exception cref="EtcdException">The member cannot serve the stream.</exception>
    public async ValueTask<CallContext> EnterStreamAsync(GrpcCall call, RpcTraits traits)
    {
        bool isGoClient = Count(call, isStream: true);
        RestrictMonitoring(call);
        bool isResumed = isGoClient && (traits & RpcTraits.Resumed) != 0;
        // A client with no other member needs the late responses, and a new stream may need a login, which is a write.
        bool isRedirected = isGoClient && RedirectsEarly && (traits & (RpcTraits.Reopened | RpcTraits.Resumed)) != 0;
        var context = new GrpcCallContext(call, CertificatesAreUsers)
        { Traits = traits, IsReopened = isResumed, Progress = isRedirected ? member.Progress : null };
        // The Go client's KeepAliveOnce opens a new stream without a backoff after CallContext.NoLeaderError.
        if (isRedirected && !isResumed && context.RequireLeader && (State & ServingState.Leaderless) != 0)
            await Task.Delay(s_reopenDelay, time, call.Cancellation).ConfigureAwait(false);
        else if (!isRedirected && LacksOnlyLeader(context))
            await member.Serving.WaitForElectionAsync(call.Cancellation).ConfigureAwait(false);
        ServingState state = State;
        if (Rejection(state, traits) is { } error)
            throw error.ToException();
        if ((traits & RpcTraits.Local) == 0)
            DrainIfRedirecting(call.Connection);
        if (isResumed && RedirectsEarly && (state & ServingState.Redirecting) != 0)
            throw Counted(MemberProgress.Error);
        if (MustJoinFirst(state, traits))
        {
            if ((state & ServingState.Leaderless) != 0 && context.RequireLeader)
                throw context.NoLeaderError.ToException();
            await JoinAsync(call, traits).ConfigureAwait(false);
        }
        return context;
    }

    /// <summary>
    /// While the member redirects, asks a client to reconnect, which lets a load balancer choose another member. A new
    /// connection is left alone, so that a client with only this member does not reconnect for every call.
    /// </summary>
    public void DrainIfRedirecting(GrpcConnection? connection)
    {
        if ((State & ServingState.Redirecting) != 0 && connection is not null
            && time.GetElapsedTime(connection.OpenedTimestamp) >= RequestTimeout)
        {
            connection.Drain();
        }
    }

    /// <summary>Returns the status of a call that the memory budget has rejected, perhaps before parsing it.</summary>
    public Status OverBudget(GrpcCall call)
    {
        EtcdError error = _traitsOf.TryGetValue(call.Method.Path, out Func<RpcTraits>? traits)
            ? Retriable(s_overBudget, traits(), call.Metadata("client-api-version") is not null)
            : s_overBudget;
        return new Status(StatusCode.Unavailable, error.Message);
    }

    private static void RestrictMonitoring(GrpcCall call)
    {
        if (MonitoringCertificate.Is(call.Connection?.ClientCertificate) && call.Method.Service != HealthServiceName)
            throw s_onlyMonitoring.ToException();
    }

    private static EtcdError? Rejection(ServingState state, RpcTraits traits)
    {
        ServingState tolerated = ((traits & RpcTraits.OnDiverged) != 0 ? ServingState.Diverged : 0)
            | ((traits & RpcTraits.OnNewMember) != 0 ? ServingState.KeptOut : 0);
        return MemberServing.DataError(state & ~tolerated)
            ?? ((state & ServingState.Learner) != 0 && (traits & RpcTraits.OnLearner) == 0
                ? EtcdError.NotSupportedForLearner
                : null);
    }

    private static bool MustJoinFirst(ServingState state, RpcTraits traits) =>
        (state & ServingState.Joining) != 0 && (traits & RpcTraits.OnNewMember) == 0;

    /// <summary>Returns the form of an error that makes the client repeat a unary call on its next endpoint.</summary>
    private static EtcdError Retriable(EtcdError error, RpcTraits traits, bool isGoClient) =>
        isGoClient && (traits & RpcTraits.Repeatable) == 0 && error != EtcdError.NotSupportedForLearner
            ? s_notExecuted
            : error;

    private bool LacksOnlyLeader(GrpcCallContext context) =>
        (State & ServingState.Leaderless) != 0 && context.RequireLeader && Rejection(State, context.Traits) is null;

    private async ValueTask AdmitAsync(GrpcCall call, GrpcCallContext context, bool isGoClient)
    {
        // The Go client logs in before it reopens a stream.
        if (!(RedirectsEarly && isGoClient) && context.Request is AuthenticateRequest && LacksOnlyLeader(context))
            await member.Serving.WaitForElectionAsync(call.Cancellation).ConfigureAwait(false);
        (ServingState state, RpcTraits traits) = (State, context.Traits);
        if (Rejection(state, traits) is { } error)
            throw Retriable(error, traits, isGoClient).ToException();
        if ((traits & RpcTraits.Local) == 0)
            DrainIfRedirecting(call.Connection);
        bool isRedirected = isGoClient && (state & ServingState.Redirecting) != 0 && (traits & RpcTraits.Local) == 0;
        bool lacksLeader = (state & ServingState.Leaderless) != 0 && context.RequireLeader;
        // This precedes the next check, because "no leader" from the login for a reopened stream would end its watches.
        if (RedirectsEarly && (isRedirected || (isGoClient && lacksLeader && context.Request is AuthenticateRequest)))
            throw Counted(Retriable(MemberProgress.Error, traits, isGoClient));
        if (lacksLeader)
            throw EtcdError.NoLeader.ToException();
        if (isRedirected)
        {
            // The Go client makes 100 attempts. The delay makes them last for a client that has no other endpoint.
            await Task.Delay(member.Progress.StallLimit / 10, time, call.Cancellation).ConfigureAwait(false);
            if ((State & ServingState.Redirecting) != 0)
                throw Counted(Retriable(MemberProgress.Error, traits, isGoClient));
        }
        if (MustJoinFirst(state, traits))
            await JoinAsync(call, traits).ConfigureAwait(false);
    }

    /// <summary>Waits until a joining member knows whether it must authorize the call.</summary>
    private async Task JoinAsync(GrpcCall call, RpcTraits traits)
    {
        while (true)
        {
            await member.History.Current.WaitAsync(RequestTimeout, time, call.Cancellation)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            call.Cancellation.ThrowIfCancellationRequested();
            ServingState state = State;
            if (Rejection(state, traits) is { } error)
                throw error.ToException();
            if (!MustJoinFirst(state, traits))
                return;
            // etcd does not respond before it has joined either, and many clients cannot reopen a stream.
            if (!call.Method.IsLongLived)
                throw EtcdError.Timeout.ToException();
        }
    }

    /// <summary>Counts a call by client version, and returns whether it comes from etcd's Go client.</summary>
    private bool Count(GrpcCall call, bool isStream)
    {
        string version = VersionOf(call);
        metrics.CountClientRequest(version, isStream);
        return version != UnknownVersion;
    }

    private EtcdException Counted(EtcdError error)
    {
        member.Progress.CountRedirectedCall();
        return error.ToException();
    }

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
