using EtcdNet.Core.Calls;
using EtcdNet.Core.Services;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.V3lockpb;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Core.Locks;

/// <summary>
/// Implements v3lockpb.Lock. A lock is a <see cref="LockQueue"/> whose first entry holds the lock for as long as its
/// key exists. A caller that supplies a lease must keep it alive; other callers get a 60-second lease.
/// </summary>
public sealed class LockService
{
    private readonly KvService _kv;
    private readonly IHeaderSource _headers;
    private readonly LockQueue _queue;

    internal LockService(KvService kv, IHeaderSource headers, LockQueue queue)
    {
        _kv = kv;
        _headers = headers;
        _queue = queue;
    }

    /// <summary>
    /// Acquires the lock and returns the key to pass to <see cref="UnlockAsync"/>. The holder can call again with the
    /// same lease without blocking.
    /// </summary>
    /// <exception cref="EtcdException">
    /// Unknown: the lease does not exist (the LeaseNotFound message), or it expired during the wait (<c>mutex: session
    /// is expired</c>). After any failed wait the entry is deleted, unless it may be held or another call with the
    /// same lease uses it.
    /// </exception>
    /// <exception cref="OperationCanceledException">The call was cancelled or timed out.</exception>
    public async ValueTask<LockResponse> LockAsync(LockRequest request, CallContext call)
    {
        try
        {
            QueueEntry entry = await _queue.AcquireAsync(request.Name, request.Lease, null, call).ConfigureAwait(false)
                ?? throw new EtcdException(GrpcStatus.Unknown, "mutex: session is expired");
            return new LockResponse { Header = _headers.Header(entry.ReadRevision), Key = entry.Key };
        }
        catch (EtcdException error)
        {
            throw LockQueue.ForCaller(error);
        }
    }

    /// <summary>Releases a lock or leaves its queue. A missing key is not an error.</summary>
    /// <exception cref="EtcdException">
    /// Unknown with the EmptyKey message, or any error of a proposal, such as a timeout.
    /// </exception>
    public async ValueTask<UnlockResponse> UnlockAsync(UnlockRequest request, CallContext call)
    {
        try
        {
            DeleteRangeResponse deleted = await _kv.DeleteRangeAsync(new DeleteRangeRequest { Key = request.Key }, call).ConfigureAwait(false);
            return new UnlockResponse { Header = deleted.Header };
        }
        catch (EtcdException error)
        {
            throw LockQueue.ForCaller(error);
        }
    }
}
