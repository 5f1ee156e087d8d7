using System.Globalization;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Server.Auth;
using EtcdNet.Server.Calls;
using EtcdNet.Server.Policies;
using EtcdNet.Server.Services;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;

namespace EtcdNet.Server.Locks;

/// <summary>
/// Implements the queue behind locks and elections on top of this server's own services. Each waiter has a leased key
/// under the queue's name, and the key with the lowest create revision is first. A waiter watches only its predecessor,
/// so each deletion wakes one waiter. Calls use the caller's identity and permissions.
/// </summary>
/// <remarks>
/// This is safer than etcd in five ways. A waiter that loses its key fails at once and never acquires the lock. The key
/// must still have the same create revision when the wait ends. A compaction makes the waiter retry instead of fail. A
/// cancelled call leaves the entry to other calls with the same lease. A cancelled call never releases a lock that its
/// session already held.
/// </remarks>
internal sealed class LockQueue(KvService kv, WatchService watch, LeaseService leases, ILeaseGuard? guard = null)
{
    // The TTL of the lease for a caller that supplies none. That lease is not renewed.
    private const long SessionSeconds = 60;

    private const int DeleteAttempts = 3;

    private readonly LocalWaiters _waiters = new();

    /// <summary>Returns the client's lease, or grants a new one if the ID is 0.</summary>
    public async ValueTask<long> LeaseAsync(long lease, CallContext call)
    {
        if (lease != 0)
            return lease;
        LeaseGrantResponse granted = await leases.LeaseGrantAsync(new LeaseGrantRequest { TTL = SessionSeconds }, call).ConfigureAwait(false);
        return granted.ID;
    }

    /// <summary>Creates the lease's queue entry, or finds the existing one, and runs a wait on it.</summary>
    /// <param name="name">The queue name.</param>
    /// <param name="lease">The caller's lease, or 0.</param>
    /// <param name="value">The value of the key.</param>
    /// <param name="call">The caller.</param>
    /// <param name="wait">Completes when the entry is first in the queue.</param>
    /// <param name="keeps">
    /// Returns whether to keep the entry after a failed wait. The entry is also kept if it may already have been held,
    /// or if another local call waits on it or has acquired it.
    /// </param>
    /// <exception cref="EtcdException">
    /// LeaseNotFound, a transaction error, or an error from <paramref name="wait"/>.
    /// </exception>
    /// <exception cref="OperationCanceledException">
    /// The call was cancelled or timed out. The entry is deleted in the background.
    /// </exception>
    public async ValueTask<T> WaitAsync<T>(
        ByteString name, long lease, ByteString value, CallContext call, Func<QueueEntry, ValueTask<T>> wait, Func<QueueEntry, bool> keeps)
    {
        lease = await LeaseAsync(lease, call).ConfigureAwait(false);
        ByteString key = ByteString.CopyFrom([.. name.Span, (byte)'/', .. System.Text.Encoding.ASCII.GetBytes(Hex(lease))]);
        CallContext later = call.Detach();
        await _waiters.EnterAsync(key, call.Cancellation).ConfigureAwait(false);
        Task<QueueEntry> joining = JoinAsync(name, key, lease, value, later);
        QueueEntry entry;
        try
        {
            entry = await joining.WaitAsync(call.Cancellation).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            _ = LeaveJoinedAsync(joining, later);
            throw;
        }
        bool holds = false;
        try
        {
            T answer = await wait(entry).ConfigureAwait(false);
            holds = true;
            return answer;
        }
        finally
        {
            Leave(entry, holds, keeps: !holds && (entry.MayBeHeld || keeps(entry)), later);
        }
    }

    /// <summary>Waits until all keys that were created before an entry are deleted.</summary>
    /// <returns>A revision at which the entry was first, or null if the entry was deleted.</returns>
    /// <exception cref="OperationCanceledException">The call was cancelled.</exception>
    public async ValueTask<long?> WaitForTurnAsync(ByteString name, QueueEntry entry, CallContext call)
    {
        RangeRequest before = KeysOf(name);
        before.SortOrder = RangeRequest.Types.SortOrder.Descend;
        before.MaxCreateRevision = entry.Revision - 1;
        while (true)
        {
            RangeResponse answer = await kv.RangeAsync(before, call).ConfigureAwait(false);
            if (answer.Kvs.Count == 0)
            {
                // The caller may have lost its write permission while it waited.
                if (guard is not null)
                    await guard.CheckAsync(call, LeaseAccess.Write, [entry.Key.Memory]).ConfigureAwait(false);
                return await FindEntryAsync(entry, call).ConfigureAwait(false);
            }
            ByteString[] keys = [answer.Kvs[0].Key, entry.Key];
            // The watch below starts after the revision that was just read, so it would miss an earlier deletion of the
            // caller's own key. Check for that first.
            if (await FindEntryAsync(entry, call).ConfigureAwait(false) is null)
                return null;
            if (await FirstDeletedAsync(keys, answer.Header.Revision + 1, call).ConfigureAwait(false) == entry.Key)
                return null;
        }
    }

    /// <summary>Reads the first key of a queue.</summary>
    public ValueTask<RangeResponse> FirstAsync(ByteString name, CallContext call) => kv.RangeAsync(First(name), call);

    /// <summary>Watches a key, starting at a revision.</summary>
    public LocalWatch Watch(ByteString key, long revision, CallContext call) => new(watch, call, Deletes(key, revision, alsoPuts: true));

    /// <summary>Watches all keys of a queue, starting at a revision.</summary>
    public LocalWatch WatchAll(ByteString name, long revision, CallContext call)
    {
        RangeRequest keys = KeysOf(name);
        return new LocalWatch(watch, call, new WatchCreateRequest { Key = keys.Key, RangeEnd = keys.RangeEnd, StartRevision = revision });
    }

    /// <summary>Runs an operation if a key still has the given create revision.</summary>
    public async ValueTask<TxnResponse> IfCreatedAtAsync(ByteString key, long revision, RequestOp operation, CallContext call)
    {
        var txn = new TxnRequest { Compare = { IsCreatedAt(key, revision) }, Success = { operation } };
        return await kv.TxnAsync(txn, call).ConfigureAwait(false);
    }

    /// <summary>
    /// Converts an error of an underlying service to the code Unknown, as etcd does because it implements locks with
    /// its client library. Transient errors (no leader, timeout, stopped) keep their code so that clients retry, and so
    /// do DeadlineExceeded and the errors of the policy file's limits.
    /// </summary>
    public static EtcdException ForCaller(EtcdException error) =>
        error.Code is GrpcStatus.Unavailable or GrpcStatus.Unknown or GrpcStatus.DeadlineExceeded
        || LimitErrors.IsLimit(error)
            ? error
            : new EtcdException(GrpcStatus.Unknown, error.Message);

    /// <summary>
    /// Cleans up after a call that was cancelled while it was still creating or looking up its queue entry. An entry
    /// that already existed is kept, because it may hold the lock.
    /// </summary>
    private async Task LeaveJoinedAsync(Task<QueueEntry> joining, CallContext caller)
    {
        await ((Task)joining).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (joining.IsCompletedSuccessfully)
            Leave(joining.Result, holds: false, keeps: joining.Result.Existing is not null, caller);
    }

    /// <summary>
    /// Unregisters a call and deletes its entry in the background if necessary. Only a new call for the same entry
    /// waits for the deletion.
    /// </summary>
    private void Leave(QueueEntry entry, bool holds, bool keeps, CallContext caller)
    {
        if (_waiters.Leave(entry, caller, holds, keeps) is { } abandoned)
            _ = DeleteAsync(abandoned);
    }

    /// <summary>
    /// Deletes an entry's key on a best-effort basis; otherwise the key expires with its lease. The deletion runs with
    /// the identity of the abandoning call, so it fails if that call's token has expired. This is intended, because
    /// another call with the same lease may have acquired the entry in the meantime.
    /// </summary>
    private async Task DeleteAsync(AbandonedWaiter given)
    {
        QueueEntry entry = given.Entry;
        try
        {
            var delete = new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = entry.Key } };
            for (int attempt = 1; !await TryDeleteAsync(entry, delete, given.Caller).ConfigureAwait(false) && attempt < DeleteAttempts; attempt++)
            {
                // Retry after an auth or leader change. Otherwise the entry blocks the queue until its lease ends.
            }
        }
        finally
        {
            _waiters.Deleted(entry.Key);
        }
    }

    /// <summary>Attempts the deletion. Returns false if it should be retried.</summary>
    private async ValueTask<bool> TryDeleteAsync(QueueEntry entry, RequestOp delete, CallContext caller)
    {
        try
        {
            await IfCreatedAtAsync(entry.Key, entry.Revision, delete, caller).ConfigureAwait(false);
            return true;
        }
        catch (EtcdException error)
        {
            // The client's call has already failed with its own error, so a failed deletion is not reported to it.
            bool isPassing = error.Code == GrpcStatus.Unavailable && error.Message != EtcdError.Stopped.Message;
            return !isPassing && error.Message != EtcdError.AuthOldRevision.Message;
        }
    }

    private async Task<QueueEntry> JoinAsync(ByteString name, ByteString key, long lease, ByteString value, CallContext call)
    {
        try
        {
            QueueEntry entry = await TakeAsync(name, key, lease, value, call).ConfigureAwait(false);
            _waiters.Settle(key, entry.Revision);
            return entry;
        }
        catch
        {
            if (_waiters.LeaveUnsettled(key) is { } abandoned)
                _ = DeleteAsync(abandoned);
            throw;
        }
    }

    private async ValueTask<QueueEntry> TakeAsync(ByteString name, ByteString key, long lease, ByteString value, CallContext call)
    {
        var txn = new TxnRequest();
        txn.Compare.Add(IsCreatedAt(key, 0));
        txn.Success.Add(new RequestOp { RequestPut = new PutRequest { Key = key, Value = value, Lease = lease } });
        txn.Success.Add(new RequestOp { RequestRange = First(name) });
        txn.Failure.Add(new RequestOp { RequestRange = new RangeRequest { Key = key } });
        txn.Failure.Add(new RequestOp { RequestRange = First(name) });
        TxnResponse answer = await kv.TxnAsync(txn, call).ConfigureAwait(false);
        KeyValue? existing = answer.Succeeded ? null : answer.Responses[0].ResponseRange.Kvs[0];
        KeyValue? owner = answer.Responses[1].ResponseRange.Kvs is [var front, ..] ? front : null;
        return new QueueEntry(key, lease, existing?.CreateRevision ?? answer.Header.Revision, answer.Header.Revision, existing, owner);
    }

    private async ValueTask<long?> FindEntryAsync(QueueEntry entry, CallContext call)
    {
        RangeResponse own = await kv.RangeAsync(new RangeRequest { Key = entry.Key }, call).ConfigureAwait(false);
        return own.Kvs is [{ } found] && found.CreateRevision == entry.Revision ? own.Header.Revision : null;
    }

    private async ValueTask<ByteString?> FirstDeletedAsync(ByteString[] keys, long revision, CallContext call)
    {
        WatchCreateRequest[] creates = Array.ConvertAll(keys, key => Deletes(key, revision, alsoPuts: false));
        var changes = new LocalWatch(watch, call, creates);
        await using (changes.ConfigureAwait(false))
        {
            WatchResponse? response = await changes.NextAsync(call.Cancellation).ConfigureAwait(false);
            return response?.Events[0].Kv.Key;
        }
    }

    private static WatchCreateRequest Deletes(ByteString key, long revision, bool alsoPuts)
    {
        var create = new WatchCreateRequest { Key = key, StartRevision = revision };
        if (!alsoPuts)
            create.Filters.Add(WatchCreateRequest.Types.FilterType.Noput);
        return create;
    }

    private static Compare IsCreatedAt(ByteString key, long revision) => new()
    {
        Key = key,
        Target = Compare.Types.CompareTarget.Create,
        Result = Compare.Types.CompareResult.Equal,
        CreateRevision = revision,
    };

    private static RangeRequest First(ByteString name)
    {
        RangeRequest keys = KeysOf(name);
        keys.SortOrder = RangeRequest.Types.SortOrder.Ascend;
        return keys;
    }

    /// <summary>
    /// Builds a range request over the keys with the prefix <c>name/</c>, sorted by create revision and limited to one
    /// result. The range ends at <c>name0</c>, because '0' is the byte after '/'.
    /// </summary>
    private static RangeRequest KeysOf(ByteString name) => new()
    {
        Key = ByteString.CopyFrom([.. name.Span, (byte)'/']),
        RangeEnd = ByteString.CopyFrom([.. name.Span, (byte)'0']),
        SortTarget = RangeRequest.Types.SortTarget.Create,
        Limit = 1,
    };

    /// <summary>Formats a lease ID in hexadecimal as Go does: the sign, then the magnitude.</summary>
    private static string Hex(long lease) => lease < 0
        ? "-" + unchecked((ulong)-lease).ToString("x", CultureInfo.InvariantCulture)
        : lease.ToString("x", CultureInfo.InvariantCulture);
}
