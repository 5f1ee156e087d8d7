using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Leases;
using Google.Protobuf.Collections;

namespace EtcdNet.StateMachine.Auth;

/// <summary>
/// Defines the permissions that each request needs (see docs/internals/state-machine.md). Writes are authorized when
/// they are applied, so that every member uses the same auth state. The services authorize reads with the same rules.
/// </summary>
public static class RequestPermissions
{
    /// <summary>Returns true if a replicated request requires the root role.</summary>
    public static bool NeedAdmin(InternalRaftRequest request) =>
        ChangesAccess(request) || request.AuthEnable is not null || request.AuthStatus is not null
        || request.AuthUserList is not null || request.AuthRoleList is not null;

    /// <summary>Returns true if a request changes a user or role, or disables authentication.</summary>
    public static bool ChangesAccess(InternalRaftRequest request) =>
        request.AuthDisable is not null || request.AuthUserAdd is not null || request.AuthUserDelete is not null
        || request.AuthUserChangePassword is not null || request.AuthUserGrantRole is not null
        || request.AuthUserRevokeRole is not null || request.AuthRoleAdd is not null
        || request.AuthRoleDelete is not null || request.AuthRoleGrantPermission is not null
        || request.AuthRoleRevokePermission is not null;

    /// <summary>Authorizes a replicated request that accesses keys. Other requests always pass.</summary>
    /// <exception cref="EtcdException">UserEmpty, AuthOldRevision, PermissionDenied.</exception>
    public static void Check(AuthView auth, Caller caller, LeaseStore leases, InternalRaftRequest request)
    {
        if (!auth.Enabled)
            return;
        if (request.Put is not null)
            Check(auth, caller, leases, request.Put, judged: null);
        else if (request.Txn is not null)
            Check(auth, caller, leases, request.Txn);
        else if (request.DeleteRange is not null)
            Check(auth, caller, request.DeleteRange);
        else if (request.Range is not null)
            auth.CheckRead(caller, request.Range.Key.Span, request.Range.RangeEnd.Span);
        else if (request.LeaseRevoke is not null)
            CheckLease(auth, caller, leases, request.LeaseRevoke.ID);
    }

    /// <summary>
    /// Authorizes every comparison and operation in both branches of a transaction, including nested transactions,
    /// regardless of which branch will run.
    /// </summary>
    /// <exception cref="EtcdException">UserEmpty, AuthOldRevision, PermissionDenied.</exception>
    public static void Check(AuthView auth, Caller caller, LeaseStore leases, TxnRequest request) => Check(auth, caller, leases, request, []);

    private static void Check(AuthView auth, Caller caller, LeaseStore leases, TxnRequest request, HashSet<long> judged)
    {
        foreach (Compare compare in request.Compare)
            auth.CheckRead(caller, compare.Key.Span, compare.RangeEnd.Span);
        CheckAll(auth, caller, leases, request.Success, judged);
        CheckAll(auth, caller, leases, request.Failure, judged);
    }

    private static void CheckAll(AuthView auth, Caller caller, LeaseStore leases, RepeatedField<RequestOp> operations, HashSet<long> judged)
    {
        foreach (RequestOp operation in operations)
        {
            switch (operation.RequestCase)
            {
                case RequestOp.RequestOneofCase.RequestRange:
                    auth.CheckRead(caller, operation.RequestRange.Key.Span, operation.RequestRange.RangeEnd.Span);
                    break;
                case RequestOp.RequestOneofCase.RequestPut:
                    Check(auth, caller, leases, operation.RequestPut, judged);
                    break;
                case RequestOp.RequestOneofCase.RequestDeleteRange:
                    Check(auth, caller, operation.RequestDeleteRange);
                    break;
                case RequestOp.RequestOneofCase.RequestTxn:
                    Check(auth, caller, leases, operation.RequestTxn, judged);
                    break;
                case RequestOp.RequestOneofCase.None:
                    break; // request validation rejects this case
            }
        }
    }

    private static void Check(AuthView auth, Caller caller, LeaseStore leases, PutRequest request, HashSet<long>? judged)
    {
        auth.CheckWrite(caller, request.Key.Span, default);
        // A lease may have many keys, so check each lease only once per transaction.
        if (judged is null || judged.Add(request.Lease))
            CheckLease(auth, caller, leases, request.Lease);
        if (request.PrevKv)
            auth.CheckRead(caller, request.Key.Span, default);
    }

    private static void Check(AuthView auth, Caller caller, DeleteRangeRequest request)
    {
        auth.CheckWrite(caller, request.Key.Span, request.RangeEnd.Span);
        if (request.PrevKv)
            auth.CheckRead(caller, request.Key.Span, request.RangeEnd.Span);
    }

    /// <summary>
    /// Requires write permission for all keys of a lease. Revoking a lease deletes its keys, and a caller that attaches
    /// a key could also revoke it.
    /// </summary>
    private static void CheckLease(AuthView auth, Caller caller, LeaseStore leases, long id)
    {
        if (id == 0 || auth.IsAdmin(caller))
            return;
        foreach (ReadOnlyMemory<byte> key in leases.EnumerateKeys(id))
            auth.CheckWrite(caller, key.Span, default);
    }
}
