using EtcdNet.Core.Calls;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Serving;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Wire;
using EtcdNet.StateMachine.Auth;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Leases;
using Google.Protobuf;

namespace EtcdNet.Core.Auth;

/// <summary>
/// Authenticates callers and checks their permissions. Reads are authorized here. Writes are stamped with the
/// caller's name, and every member authorizes them identically when it applies them.
/// </summary>
public sealed class AuthGuard(AuthStore store, LeaseStore leases, ITokenProvider tokens, MemberServing serving)
    : ILeaseGuard, IWatchGuard, IAdminAuthorizer
{
    /// <summary>Maximum number of authorization attempts while the auth state keeps changing.</summary>
    private const int AttemptsMax = 5;

    /// <summary>Whether authentication is enabled. If it is not, callers can skip all checks.</summary>
    public bool IsOn => store.View.Enabled;

    /// <inheritdoc/>
    bool IAdminAuthorizer.IsAuthEnabled => IsOn;

    /// <summary>
    /// Whether a read that skipped authorization is valid: authentication is still disabled, and no snapshot is
    /// replacing the state. Check this after the read.
    /// </summary>
    public bool CanSkipAuthorization => !store.IsBeingReplaced && !store.View.Enabled;

    /// <summary>Identifies the caller, which is anonymous if authentication is disabled or no token was sent.</summary>
    /// <exception cref="EtcdException">InvalidAuthToken, or the member cannot validate the token.</exception>
    public async ValueTask<Caller> IdentifyAsync(CallContext call) =>
        (await AdmitAsync(call).ConfigureAwait(false)).Caller;

    /// <summary>Requires an authenticated user.</summary>
    /// <exception cref="EtcdException">UserEmpty, InvalidAuthToken.</exception>
    public async ValueTask RequireUserAsync(CallContext call)
    {
        if (IsOn)
            (await AdmitAsync(call).ConfigureAwait(false)).RequireUser();
    }

    /// <summary>
    /// Requires a user with the root role and returns it. Returns the anonymous caller if authentication is disabled.
    /// </summary>
    /// <exception cref="EtcdException">UserEmpty, InvalidAuthToken, UserNotFound, PermissionDenied.</exception>
    public async ValueTask<Caller> RequireAdminAsync(CallContext call)
    {
        // Read in this order, because the entries that end the joining can also enable authentication.
        bool isJoining = serving.IsJoining;
        if (!IsOn)
            return isJoining ? throw EtcdError.UserEmpty.ToException() : Caller.Anonymous;
        AuthorizationResult admission = await AdmitAsync(call).ConfigureAwait(false);
        admission.Auth.CheckAdmin(admission.Caller);
        return admission.Caller;
    }

    /// <summary>
    /// Like <see cref="RequireAdminAsync"/>, for a change that is not authorized again when it is applied. A member
    /// that is starting or partitioned may not know that authentication is enabled, so it catches up first.
    /// </summary>
    public async ValueTask<Caller> RequireAdminForChangeAsync(CallContext call)
    {
        await CatchUpAsync(call.Cancellation).ConfigureAwait(false);
        return await RequireAdminAsync(call).ConfigureAwait(false);
    }

    /// <summary>
    /// Authorizes a read, runs it, and repeats both until the authorization still holds afterwards. A result that is
    /// not returned is disposed if it is disposable.
    /// </summary>
    /// <param name="request">
    /// The range or read-only transaction to authorize. Null only if the read selects the permitted keys itself.
    /// </param>
    /// <param name="call">The client's call.</param>
    /// <param name="state">Passed to <paramref name="read"/>, so that it needs no closure.</param>
    /// <param name="read">Receives the state, the authorization and the number of the attempt, from 1.</param>
    /// <exception cref="EtcdException">UserEmpty, InvalidAuthToken, AuthOldRevision, PermissionDenied.</exception>
    internal async ValueTask<T> ReadAsync<TState, T>(
        IMessage? request, CallContext call, TState state, Func<TState, AuthorizationResult, int, ValueTask<T>> read)
    {
        for (int attempt = 1; ; attempt++)
        {
            AuthorizationResult admission = await AdmitAsync(call).ConfigureAwait(false);
            if (request is RangeRequest range)
                admission.Auth.CheckRead(admission.Caller, range.Key.Span, range.RangeEnd.Span);
            else if (request is not null)
                RequestPermissions.Check(admission.Auth, admission.Caller, leases, (TxnRequest)request);
            T result = await read(state, admission, attempt).ConfigureAwait(false);
            bool holds = false;
            try
            {
                holds = Holds(admission, attempt, call);
            }
            finally
            {
                if (!holds)
                    (result as IDisposable)?.Dispose();
            }
            if (holds)
                return result;
        }
    }

    /// <summary>Requires the permissions for a transaction, according to the local auth state.</summary>
    /// <exception cref="EtcdException">UserEmpty, InvalidAuthToken, AuthOldRevision, PermissionDenied.</exception>
    public async ValueTask<AuthorizationResult> AdmitAsync(TxnRequest request, CallContext call)
    {
        AuthorizationResult admission = await AdmitAsync(call).ConfigureAwait(false);
        RequestPermissions.Check(admission.Auth, admission.Caller, leases, request);
        return admission;
    }

    /// <summary>
    /// Checks after a read that its authorization is still valid. If not, the result may contain forbidden data, and
    /// the caller must authorize and read again. (etcd fails the read with AuthOldRevision after any auth change.)
    /// </summary>
    /// <param name="admission">The authorization of the read.</param>
    /// <param name="attempt">The number of attempts so far.</param>
    /// <param name="call">The client's call.</param>
    /// <exception cref="EtcdException">
    /// AuthOldRevision: the token is for another auth revision, or the auth state keeps changing.
    /// </exception>
    /// <exception cref="OperationCanceledException">A retry is needed, but the call was cancelled.</exception>
    private bool Holds(AuthorizationResult admission, int attempt, CallContext call)
    {
        if (!IsStillValid(admission, attempt, call))
            return false;
        // A JWT may carry an auth revision that this member has not reached yet.
        if (admission.Auth.Enabled && !admission.Caller.IsAnonymous
            && admission.Caller.Revision != admission.Auth.Revision)
            throw EtcdError.AuthOldRevision.ToException();
        return true;
    }

    /// <summary>
    /// Proposes a request on behalf of the caller. With authentication enabled, anonymous requests are rejected here,
    /// so that they cannot fill the Raft log.
    /// </summary>
    /// <exception cref="EtcdException">UserEmpty, RequestTooLarge, InvalidAuthToken, or a proposal error.</exception>
    public ValueTask<IMessage> ProposeAsync(
        IProposer proposer, InternalRaftRequest request, CallContext call, CancellationToken cancellation) =>
        IsOn ? ProposeStampedAsync(proposer, request, call, cancellation)
            : proposer.ProposeAsync(request, call, cancellation);

    /// <inheritdoc/>
    public async ValueTask StampAsync(CallContext context, InternalRaftRequest request)
    {
        // As in etcd, members apply a grant, or the revocation of a lease without keys, for any caller.
        if (!IsOn && serving.MayBeOutdated)
            await CatchUpAsync(context.Cancellation).ConfigureAwait(false);
        if (!IsOn)
            return;
        AuthorizationResult admission = await AdmitAsync(context).ConfigureAwait(false);
        admission.RequireUser();
        if (MayUseVoidPermissions(admission))
            admission = await AuthorizeWriteAsync(request, context).ConfigureAwait(false);
        // The new lease would delete these keys when it expires. A check at apply time would diverge from etcd.
        if (request.LeaseGrant is { } grant && !admission.Auth.IsAdmin(admission.Caller))
            Check(admission, LeaseAccess.Write, leases.KeysOfMissing(grant.ID));
        if (!admission.Caller.IsAnonymous)
            request.Header = new() { Username = admission.Caller.Name, AuthRevision = admission.Caller.Revision };
    }

    /// <inheritdoc/>
    public async ValueTask CheckAsync(CallContext context, LeaseAccess access, IEnumerable<ReadOnlyMemory<byte>> keys)
    {
        if (CanSkipAuthorization)
            return;
        AuthorizationResult admission;
        int attempt = 0;
        do
        {
            admission = await AdmitAsync(context).ConfigureAwait(false);
            admission.RequireUser();
            if (!admission.Auth.IsAdmin(admission.Caller))
                Check(admission, access, keys);
        }
        // As in etcd, only the per-key check rejects a token from an older auth revision. Such a token is therefore
        // accepted for a root user and for a lease without keys.
        while (!IsStillValid(admission, ++attempt, context));
    }

    /// <inheritdoc/>
    public async ValueTask CheckAsync(CallContext context, WatchRange range) =>
        await AdmitAsync(context, range).ConfigureAwait(false);

    /// <inheritdoc/>
    public async ValueTask<AuthorizationResult?> AdmitAsync(CallContext context, WatchRange range)
    {
        AuthorizationResult admission;
        int attempt = 0;
        do
        {
            admission = await AdmitAsync(context).ConfigureAwait(false);
            admission.Auth.CheckRead(admission.Caller, range.Key.Span, range.RangeEnd.Span);
        }
        while (!Holds(admission, ++attempt, context));
        return admission;
    }

    private async ValueTask<IMessage> ProposeStampedAsync(
        IProposer proposer, InternalRaftRequest request, CallContext call, CancellationToken cancellation)
    {
        AuthorizationResult admission = await AdmitAsync(call).ConfigureAwait(false);
        if (MayUseVoidPermissions(admission))
            admission = await AuthorizeWriteAsync(request, call).ConfigureAwait(false);
        (AuthView auth, Caller caller) = admission;
        if (caller.IsAnonymous && auth.Enabled)
        {
            // Report RequestTooLarge in preference to UserEmpty, as etcd does: it checks the size when it proposes, but
            // the user only when it applies.
            request.Header = new RequestHeader { ID = ulong.MaxValue };
            throw (request.CalculateSize() > proposer.RequestBytesMax ? EtcdError.RequestTooLarge : EtcdError.UserEmpty)
                .ToException();
        }
        if (!caller.IsAnonymous)
            request.Header = new RequestHeader { Username = caller.Name, AuthRevision = caller.Revision };
        return await proposer.ProposeAsync(request, call, cancellation).ConfigureAwait(false);
    }

    /// <summary>
    /// Returns true if the applier could allow a write that this member must deny. A JWT can be for an auth state that
    /// this member does not know yet.
    /// </summary>
    private static bool MayUseVoidPermissions(AuthorizationResult admission) =>
        admission.Caller.Revision > admission.Auth.Revision || admission.Auth.HasVoidPermissions(admission.Caller.Name);

    /// <summary>
    /// Authorizes a write before it is proposed. The returned caller is at most at the auth revision of this check, so
    /// the write fails if permissions change before it is applied.
    /// </summary>
    private async ValueTask<AuthorizationResult> AuthorizeWriteAsync(InternalRaftRequest request, CallContext call)
    {
        await serving.CatchUpAsync(call.Cancellation).ConfigureAwait(false);
        (AuthView auth, Caller caller) = await AdmitAsync(call).ConfigureAwait(false);
        RequestPermissions.Check(auth, caller, leases, request);
        return new AuthorizationResult(auth, caller with { Revision = Math.Min(caller.Revision, auth.Revision) });
    }

    /// <summary>Catches up with the cluster, unless the member is known to have authentication enabled.</summary>
    private ValueTask CatchUpAsync(CancellationToken cancellation) =>
        serving.IsCurrent && IsOn ? default : serving.CatchUpAsync(cancellation);

    private static void Check(AuthorizationResult admission, LeaseAccess access, IEnumerable<ReadOnlyMemory<byte>> keys)
    {
        foreach (ReadOnlyMemory<byte> key in keys)
        {
            if (access == LeaseAccess.Write)
                admission.Auth.CheckWrite(admission.Caller, key.Span, default);
            else
                admission.Auth.CheckRead(admission.Caller, key.Span, default);
        }
    }

    /// <summary>
    /// Returns the caller and the auth state that was current while the caller was identified. Validating a token may
    /// wait for entries to be applied, and those entries may create the token's user, so it is repeated if the auth
    /// state changes.
    /// </summary>
    /// <exception cref="EtcdException">
    /// InvalidAuthToken, or AuthOldRevision if the auth state keeps changing.
    /// </exception>
    internal async ValueTask<AuthorizationResult> AdmitAsync(CallContext call)
    {
        for (int attempt = 1; attempt <= AttemptsMax; attempt++)
        {
            AuthView auth = store.View;
            if (!auth.Enabled)
                return new AuthorizationResult(auth, Caller.Anonymous);
            if (call.Token is not { } token)
            {
                // An empty common name is an unknown user, as in etcd: no account can have that name.
                string? name = call.CertificateUser;
                if (name is not null && !RawText.IsExact(name))
                    name = "";
                if (name is not null)
                    call.Authenticated(name);
                return new AuthorizationResult(auth, name is null ? Caller.Anonymous : new Caller(name, auth.Revision));
            }
            Caller? caller = tokens.FindKnown(token, auth.Revision)
                ?? await tokens.IdentifyAsync(token, auth.Revision, call.Cancellation).ConfigureAwait(false);
            if (!ReferenceEquals(store.View, auth))
                continue;
            // Another member may have issued the token for any of the names that U+FFFD stands for.
            if (caller is not { } verified || !RawText.IsExact(verified.Name))
                throw EtcdError.InvalidAuthToken.ToException();
            call.Authenticated(verified.Name);
            return new AuthorizationResult(auth, verified);
        }
        throw EtcdError.AuthOldRevision.ToException();
    }

    /// <summary>Returns false if the auth state has changed, so that authorization must be repeated.</summary>
    private bool IsStillValid(AuthorizationResult admission, int attempt, CallContext call)
    {
        if (!IsReplaced(admission.Auth))
            return true;
        call.Cancellation.ThrowIfCancellationRequested();
        return attempt < AttemptsMax ? false : throw EtcdError.AuthOldRevision.ToException();
    }

    // Whether the auth state differs from the given one or is being replaced by a snapshot. Read IsBeingReplaced before
    // View: in the opposite order, a replacement that finishes between the two reads would be missed.
    private bool IsReplaced(AuthView auth)
    {
        if (store.IsBeingReplaced)
            return true;
        AuthView now = store.View;
        return !ReferenceEquals(now, auth) && (now.Enabled || auth.Enabled);
    }
}
