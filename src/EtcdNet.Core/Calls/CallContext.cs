using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Consensus.Stalls;
using EtcdNet.Memory;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Core.Calls;

/// <summary>
/// Describes a client call independently of its transport (gRPC, the JSON gateway or a test). A transport can override
/// the properties to compute them lazily.
/// </summary>
public class CallContext : IProposalClient
{
    /// <summary>Cancelled when the client disconnects, the deadline passes, or the server stops.</summary>
    public virtual CancellationToken Cancellation { get; init; }

    /// <summary>Cancelled when a stream should end, so that its client reopens it on another member.</summary>
    public virtual CancellationToken Redirected { get; init; }

    /// <summary>
    /// The error for a new stream that requires a leader, on a member without one. A stream that can be redirected may
    /// have been sent here during a short election, and "no leader" would make its client end its watches or leases.
    /// </summary>
    public EtcdError NoLeaderError => Redirected.CanBeCanceled ? MemberProgress.Error : EtcdError.NoLeader;

    /// <summary>Whether the client is known to reopen this stream by itself after the code Unavailable.</summary>
    public bool IsReopened { get; init; }

    /// <summary>Whether the client can no longer receive responses. A shutdown does not count.</summary>
    public virtual bool IsAborted => Cancellation.IsCancellationRequested;

    /// <summary>The time until the deadline: zero or negative if it has passed, and null without a deadline.</summary>
    public virtual TimeSpan? TimeLeft { get; init; }

    /// <inheritdoc/>
    public virtual CancellationToken Expiry { get; init; }

    /// <inheritdoc/>
    public virtual bool MayRunRaftLoop { get; init; }

    /// <summary>Authentication token (metadata <c>token</c>, HTTP header <c>Authorization</c>); null for none.</summary>
    public virtual string? Token { get; init; }

    /// <summary>
    /// The common name of the verified client certificate, used as the user name if there is no token
    /// (<c>--client-cert-auth</c>). Null without a certificate and for calls through a gateway, such as the JSON
    /// gateway. Empty if the certificate has no common name.
    /// </summary>
    public virtual string? CertificateUser { get; init; }

    /// <summary>
    /// Whether the call should fail instead of waiting when there is no leader (metadata <c>hasleader: true</c>).
    /// </summary>
    public virtual bool RequireLeader { get; init; }

    /// <summary>Metadata <c>client-api-version</c>; label of etcd_server_client_requests_total.</summary>
    public virtual string ClientApiVersion { get; init; } = "unknown";

    /// <summary>
    /// Returns a context with the same identity but no deadline or cancellation, for work that can outlive the call.
    /// </summary>
    public CallContext Detach() => new() { Token = Token, CertificateUser = CertificateUser, RequireLeader = RequireLeader, ClientApiVersion = ClientApiVersion, Remote = Remote };

    /// <summary>
    /// When a quorum confirmed the read, in <see cref="System.Diagnostics.Stopwatch"/> ticks. 0 if the read did not
    /// wait.
    /// </summary>
    public long ReadConfirmedAt { get; private set; }

    /// <summary>Records <see cref="ReadConfirmedAt"/> for the slow-request log.</summary>
    public void ReadConfirmed() => ReadConfirmedAt = System.Diagnostics.Stopwatch.GetTimestamp();

    /// <summary>
    /// When the applier started the write, in <see cref="System.Diagnostics.Stopwatch"/> ticks. 0 until then, and for
    /// reads.
    /// </summary>
    public long ApplyStartedAt { get; private set; }

    /// <summary>How long the write took to apply.</summary>
    public TimeSpan ApplyTook { get; private set; }

    /// <inheritdoc/>
    public void Applied(long startedAt, TimeSpan took) => (ApplyStartedAt, ApplyTook) = (startedAt, took);

    /// <summary>The client's budget; null without a policy file, and for calls that no limit applies to.</summary>
    public IClientBudget? Budget { get; set; }

    /// <summary>The call's data in the memory budget, which is released when the call ends.</summary>
    public virtual MemoryReservation Memory
    {
        get => field ??= new MemoryReservation(MemoryBudget.Unlimited.Internal);
        init;
    }

    /// <summary>Address of the client, for log lines.</summary>
    public virtual string Remote { get; init; } = "";

    /// <summary>Reports the caller's name after its password, token or certificate was verified.</summary>
    public virtual void Authenticated(string user)
    {
    }

    /// <summary>Reports that the call serves a watch stream, until <see cref="WatchStreamClosed"/>.</summary>
    public virtual void WatchStreamOpened(IWatchList watches)
    {
    }

    /// <summary>Reports the end of the call's watch stream.</summary>
    public virtual void WatchStreamClosed(IWatchList watches)
    {
    }
}

/// <summary>The request messages of a streaming call.</summary>
public interface IRequestStream<T>
    where T : class
{
    /// <summary>
    /// Reads the next message. Returns null if the client has half-closed or disconnected. After a disconnect, the
    /// call's cancellation token is already cancelled.
    /// </summary>
    ValueTask<T?> ReadAsync(CancellationToken cancellation);

    /// <summary>
    /// Reads the next message, and may add later messages that have already arrived to <paramref name="following"/>,
    /// as long as <paramref name="hasRoom"/> accepts the number that it has added.
    /// </summary>
    ValueTask<T?> ReadAsync(Queue<T> following, Func<int, bool> hasRoom, CancellationToken cancellation) =>
        ReadAsync(cancellation);
}

/// <summary>
/// The response messages of a streaming call. Supports one writer at a time. A write completes when the transport has
/// accepted the message. It waits while the flow-control window is closed, so a slow client causes backpressure instead
/// of buffering.
/// </summary>
public interface IResponseStream<T>
    where T : class
{
    /// <summary>Writes and flushes one message.</summary>
    ValueTask WriteAsync(T message, CancellationToken cancellation);

    /// <summary>Writes several small messages, in one batch if the transport supports it.</summary>
    async ValueTask WriteAsync(IReadOnlyList<T> messages, CancellationToken cancellation)
    {
        foreach (T message in messages)
            await WriteAsync(message, cancellation);
    }
}
