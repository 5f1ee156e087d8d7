using System.Globalization;
using System.Text;
using EtcdNet.Core.Auth;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Policies;
using EtcdNet.Core.Services;
using EtcdNet.Memory;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;

namespace EtcdNet.Core.Locks;

/// <summary>
/// Implements the queue behind locks and elections on top of this server's own services. Each waiter has a leased key
/// under the queue's name, and the key with the lowest create revision is first. A waiter watches only its predecessor,
/// so each deletion wakes one waiter. Calls use the caller's identity and permissions.
/// </summary>
/// <remarks>
/// This is safer than etcd in five ways. A waiter that loses its key fails at once and never acquires the lock. The key
/// must still have the same create revision when the wait ends. A compaction makes the waiter retry instead of fail. A
/// cancelled call leaves the entry to other calls with the same lease. A cancelled call never releases a lock that its
/// session holds; <see cref="LocalWaiters"/> has the rules.
/// </remarks>
internal sealed class LockQueue(KvService kv, WatchService watch, LeaseService leases, ILeaseGuard? guard)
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
        var granted = await leases.LeaseGrantAsync(new() { TTL = SessionSeconds }, call).ConfigureAwait(false);
        return granted.ID;
    }

    /// <summary>
    /// Creates or takes over the lease's queue entry, and waits until it is first. After a failure, the entry is
    /// deleted in the background, unless it may be held or another call uses it.
    /// </summary>
    /// <param name="name">The queue name.</param>
    /// <param name="lease">The caller's lease, or 0.</param>
    /// <param name="value">The value of the key; null to keep an existing value.</param>
    /// <param name="call">The caller.</param>
    /// <returns>The acquired entry, or null if it was deleted during the wait.</returns>
    /// <exception cref="EtcdException">LeaseNotFound, or an error of a transaction, read or watch.</exception>
    /// <exception cref="OperationCanceledException">The call was cancelled or timed out.</exception>
    public async ValueTask<QueueEntry?> AcquireAsync(ByteString name, long lease, ByteString? value, CallContext call)
    {
        using var session = new WaiterSession(call, name, value);
        lease = await LeaseAsync(lease, call).ConfigureAwait(false);
        ByteString key = ByteString.CopyFrom([.. name.Span, (byte)'/', .. Encoding.ASCII.GetBytes(Hex(lease))]);
        _waiters.Enter(key);
        try
        {
            QueueEntry? entry = null;
            while (entry is null)
            {
                entry = await WriteAsync(key, call, caller => JoinAsync(name, key, lease, value, caller))
                    .ConfigureAwait(false);
                ByteString? changed = value == entry.Value ? null : value;
                entry = entry with { Value = ByteString.Empty }; // the session does not count the stored value
                // A new entry was protected when it was written. If it is gone already, the call must not join again.
                if (changed is not null || !(entry.IsNew || _waiters.IsProtected(entry)))
                    entry = await TakeOverAsync(name, entry, changed, call).ConfigureAwait(false);
            }
            if (!entry.IsFirst)
                entry = await WaitForTurnAsync(name, entry, call).ConfigureAwait(false);
            // A call on another member may have taken the entry over during the wait, and may yet be cancelled.
            while (entry is not null && !_waiters.TryAcquire(entry))
            {
                entry = await TakeOverAsync(name, entry, value: null, call).ConfigureAwait(false)
                    ?? await FindEntryAsync(entry, call).ConfigureAwait(false);
            }
            return entry;
        }
        finally
        {
            Leave(key, isWrite: false);
        }
    }

    /// <summary>Reads the first key of a queue.</summary>
    public ValueTask<RangeResponse> FirstAsync(ByteString name, CallContext call) =>
        kv.RangeAsync(First(name, keysOnly: false), call);

    /// <summary>Watches a key, starting at a revision.</summary>
    public LocalWatch Watch(ByteString key, long revision, CallContext call) =>
        new(watch, call, Deletes(key, revision, alsoPuts: true));

    /// <summary>Watches the puts to all keys of a queue, starting at a revision.</summary>
    public LocalWatch WatchAll(ByteString name, long revision, CallContext call)
    {
        RangeRequest keys = KeysOf(name);
        var create = new WatchCreateRequest { Key = keys.Key, RangeEnd = keys.RangeEnd, StartRevision = revision };
        create.Filters.Add(WatchCreateRequest.Types.FilterType.Nodelete);
        return new LocalWatch(watch, call, create);
    }

    /// <summary>Runs an operation if a key still has the given create revision.</summary>
    public async ValueTask<TxnResponse> IfCreatedAtAsync(
        ByteString key, long revision, RequestOp operation, CallContext call)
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

    /// <summary>Waits until all older keys are deleted. Returns null if the entry itself was deleted.</summary>
    private async ValueTask<QueueEntry?> WaitForTurnAsync(ByteString name, QueueEntry entry, CallContext call)
    {
        RangeRequest before = KeysOf(name);
        before.SortOrder = RangeRequest.Types.SortOrder.Descend;
        before.MaxCreateRevision = entry.Revision - 1;
        before.KeysOnly = true;
        while (true)
        {
            RangeResponse answer = await ReadAsync(before, call).ConfigureAwait(false);
            if (answer.Kvs.Count == 0)
            {
                // The caller may have lost its write permission while it waited.
                if (guard is not null)
                    await guard.CheckAsync(call, LeaseAccess.Write, [entry.Key.Memory]).ConfigureAwait(false);
                return await FindEntryAsync(entry with { IsFirst = true }, call).ConfigureAwait(false);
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

    /// <summary>
    /// Runs a write after the other local writes to its key. If the call is cancelled, the write continues in the
    /// background, because its outcome decides what must be cleaned up.
    /// </summary>
    private async ValueTask<T> WriteAsync<T>(ByteString key, CallContext call, Func<CallContext, Task<T>> write)
    {
        CallContext caller = call.Detach();
        await _waiters.BeginWriteAsync(key, call.Cancellation).ConfigureAwait(false);
        Task<T> writing = write(caller);
        _ = EndWriteAsync(key, writing);
        return await writing.WaitAsync(call.Cancellation).ConfigureAwait(false);
    }

    private async Task EndWriteAsync(ByteString key, Task writing)
    {
        await writing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Leave(key, isWrite: true);
    }

    private void Leave(ByteString key, bool isWrite)
    {
        if (_waiters.Leave(key, isWrite) is { } abandoned)
            _ = EndWriteAsync(key, DeleteAsync(abandoned));
    }

    /// <summary>
    /// Deletes an abandoned entry on a best-effort basis; otherwise the key expires with its lease. The deletion runs
    /// with the identity of the call that wrote the key, so it fails if that call's token has expired.
    /// </summary>
    private async Task DeleteAsync(LocalWaiters.Claim claim)
    {
        var delete = new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = claim.Entry.Key } };
        for (int attempt = 0; attempt < DeleteAttempts; attempt++)
        {
            try
            {
                var txn = new TxnRequest { Compare = { IsUnchanged(claim.Entry) }, Success = { delete } };
                await kv.TxnAsync(txn, claim.Caller).ConfigureAwait(false);
                return;
            }
            catch (EtcdException error) when (error.Message == EtcdError.AuthOldRevision.Message
                || (error.Code == GrpcStatus.Unavailable && error.Message != EtcdError.Stopped.Message))
            {
                // Retry after an auth or leader change. Otherwise the entry blocks the queue until its lease ends.
            }
        }
    }

    /// <summary>Creates an entry, or reads the existing one.</summary>
    private async Task<QueueEntry> JoinAsync(
        ByteString name, ByteString key, long lease, ByteString? value, CallContext caller)
    {
        var put = new PutRequest { Key = key, Value = value ?? ByteString.Empty, Lease = lease };
        var txn = new TxnRequest();
        txn.Compare.Add(IsCreatedAt(key, 0));
        txn.Success.Add(new RequestOp { RequestPut = put });
        txn.Success.Add(new RequestOp { RequestRange = First(name) });
        txn.Failure.Add(new RequestOp { RequestRange = new RangeRequest { Key = key } });
        txn.Failure.Add(new RequestOp { RequestRange = First(name) });
        TxnResponse answer = await kv.TxnAsync(txn, caller).ConfigureAwait(false);
        long now = answer.Header.Revision;
        KeyValue own = answer.Succeeded
            ? new KeyValue { CreateRevision = now, ModRevision = now, Value = put.Value }
            : answer.Responses[0].ResponseRange.Kvs[0];
        var entry = new QueueEntry(key, lease, own.CreateRevision)
        {
            ModRevision = own.ModRevision,
            Value = own.Value,
            IsFirst = IsFirst(own.CreateRevision, answer),
            IsNew = answer.Succeeded,
            JoinRevision = now,
            ReadRevision = now,
        };
        if (answer.Succeeded)
            _waiters.Wrote(entry, replaced: 0, caller);
        return entry;
    }

    /// <summary>
    /// Writes an existing entry, which keeps its position and invalidates all earlier claims. Returns null if the key
    /// has changed since it was read, so that a delayed write cannot take the entry from a later call.
    /// </summary>
    private ValueTask<QueueEntry?> TakeOverAsync(ByteString name, QueueEntry entry, ByteString? value, CallContext call)
    {
        PutRequest put = value is null
            ? new PutRequest { Key = entry.Key, IgnoreValue = true, IgnoreLease = true }
            : new PutRequest { Key = entry.Key, Value = value, Lease = entry.Lease };
        var txn = new TxnRequest
        {
            Compare = { IsUnchanged(entry) },
            Success = { new RequestOp { RequestPut = put }, new RequestOp { RequestRange = First(name) } },
        };
        return WriteAsync<QueueEntry?>(entry.Key, call, async caller =>
        {
            TxnResponse answer = await kv.TxnAsync(txn, caller).ConfigureAwait(false);
            if (!answer.Succeeded)
                return null;
            QueueEntry taken =
                entry with { ModRevision = answer.Header.Revision, IsFirst = IsFirst(entry.Revision, answer) };
            _waiters.Wrote(taken, entry.ModRevision, caller);
            return taken;
        });
    }

    private async ValueTask<QueueEntry?> FindEntryAsync(QueueEntry entry, CallContext call)
    {
        var request = new RangeRequest { Key = entry.Key, KeysOnly = true };
        RangeResponse own = await ReadAsync(request, call).ConfigureAwait(false);
        return own.Kvs is [{ } found] && found.CreateRevision == entry.Revision
            ? entry with { ModRevision = found.ModRevision, ReadRevision = own.Header.Revision }
            : null;
    }

    /// <summary>Reads for a caller that has joined the queue, and must not lose its position to a shortage.</summary>
    private async ValueTask<RangeResponse> ReadAsync(RangeRequest request, CallContext call)
    {
        while (true)
        {
            try
            {
                return await kv.RangeAsync(request, call).ConfigureAwait(false);
            }
            catch (MemoryBudgetException)
            {
                call.Memory.Release(call.Memory.Bytes);
                using var room = new MemoryReservation(call.Memory.Account);
                await room.WaitAsync(ResponseMemory.FreeBytes, call.Cancellation).ConfigureAwait(false);
            }
        }
    }

    private async ValueTask<ByteString?> FirstDeletedAsync(ByteString[] keys, long revision, CallContext call)
    {
        WatchCreateRequest[] creates = Array.ConvertAll(keys, key => Deletes(key, revision, alsoPuts: false));
        var changes = new LocalWatch(watch, call, creates);
        try
        {
            await using (changes.ConfigureAwait(false))
            {
                WatchResponse? response = await changes.NextAsync(call.Cancellation).ConfigureAwait(false);
                return response?.Events[0].Kv.Key;
            }
        }
        catch (MemoryBudgetException)
        {
            return null; // the caller reads the queue again, as after a compaction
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

    private static Compare IsUnchanged(QueueEntry entry) => new()
    {
        Key = entry.Key,
        Target = Compare.Types.CompareTarget.Mod,
        Result = Compare.Types.CompareResult.Equal,
        ModRevision = entry.ModRevision,
    };

    /// <summary>Whether an entry is first, according to a transaction whose second operation read the queue.</summary>
    private static bool IsFirst(long revision, TxnResponse answer) =>
        answer.Responses[1].ResponseRange.Kvs is not [var front, ..] || front.CreateRevision == revision;

    private static RangeRequest First(ByteString name, bool keysOnly = true)
    {
        RangeRequest keys = KeysOf(name);
        keys.KeysOnly = keysOnly;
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
