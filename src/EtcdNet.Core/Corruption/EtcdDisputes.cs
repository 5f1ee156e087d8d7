using EtcdNet.Core.Versioning;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Wire;
using EtcdNet.StateMachine.Auth;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Core.Corruption;

/// <summary>How strongly an entry suggests that etcd members now have other data.</summary>
internal enum Doubt
{
    /// <summary>etcd applies it differently only in rare states that this member cannot see.</summary>
    Possible,

    /// <summary>Some etcd releases apply it differently.</summary>
    Likely,

    /// <summary>The cluster's etcd release applies it differently, and hashes do not show that.</summary>
    Certain,
}

/// <summary>
/// Recognizes the entries that etcd may apply differently (see "Mixed clusters" in docs/compatibility.md). Applier
/// thread only.
/// </summary>
/// <param name="machine">The local state machine.</param>
/// <param name="report">Gets the doubt, and a description of the entry.</param>
internal sealed class EtcdDisputes(StateMachine.StateMachine machine, Action<Doubt, string> report)
{
    // The exact bytes with which each user and role that has U+FFFD in its name was added.
    private readonly Dictionary<(bool IsRole, string Name), string> _spellings = [];
    private bool _hasInexactNames = HasInexactNames(machine);

    /// <summary>Examines an applied request.</summary>
    public void OnApplied(InternalRaftRequest request, EtcdException? error, ReadOnlySpan<byte> entry)
    {
        if (error is not null && IsUncheckedByEtcd(request, error))
            report(Doubt.Certain, "a change of access without permission during a NOSPACE alarm");
        else if (request is { Put: null, Txn: null, DeleteRange: null, LeaseRevoke: null })
            ExamineNames(request, error, entry);
        else if (error is not null)
            ExamineRejection(request.Txn, error);
        else if (_hasInexactNames)
            report(Doubt.Possible, "a write after a user or role name that is not UTF-8");
    }

    /// <summary>etcd deletes keys from before a lease's grant only if it has restarted since.</summary>
    public void OnRemovedWithOlderKeys(bool isKnown) =>
        report(isKnown ? Doubt.Likely : Doubt.Possible, "the end of a lease whose ID keys had before its grant");

    /// <summary>Forgets the names, which the skipped entries may have changed.</summary>
    public void OnStateReplaced()
    {
        _spellings.Clear();
        _hasInexactNames |= HasInexactNames(machine);
        report(Doubt.Possible, "entries that a snapshot has replaced here");
    }

    private static bool HasInexactNames(StateMachine.StateMachine machine) =>
        !machine.Auth.View.Users.Select(static user => user.Name)
            .Concat(machine.Auth.View.Roles.Select(static role => role.Name)).All(RawText.IsExact);

    private static bool Is(EtcdException? error, params ReadOnlySpan<EtcdError> kinds)
    {
        foreach (EtcdError kind in kinds)
        {
            if (error?.Message == kind.Message)
                return true;
        }
        return false;
    }

    private static (string User, string Role) NamesOf(InternalRaftRequest request) => (
        request.AuthUserAdd?.Name ?? request.AuthUserDelete?.Name ?? request.AuthUserChangePassword?.Name
            ?? request.AuthUserGrantRole?.User ?? request.AuthUserRevokeRole?.Name ?? "",
        request.AuthRoleAdd?.Name ?? request.AuthRoleDelete?.Role ?? request.AuthRoleGrantPermission?.Name
            ?? request.AuthRoleRevokePermission?.Role ?? request.AuthUserGrantRole?.Role
            ?? request.AuthUserRevokeRole?.Role ?? "");

    // During a NOSPACE alarm, etcd 3.5 applies requests without authorizing them.
    private bool IsUncheckedByEtcd(InternalRaftRequest request, EtcdException error) =>
        machine.Alarms.HasNoSpace && RequestPermissions.ChangesAccess(request)
        && Is(error, EtcdError.PermissionDenied, EtcdError.UserEmpty)
        && EtcdVersion.Minor(machine.Members.ClusterVersion) is { Minor: 5 };

    private void ExamineRejection(TxnRequest? txn, EtcdException error)
    {
        if (Is(error, EtcdError.LeaseNotFound, EtcdError.KeyNotFound))
            return;
        if (txn is not null && Is(error, EtcdError.Compacted, EtcdError.FutureRev))
            report(Doubt.Likely, "a transaction that writes and reads an unavailable revision");
        else if (txn is not null && Is(error, EtcdError.PermissionDenied))
            report(Doubt.Likely, "a transaction without permission");
        else if (machine.Alarms.HasNoSpace && !Is(error, EtcdError.NoSpace, EtcdError.Corrupt))
            report(Doubt.Likely, "a write without permission during a NOSPACE alarm");
        else if (txn is not null && Is(error, EtcdError.NoSpace)
            && txn.Success.Concat(txn.Failure).All(static operation => operation.RequestPut is null))
            report(Doubt.Likely, "a put in a nested transaction during a NOSPACE alarm");
        else
            report(Doubt.Possible, "a write that was rejected here");
    }

    private void ExamineNames(InternalRaftRequest request, EtcdException? error, ReadOnlySpan<byte> entry)
    {
        (string user, string role) = NamesOf(request);
        if (RawText.IsExact(user) && RawText.IsExact(role))
            return;
        _hasInexactNames = true;
        InternalRaftRequest exact = request.Clone();
        RawText.RestoreChildren(exact, entry);
        (string exactUser, string exactRole) = NamesOf(exact);
        Examine((false, user), exactUser, request.AuthUserAdd is not null, request.AuthUserDelete is not null);
        Examine((true, role), exactRole, request.AuthRoleAdd is not null, request.AuthRoleDelete is not null);

        void Examine((bool IsRole, string Name) stored, string spelling, bool adds, bool deletes)
        {
            // etcd does not know the second spelling, so it succeeds where this member fails, and the reverse.
            if (_spellings.TryGetValue(stored, out string? first) && first != spelling
                && (adds ? Is(error, EtcdError.UserAlreadyExist, EtcdError.RoleAlreadyExist) : error is null))
                report(Doubt.Certain, "two user or role names that differ only in bytes that are not UTF-8");
            if (error is null && adds && !RawText.IsExact(stored.Name))
                _spellings[stored] = spelling;
            else if (error is null && deletes)
                _spellings.Remove(stored);
        }
    }
}
