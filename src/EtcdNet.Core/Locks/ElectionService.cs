using EtcdNet.Core.Calls;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.V3electionpb;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Core.Locks;

/// <summary>
/// Implements v3electionpb.Election. Candidates wait in a <see cref="LockQueue"/>. The first one is the leader, and the
/// value of its key is its proclaimed value. Error messages match etcd's and have the code Unknown, because etcd raises
/// them in its client library.
/// </summary>
public sealed class ElectionService
{
    private readonly IHeaderSource _headers;
    private readonly LockQueue _queue;

    internal ElectionService(IHeaderSource headers, LockQueue queue)
    {
        _headers = headers;
        _queue = queue;
    }

    /// <summary>
    /// Joins an election and waits to become the leader. A repeated call with the same lease keeps its position and
    /// only updates the value.
    /// </summary>
    /// <exception cref="EtcdException">
    /// Unknown: the LeaseNotFound message, or <c>election: not leader</c> if the lease expired during the wait (etcd
    /// would report the candidate as the leader anyway).
    /// </exception>
    /// <exception cref="OperationCanceledException">
    /// The call was cancelled or timed out. The candidacy is withdrawn, unless the caller was already the leader.
    /// </exception>
    public async ValueTask<CampaignResponse> CampaignAsync(CampaignRequest request, CallContext call)
    {
        try
        {
            QueueEntry entry = await _queue.AcquireAsync(request.Name, request.Lease, request.Value, call)
                .ConfigureAwait(false) ?? throw NotLeader;
            return new CampaignResponse
            {
                Header = _headers.Header(entry.JoinRevision),
                Leader = new LeaderKey { Name = request.Name, Key = entry.Key, Rev = entry.Revision, Lease = entry.Lease },
            };
        }
        catch (EtcdException error)
        {
            throw LockQueue.ForCaller(error);
        }
    }

    /// <summary>Changes the value of the leader without a new election.</summary>
    /// <exception cref="EtcdException">Unknown: <c>"leader" field must be provided</c>, <c>election: not leader</c>, EmptyKey's text.</exception>
    public async ValueTask<ProclaimResponse> ProclaimAsync(ProclaimRequest request, CallContext call)
    {
        LeaderKey leader = Required(request.Leader);
        try
        {
            var put = new PutRequest { Key = leader.Key, Value = request.Value };
            if (!leader.Key.IsEmpty)
                put.Lease = await _queue.LeaseAsync(leader.Lease, call).ConfigureAwait(false);
            TxnResponse answer = await _queue
                .IfCreatedAtAsync(leader.Key, leader.Rev, new RequestOp { RequestPut = put }, call).ConfigureAwait(false);
            return answer.Succeeded ? new ProclaimResponse { Header = answer.Header } : throw NotLeader;
        }
        catch (EtcdException error)
        {
            throw LockQueue.ForCaller(error);
        }
    }

    /// <summary>Gives up leadership or a candidacy. It is not an error if the caller no longer owns the key.</summary>
    /// <exception cref="EtcdException">Unknown: <c>"leader" field must be provided</c>, EmptyKey's text.</exception>
    public async ValueTask<ResignResponse> ResignAsync(ResignRequest request, CallContext call)
    {
        LeaderKey leader = Required(request.Leader);
        try
        {
            var delete = new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = leader.Key } };
            TxnResponse answer = await _queue.IfCreatedAtAsync(leader.Key, leader.Rev, delete, call).ConfigureAwait(false);
            return new ResignResponse { Header = answer.Header };
        }
        catch (EtcdException error)
        {
            throw LockQueue.ForCaller(error);
        }
    }

    /// <summary>Returns the current leader.</summary>
    /// <exception cref="EtcdException">Unknown: <c>election: no leader</c>.</exception>
    public async ValueTask<LeaderResponse> LeaderAsync(LeaderRequest request, CallContext call)
    {
        try
        {
            RangeResponse first = await _queue.FirstAsync(request.Name, call).ConfigureAwait(false);
            return first.Kvs.Count == 0
                ? throw new EtcdException(GrpcStatus.Unknown, "election: no leader")
                : new LeaderResponse { Header = first.Header, Kv = first.Kvs[0] };
        }
        catch (EtcdException error)
        {
            throw LockQueue.ForCaller(error);
        }
    }

    /// <summary>
    /// Streams the current leader and every later leader and proclaimed value, until the call is cancelled. A slow
    /// reader misses a leader's values only if they were compacted.
    /// </summary>
    /// <exception cref="EtcdException">
    /// The server is stopping, the cluster has no leader, or the caller lacks read permission.
    /// </exception>
    public async Task ObserveAsync(LeaderRequest request, IResponseStream<LeaderResponse> responses, CallContext call)
    {
        try
        {
            await new LeaderObserver(_queue, responses, call).RunAsync(request.Name).ConfigureAwait(false);
        }
        catch (EtcdException error)
        {
            throw LockQueue.ForCaller(error);
        }
    }

    private static EtcdException NotLeader => new(GrpcStatus.Unknown, "election: not leader");

    private static LeaderKey Required(LeaderKey? leader) =>
        leader ?? throw new EtcdException(GrpcStatus.Unknown, "\"leader\" field must be provided");
}
