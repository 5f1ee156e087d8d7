using EtcdNet.Core.Consensus.Entries;
using EtcdNet.Core.Consensus.Loop;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Raft;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;
using ConfChange = EtcdNet.Protocol.Raftpb.ConfChange;

namespace EtcdNet.Core.Consensus.Proposals;

/// <summary>Limits on proposals. The defaults match etcd.</summary>
public sealed record ProposerLimits
{
    /// <summary>The maximum entry size in bytes (<c>--max-request-bytes</c>).</summary>
    public int RequestBytesMax { get; init; } = 1_572_864;

    /// <summary>The number of committed but unapplied entries above which writes are rejected.</summary>
    public ulong CommittedNotAppliedMax { get; init; } = 5000;

    /// <summary>
    /// Whether lease revocations, which shrink the store, are accepted with up to twice as many committed but unapplied
    /// entries as other writes (feature gate PriorityRequest).
    /// </summary>
    public bool PriorityRequests { get; init; }

    /// <summary>
    /// Returns the maximum number of committed but unapplied entries at which the request is still accepted.
    /// </summary>
    public ulong LagMax(InternalRaftRequest request) =>
        PriorityRequests && request.LeaseRevoke is not null ? 2 * CommittedNotAppliedMax : CommittedNotAppliedMax;

    /// <summary>How long a proposal waits: 5 s plus two election timeouts.</summary>
    public TimeSpan RequestTimeout { get; init; } = TimeSpan.FromSeconds(7);
}

/// <summary>
/// Encodes requests as entries and submits them to the Raft loop. The applier completes the returned tasks.
/// </summary>
internal sealed class Proposer : IProposer
{
    private static readonly Action<object?> s_expire = static state =>
    {
        (Proposer proposer, ulong id) = ((Proposer, ulong))state!;
        proposer.Expire(id);
    };

    private readonly ConsensusState _state;
    private readonly PendingProposals _pending;
    private readonly RequestIdGenerator _ids;
    private readonly RaftLoop _loop;
    private readonly TimeProvider _time;
    private readonly ProposerLimits _limits;
    private readonly long _timeoutTicks;
    private long _expired;

    public Proposer(
        ConsensusState state, PendingProposals pending, RequestIdGenerator ids, RaftLoop loop,
        ProposerLimits limits, TimeProvider time)
    {
        _state = state;
        _pending = pending;
        _ids = ids;
        _loop = loop;
        _limits = limits;
        _time = time;
        _timeoutTicks = (long)(limits.RequestTimeout.TotalSeconds * time.TimestampFrequency);
    }

    /// <inheritdoc cref="EntryLimits.AbandonedMax"/>
    public long AbandonedMax { get; init; } = long.MaxValue;

    /// <summary>The number of writes whose client deadline passed before they were applied.</summary>
    public long Expired => Volatile.Read(ref _expired);

    /// <inheritdoc/>
    public int RequestBytesMax => _limits.RequestBytesMax;

    /// <inheritdoc/>
    public ValueTask<IMessage> ProposeAsync(InternalRaftRequest request, CancellationToken cancellation) => ProposeCoreAsync(request, null, 0, cancellation);

    /// <inheritdoc/>
    public ValueTask<IMessage> ProposeAsync(InternalRaftRequest request, IProposalClient client, CancellationToken cancellation) =>
        ProposeCoreAsync(request, client, 0, cancellation);

    /// <inheritdoc/>
    public ValueTask<IMessage> ProposeAsLeaderAsync(InternalRaftRequest request, ulong term, CancellationToken cancellation) =>
        ProposeCoreAsync(request, null, term, cancellation);

    private ValueTask<IMessage> ProposeCoreAsync(InternalRaftRequest request, IProposalClient? client, ulong term, CancellationToken cancellation)
    {
        PendingProposal pending = Propose(request, client, term);
        return cancellation.CanBeCanceled ? WithCancellation(pending.Id, pending.Task, cancellation) : pending.Task;
    }

    private PendingProposal Propose(InternalRaftRequest request, IProposalClient? client, ulong term)
    {
        CheckLag(_limits.LagMax(request));
        if (term == 0 && _pending.AbandonedCount >= AbandonedMax)
            throw EtcdError.TooManyRequests(Limit.ProposalBacklog);
        ulong id = _ids.Next();
        request.Header ??= new RequestHeader();
        request.Header.ID = id;
        ReadOnlyMemory<byte> data = EntryEncoder.Encode(request, Checked(request.CalculateSize()));
        return Submit(id, EntryReader.AsRead(request, data.Span), data, client, term);
    }

    private void CheckLag(ulong entriesMax)
    {
        if (_state.CommitIndex > _state.AppliedIndex + entriesMax)
            throw EtcdError.TooManyRequests(Limit.ProposalBacklog);
    }

    private int Checked(int size) => size <= _limits.RequestBytesMax ? size : throw EtcdError.RequestTooLarge.ToException();

    private PendingProposal Submit(
        ulong id, InternalRaftRequest request, ReadOnlyMemory<byte> data, IProposalClient? client, ulong term)
    {
        CancellationToken expiry = client?.Expiry ?? default;
        PendingProposal pending = _pending.Add(id, request, data, _time.GetTimestamp() + _timeoutTicks, client);
        // Running the Raft loop inline saves a wake-up for a lone write, but would send concurrent ones to the peers in
        // separate messages.
        bool isQueued = term != 0 ? _loop.ProposeAsLeader(id, data, term)
            : client is { MayRunRaftLoop: true } && _pending.Count == 1 ? _loop.ProposeInline(id, data)
            : _loop.Propose(id, data);
        if (!isQueued)
            _pending.Remove(id)?.Fail(EtcdError.Stopped.ToException());
        if (expiry.CanBeCanceled)
            expiry.UnsafeRegister(s_expire, (this, id));
        return pending;
    }

    /// <summary>
    /// Assigns an ID to a single-member change, proposes it, and returns it once it is applied locally. If Raft ignores
    /// it because another change is pending, the call times out, as in etcd.
    /// </summary>
    /// <exception cref="StateMachine.Errors.EtcdException">
    /// The state machine rejected the change, or any error of <see cref="ProposeAsync"/>.
    /// </exception>
    public ValueTask<IMessage> ProposeConfChangeAsync(ConfChange change, CancellationToken cancellation) =>
        ProposeConfChangeAsync(change, 0, cancellation);

    /// <summary>
    /// Proposes a single-member change. Unless the term is 0, the change is never forwarded, and fails with NotLeader
    /// if this member does not lead in that term.
    /// </summary>
    public ValueTask<IMessage> ProposeConfChangeAsync(ConfChange change, ulong term, CancellationToken cancellation)
    {
        ulong id = _ids.Next();
        byte[] data = new ConfChange(change) { Id = id }.ToPayload();
        PendingProposal pending = _pending.Add(id, null, data, _time.GetTimestamp() + _timeoutTicks);
        ValueTask<IMessage> outcome = pending.Task;
        bool isQueued = term == 0
            ? _loop.ProposeConfChange(id, EntryType.ConfChange, data)
            : _loop.ProposeConfChangeAsLeader(id, EntryType.ConfChange, data, term);
        if (!isQueued)
            _pending.Remove(id)?.Fail(EtcdError.Stopped.ToException());
        return cancellation.CanBeCanceled ? WithCancellation(id, outcome, cancellation) : outcome;
    }

    /// <summary>Ends a client's wait at its deadline. The proposal may still be applied.</summary>
    private void Expire(ulong id)
    {
        EtcdException error = EtcdError.DeadlineExceeded.ToException();
        if (_pending.GiveUp(id) is not { } pending)
            return;
        Interlocked.Increment(ref _expired);
        pending.Fail(error);
    }

    private async ValueTask<IMessage> WithCancellation(ulong id, ValueTask<IMessage> outcome, CancellationToken cancellation)
    {
        using CancellationTokenRegistration registration = cancellation.UnsafeRegister(
            static (state, token) =>
            {
                var (pending, pendingId) = ((PendingProposals, ulong))state!;
                pending.GiveUp(pendingId)?.Fail(new OperationCanceledException(token));
            },
            (_pending, id));
        return await outcome.ConfigureAwait(false);
    }
}
