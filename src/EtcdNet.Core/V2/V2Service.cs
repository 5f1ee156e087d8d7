using System.Net;
using EtcdNet.Core.Consensus;
using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Serving;
using EtcdNet.Memory;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Runtime;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.V2;
using Google.Protobuf;

namespace EtcdNet.Core.V2;

/// <summary>Runs v2 requests against the replicated v2 store. The caller must authorize them.</summary>
public sealed class V2Service
{
    private readonly StateMachine.StateMachine _machine;
    private readonly MemberCore _core;
    private readonly V2Readiness _readiness;
    private readonly Func<long> _storeBytes;
    private long _reservedBytes;

    internal V2Service(
        StateMachine.StateMachine machine, MemberCore core, MemberServing serving, WorkLanes lanes,
        Func<long> storeBytes)
    {
        Lanes = lanes;
        (_machine, _core, Serving, _storeBytes) = (machine, core, serving, storeBytes);
        _readiness = new V2Readiness(
            core.State.MemberId, machine.V2, machine.Members, core.Proposer, core.Reads, () => core.Client);
    }

    /// <summary>Tells callers whether the local users and roles are recent enough to authorize a write.</summary>
    public MemberServing Serving { get; }

    /// <summary>The threads for long listings and their responses.</summary>
    public WorkLanes Lanes { get; }

    /// <summary>The local store.</summary>
    public V2Store Store => _machine.V2.Store;

    /// <summary>The state of this member's v2 store, as it is reported to peers.</summary>
    public V2Support Support => _readiness.Own;

    /// <summary>The maximum size of a request in bytes (<c>--max-request-bytes</c>).</summary>
    public int RequestBytesMax => _core.Proposer.RequestBytesMax;

    /// <summary>Runs a request. A read is local unless it asks for a quorum.</summary>
    /// <exception cref="V2RejectedException">The request exceeds a limit, or the cluster is not ready.</exception>
    /// <exception cref="EtcdException">There is no leader, the request timed out, or the member stops.</exception>
    /// <exception cref="MemoryBudgetException">Other writes in progress have reserved the free space.</exception>
    public ValueTask<V2Result> DoAsync(Request request, CancellationToken cancellation) =>
        DoAsync(request, null, cancellation);

    /// <summary>
    /// Runs a request for a client. Once any write is proposed, it ignores <paramref name="cancellation"/>.
    /// </summary>
    /// <exception cref="V2RejectedException">The request exceeds a limit, or the cluster is not ready.</exception>
    /// <exception cref="EtcdException">There is no leader, the request timed out, or the member stops.</exception>
    /// <exception cref="MemoryBudgetException">Other writes in progress have reserved the free space.</exception>
    public ValueTask<V2Result> DoAsync(
        Request request, IProposalClient? client, CancellationToken cancellation) => request.Method switch
        {
            "GET" or "HEAD" or "QGET" => GetAsync(request, cancellation),
            "PUT" or "POST" or "DELETE" => WriteAsync(request, client, cancellation),
            _ => throw new ArgumentException($"{request.Method} is not a method of the v2 API", nameof(request)),
        };

    /// <summary>Starts a watch. The caller must dispose it.</summary>
    /// <exception cref="V2RejectedException">
    /// Too many clients are waiting, or this member's store may have missed v2 writes.
    /// </exception>
    public V2Watch Watch(Request request, Func<long, bool>? tryHold)
    {
        ThrowIfUnknown();
        V2Limits.CheckPath(request.Path);
        V2Watch watch = Store.Watch(request.Path, request.Recursive, request.Stream, request.Since, tryHold);
        if (Store.WatcherCount <= V2Limits.WatchersMax)
            return watch;
        watch.Dispose();
        throw new V2RejectedException(
            (int)HttpStatusCode.TooManyRequests, $"this member already has {V2Limits.WatchersMax} waiting v2 clients")
        { Limit = Limit.V2Watchers };
    }

    private async ValueTask<V2Result> GetAsync(Request request, CancellationToken cancellation)
    {
        if (!_machine.V2.IsKnown)
            await _readiness.EnsureAsync(cancellation).ConfigureAwait(false);
        if (request.Quorum || request.Method == "QGET")
            await _core.Reads.WaitAsync(cancellation).ConfigureAwait(false);
        if (Store.ListsMoreThan(request.Path, request.Recursive, LongWork.ShortItemsMax))
            await Lanes.Heavy.EnterAsync(cancellation);
        V2Result result = Store.Get(request.Path, request.Recursive);
        // Check after the read, because a snapshot may have replaced the store with one that missed v2 writes.
        ThrowIfUnknown();
        return result;
    }

    private async ValueTask<V2Result> WriteAsync(
        Request request, IProposalClient? client, CancellationToken cancellation)
    {
        // A v2 entry whose path is outside /1 and /2 would change the membership, or stop every member.
        if (request.Path is not (['/', '1' or '2'] or ['/', '1' or '2', '/', ..]))
            throw new ArgumentException("a v2 request must be below /1 or /2", nameof(request));
        // Deletions skip the path limits, so that an oversized key that an etcd member accepted can be deleted.
        if (request.Method != "DELETE")
            V2Limits.CheckPath(request.Path);
        if (Support != V2Support.Used)
            await _readiness.EnsureAsync(cancellation).ConfigureAwait(false);
        long growth = V2Limits.Growth(request);
        long reserved = Interlocked.Add(ref _reservedBytes, growth);
        try
        {
            if (growth > 0)
                CheckSpace(request, growth, reserved);
            var entry = new InternalRaftRequest { V2 = request };
            // A proposal outlives its client, so its growth must stay reserved if the client disconnects.
            cancellation.ThrowIfCancellationRequested();
            ValueTask<IMessage> proposal = client is null
                ? _core.Proposer.ProposeAsync(entry, CancellationToken.None)
                : _core.Proposer.ProposeAsync(entry, client, CancellationToken.None);
            return await proposal.ConfigureAwait(false) as V2Result
                ?? throw V2Readiness.Incomplete(_core.State.MemberId);
        }
        finally
        {
            Interlocked.Add(ref _reservedBytes, -growth);
        }
    }

    // Changes to users and roles ignore the NOSPACE alarm and may use a reserve beyond the size limit, so that a client
    // that fills the store cannot prevent the revocation of its own permissions.
    private void CheckSpace(Request request, long growth, long reserved)
    {
        const int Status = (int)HttpStatusCode.InsufficientStorage;
        bool isAuth = request.Path[1] == '2';
        long size = Store.SizeInBytes + reserved;
        if (_machine.Alarms.HasNoSpace && !isAuth)
            throw new V2RejectedException(Status, "the cluster has a NOSPACE alarm; free space and disarm it");
        if (size > V2Limits.StoreBytesMax + (isAuth ? V2Limits.AuthReserveBytes : 0))
            throw new V2RejectedException(
                Status,
                $"the v2 store would exceed its limit of {V2Limits.StoreBytesMax >> 20} MiB; delete keys first");
        long limit = _storeBytes();
        if (limit >= V2Limits.StoreBytesMax)
            return;
        // The other members admit writes at the same time, so each may use only its share of the free space.
        long free = limit + (isAuth ? Math.Min(limit / 8, V2Limits.AuthReserveBytes) : 0) - (size - reserved);
        long share = Math.Max(0, free) / Math.Max(1, _machine.Members.Members.Count);
        // A store that was filled with a larger heap stays usable, because writes that do not enlarge it are allowed.
        if (reserved > share && !(request.Method == "PUT" && Store.FitsInPlace(request.Path, request.Val)))
        {
            if (growth <= share)
                throw new MemoryBudgetException();
            throw new V2RejectedException(
                Status,
                $"the v2 store is limited to {limit >> 10} KiB, and this member can add {share >> 10} KiB at a time; "
                + "delete keys first, or raise the memory limit");
        }
    }

    private void ThrowIfUnknown()
    {
        if (!_machine.V2.IsKnown)
            throw V2Readiness.Incomplete(_core.State.MemberId);
    }
}
