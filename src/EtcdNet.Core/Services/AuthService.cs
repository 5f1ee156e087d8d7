using System.Text;
using EtcdNet.Core.Auth;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Consensus;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Logging;
using EtcdNet.Core.Versioning;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Wire;
using EtcdNet.StateMachine.Auth;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Txn;
using Google.Protobuf;
using Serilog;

namespace EtcdNet.Core.Services;

/// <summary>
/// Implements etcdserverpb.Auth: users, roles, permissions and tokens. Requests, including reads, go through the Raft
/// log, except for AuthStatus in a 3.7 cluster.
/// </summary>
public sealed class AuthService
{
    private const int LoggedNameMax = 128;

    private readonly AuthStore _store;
    private readonly StateMachine.StateMachine _machine;
    private readonly IProposer _proposer;
    private readonly IReadIndexGate _reads;
    private readonly ConsensusState _consensus;
    private readonly HeaderSource _headers;
    private readonly AuthGuard _guard;
    private readonly ITokenProvider _tokens;
    private readonly Passwords _passwords;
    private readonly AuthQuota _quota;
    private readonly AuditLog _audit;
    private readonly ILogger _log;
    private readonly LogThrottle _failedLogins = new(TimeProvider.System);

    internal AuthService(
        StateMachine.StateMachine machine, IProposer proposer, IReadIndexGate reads, ConsensusState consensus,
        AuthGuard guard, ITokenProvider tokens, Passwords passwords, AuthQuota quota, AuditLog audit, ILogger log)
    {
        _store = machine.Auth;
        _machine = machine;
        _proposer = proposer;
        _reads = reads;
        _consensus = consensus;
        _headers = new HeaderSource(consensus);
        _guard = guard;
        _tokens = tokens;
        _passwords = passwords;
        _quota = quota;
        _audit = audit;
        _log = log.ForContext<AuthService>();
    }

    /// <summary>Enables authentication.</summary>
    /// <exception cref="EtcdException">RootUserNotExist, RootRoleNotExist.</exception>
    public ValueTask<AuthEnableResponse> AuthEnableAsync(AuthEnableRequest request, CallContext call) =>
        ProposeAndAuditAsync<AuthEnableResponse>(new InternalRaftRequest { AuthEnable = request }, call, static answer => answer.Header);

    /// <summary>Disables authentication and invalidates all tokens.</summary>
    public ValueTask<AuthDisableResponse> AuthDisableAsync(AuthDisableRequest request, CallContext call) =>
        ProposeAndAuditAsync<AuthDisableResponse>(new InternalRaftRequest { AuthDisable = request }, call, static answer => answer.Header);

    /// <summary>
    /// Returns whether authentication is enabled, and the auth revision. The caller needs the root role, except in a
    /// 3.7 cluster.
    /// </summary>
    public async ValueTask<AuthStatusResponse> AuthStatusAsync(AuthStatusRequest request, CallContext call)
    {
        if (IsCluster37)
        {
            // As in etcd, a token is optional but must be valid. Serve this as a linearizable read, so that anonymous
            // callers cannot add entries to the Raft log.
            await _guard.IdentifyAsync(call).ConfigureAwait(false);
            await _reads.WaitAsync(call.Cancellation).ConfigureAwait(false);
            AuthView auth = _store.View;
            // Check the cluster version again, because a lagging member may have applied a downgrade during the wait.
            if (IsCluster37)
            {
                return new AuthStatusResponse
                {
                    Header = _headers.Header(_machine.Store.CurrentRevision),
                    Enabled = auth.Enabled,
                    AuthRevision = auth.Revision,
                };
            }
        }
        return await ProposeAndAuditAsync<AuthStatusResponse>(
            new InternalRaftRequest { AuthStatus = request }, call, static answer => answer.Header)
            .ConfigureAwait(false);
    }

    private bool IsCluster37 => EtcdVersion.IsAtLeast37(_machine.Members.ClusterVersion);

    /// <summary>Verifies a user's password and issues a token.</summary>
    /// <exception cref="EtcdException">
    /// AuthNotEnabled, AuthFailed; Unknown for a user that has no password; Unavailable for every temporary failure.
    /// </exception>
    public ValueTask<AuthenticateResponse> AuthenticateAsync(AuthenticateRequest request, CallContext call)
    {
        // Drop the part of the password that bcrypt ignores, to bound memory. Up to 200 logins wait for bcrypt, and a
        // small compressed request can contain a very long password.
        request.Password = Bcrypt.Shorten(request.Password);
        return LoginRetry.RunAsync(() => LogInAsync(request, call), () => _consensus.Leader != 0);
    }

    /// <summary>Adds a user.</summary>
    /// <exception cref="EtcdException">UserEmpty, UserAlreadyExist; InvalidArgument for a name that is too long.</exception>
    public async ValueTask<AuthUserAddResponse> UserAddAsync(AuthUserAddRequest request, CallContext call)
    {
        await _guard.RequireAdminAsync(call).ConfigureAwait(false); // before the expensive hash
        RequestChecks.CheckName("user", request.Name);
        var add = new AuthUserAddRequest { Name = request.Name, Options = request.Options, HashedPassword = request.HashedPassword };
        if (request.Options is not { NoPassword: true })
            add.HashedPassword = await _passwords.HashForLogAsync(request.Password, call.Cancellation).ConfigureAwait(false);
        return await ProposeAndAuditAsync<AuthUserAddResponse>(new InternalRaftRequest { AuthUserAdd = add }, call, static answer => answer.Header).ConfigureAwait(false);
    }

    /// <summary>Returns the roles of a user.</summary>
    /// <exception cref="EtcdException">UserNotFound.</exception>
    public async ValueTask<AuthUserGetResponse> UserGetAsync(AuthUserGetRequest request, CallContext call)
    {
        // Callers may always read their own user. An anonymous caller's own user has the empty name and does not exist,
        // so the error is UserNotFound.
        if (request.Name.Length == 0 && (await _guard.IdentifyAsync(call).ConfigureAwait(false)).IsAnonymous)
            throw EtcdError.UserNotFound.ToException();
        return await ListAsync<AuthUserGetResponse>(
            new() { AuthUserGet = request }, call, static answer => answer.Header).ConfigureAwait(false);
    }

    /// <summary>Lists all users.</summary>
    public ValueTask<AuthUserListResponse> UserListAsync(AuthUserListRequest request, CallContext call) =>
        ListAsync<AuthUserListResponse>(new() { AuthUserList = request }, call, static answer => answer.Header);

    /// <summary>Deletes a user and invalidates its tokens.</summary>
    /// <exception cref="EtcdException">UserNotFound, InvalidAuthMgmt.</exception>
    public ValueTask<AuthUserDeleteResponse> UserDeleteAsync(AuthUserDeleteRequest request, CallContext call) =>
        ProposeAndAuditAsync<AuthUserDeleteResponse>(new InternalRaftRequest { AuthUserDelete = request }, call, static answer => answer.Header);

    /// <summary>Changes a user's password and invalidates its tokens.</summary>
    /// <exception cref="EtcdException">UserNotFound.</exception>
    public async ValueTask<AuthUserChangePasswordResponse> UserChangePasswordAsync(AuthUserChangePasswordRequest request, CallContext call)
    {
        await _guard.RequireAdminAsync(call).ConfigureAwait(false);
        var change = new AuthUserChangePasswordRequest { Name = request.Name, HashedPassword = request.HashedPassword };
        if (request.Password.Length > 0)
            change.HashedPassword = await _passwords.HashForLogAsync(request.Password, call.Cancellation).ConfigureAwait(false);
        else
            RejectExpensiveHash(request.HashedPassword);
        return await ProposeAndAuditAsync<AuthUserChangePasswordResponse>(
            new InternalRaftRequest { AuthUserChangePassword = change }, call, static answer => answer.Header).ConfigureAwait(false);
    }

    /// <summary>Grants a role to a user.</summary>
    /// <exception cref="EtcdException">UserNotFound, RoleNotFound.</exception>
    public ValueTask<AuthUserGrantRoleResponse> UserGrantRoleAsync(AuthUserGrantRoleRequest request, CallContext call) =>
        ProposeAndAuditAsync<AuthUserGrantRoleResponse>(new InternalRaftRequest { AuthUserGrantRole = request }, call, static answer => answer.Header);

    /// <summary>Revokes a role from a user.</summary>
    /// <exception cref="EtcdException">UserNotFound, RoleNotGranted, InvalidAuthMgmt.</exception>
    public ValueTask<AuthUserRevokeRoleResponse> UserRevokeRoleAsync(AuthUserRevokeRoleRequest request, CallContext call) =>
        ProposeAndAuditAsync<AuthUserRevokeRoleResponse>(new InternalRaftRequest { AuthUserRevokeRole = request }, call, static answer => answer.Header);

    /// <summary>Adds a role without permissions.</summary>
    /// <exception cref="EtcdException">RoleEmpty, RoleAlreadyExist; InvalidArgument for a name that is too long.</exception>
    public ValueTask<AuthRoleAddResponse> RoleAddAsync(AuthRoleAddRequest request, CallContext call)
    {
        RequestChecks.CheckName("role", request.Name);
        return ProposeAndAuditAsync<AuthRoleAddResponse>(new InternalRaftRequest { AuthRoleAdd = request }, call, static answer => answer.Header);
    }

    /// <summary>Returns the permissions of a role.</summary>
    /// <exception cref="EtcdException">RoleNotFound.</exception>
    public ValueTask<AuthRoleGetResponse> RoleGetAsync(AuthRoleGetRequest request, CallContext call) =>
        ListAsync<AuthRoleGetResponse>(new() { AuthRoleGet = request }, call, static answer => answer.Header);

    /// <summary>Lists all roles.</summary>
    public ValueTask<AuthRoleListResponse> RoleListAsync(AuthRoleListRequest request, CallContext call) =>
        ListAsync<AuthRoleListResponse>(new() { AuthRoleList = request }, call, static answer => answer.Header);

    /// <summary>Deletes a role and revokes it from all users.</summary>
    /// <exception cref="EtcdException">RoleNotFound, InvalidAuthMgmt.</exception>
    public ValueTask<AuthRoleDeleteResponse> RoleDeleteAsync(AuthRoleDeleteRequest request, CallContext call) =>
        ProposeAndAuditAsync<AuthRoleDeleteResponse>(new InternalRaftRequest { AuthRoleDelete = request }, call, static answer => answer.Header);

    /// <summary>Adds a permission to a role, or changes its type.</summary>
    /// <exception cref="EtcdException">
    /// PermissionNotGiven, InvalidAuthMgmt, RoleNotFound, WiderAccessRemains.
    /// </exception>
    public async ValueTask<AuthRoleGrantPermissionResponse> RoleGrantPermissionAsync(
        AuthRoleGrantPermissionRequest request, CallContext call)
    {
        // Every member must apply the entry as etcd does, so only the proposer can reject it.
        if (request.Perm is { PermType: not Protocol.Authpb.Permission.Types.Type.Readwrite })
            await _reads.WaitAsync(call.Cancellation).ConfigureAwait(false);
        if (LeavesWiderAccess(request))
        {
            await _guard.RequireAdminAsync(call).ConfigureAwait(false);
            throw EtcdError.WiderAccessRemains.ToException();
        }
        var proposal = new InternalRaftRequest { AuthRoleGrantPermission = request };
        var response = await ProposeAndAuditAsync<AuthRoleGrantPermissionResponse>(
            proposal, call, static answer => answer.Header).ConfigureAwait(false);
        // A concurrent grant may have been applied first.
        return LeavesWiderAccess(request) ? throw EtcdError.WiderAccessRemains.ToException() : response;
    }

    /// <summary>Revokes a permission from a role.</summary>
    /// <exception cref="EtcdException">RoleNotFound, PermissionNotGranted.</exception>
    public ValueTask<AuthRoleRevokePermissionResponse> RoleRevokePermissionAsync(AuthRoleRevokePermissionRequest request, CallContext call) =>
        ProposeAndAuditAsync<AuthRoleRevokePermissionResponse>(new InternalRaftRequest { AuthRoleRevokePermission = request }, call, static answer => answer.Header);

    private bool LeavesWiderAccess(AuthRoleGrantPermissionRequest request) =>
        request.Perm is { } granted && _store.View.LeavesWiderAccess(request.Name, AuthCodec.Read(granted));

    private async ValueTask<AuthenticateResponse> LogInAsync(AuthenticateRequest request, CallContext call)
    {
        await _reads.WaitAsync(call.Cancellation).ConfigureAwait(false);
        while (true)
        {
            ulong revision = await CheckPasswordAsync(request, call).ConfigureAwait(false);
            // The password is never written to the Raft log.
            var proposal = new InternalAuthenticateRequest { Name = request.Name, SimpleToken = _tokens.NewPrefix() };
            var answer = (AuthenticateResponse)await _proposer
                .ProposeAsync(new InternalRaftRequest { Authenticate = proposal }, call.Cancellation)
                .ConfigureAwait(false);
            // Verify the password again if the auth state changed since it was verified: it may have changed too.
            if (revision != _store.View.Revision)
                continue;
            answer.Token = _tokens.Issue(request.Name, revision, answer.Token);
            call.Authenticated(request.Name);
            _headers.Complete(answer.Header);
            return answer;
        }
    }

    /// <summary>Proposes a read after reserving the memory of its response.</summary>
    private async ValueTask<T> ListAsync<T>(
        InternalRaftRequest request, CallContext call, Func<T, ResponseHeader> headerOf)
        where T : IMessage
    {
        AuthNames.Check(request);
        (AuthView auth, Caller caller) = await _guard.AdmitAsync(call).ConfigureAwait(false);
        // An anonymous request is not proposed.
        if (!auth.Enabled || !caller.IsAnonymous)
        {
            long bytes = AuthMemory.ResponseBytesOf(request, auth);
            await ResponseMemory.ReserveMessageAsync(call, bytes).ConfigureAwait(false);
        }
        return await ProposeAndAuditAsync(request, call, headerOf).ConfigureAwait(false);
    }

    private async ValueTask<T> ProposeAndAuditAsync<T>(InternalRaftRequest request, CallContext call, Func<T, ResponseHeader> headerOf)
        where T : IMessage
    {
        AuthNames.Check(request);
        var answer = (T)await _audit.WatchAsync(ProposeAsync(), request, call).ConfigureAwait(false);
        _audit.Note(request, call);
        _headers.Complete(headerOf(answer));
        return answer;

        async ValueTask<IMessage> ProposeAsync()
        {
            // During a NOSPACE alarm, etcd 3.5 would apply the change without authorizing it.
            if (_machine.Alarms.HasNoSpace && RequestPermissions.ChangesAccess(request))
                await _guard.RequireAdminForChangeAsync(call).ConfigureAwait(false);
            long reserved = await ReserveAsync(request, call).ConfigureAwait(false);
            try
            {
                // A cancelled proposal may still be applied, so its reservation must outlive the call.
                CancellationToken cancellation = reserved > 0 ? CancellationToken.None : call.Cancellation;
                return await _guard.ProposeAsync(_proposer, request, call, cancellation).ConfigureAwait(false);
            }
            finally
            {
                _quota.Release(reserved);
            }
        }
    }

    private async ValueTask<long> ReserveAsync(InternalRaftRequest request, CallContext call)
    {
        (AuthView auth, Caller caller) = await _guard.AdmitAsync(call).ConfigureAwait(false);
        try
        {
            return _quota.Reserve(request, auth.IsAdmin(caller));
        }
        catch (EtcdException)
        {
            await _guard.RequireAdminAsync(call).ConfigureAwait(false);
            throw;
        }
    }

    // Rejects a client-supplied password hash whose bcrypt cost is too high. Only the cost is checked here. A hash that
    // is not valid Base64 is rejected later, when the entry is applied.
    private void RejectExpensiveHash(string hash)
    {
        if (GoBase64.TryDecode(Encoding.UTF8.GetBytes(hash), out ReadOnlyMemory<byte> bytes))
            _passwords.RejectExpensiveHash(bytes.Span);
    }

    /// <summary>Verifies the password and returns the auth revision at which it was valid.</summary>
    private async ValueTask<ulong> CheckPasswordAsync(AuthenticateRequest request, CallContext call)
    {
        AuthView auth = _store.View;
        if (!auth.Enabled)
            throw EtcdError.AuthNotEnabled.ToException();
        User? user = RawText.IsExact(request.Name) ? auth.UserOf(request.Name) : null;
        if (user is { NoPassword: true })
            throw new EtcdException(GrpcStatus.Unknown, "auth: authentication failed, password was given for no password user");
        if (user is not null)
        {
            string client = Passwords.ClientOf(request.Name, call.Remote);
            bool matches = await _passwords.VerifyAsync(client, request.Password, user.PasswordHash, call.Cancellation)
                .ConfigureAwait(false);
            if (matches)
                return auth.Revision;
        }
        string name = request.Name[..Math.Min(request.Name.Length, LoggedNameMax)];
        _failedLogins.Admit(_log, Passwords.ClientOf(name, call.Remote))
            ?.Warning("invalid authentication was requested; user {User}, client {Remote}", name, call.Remote);
        throw EtcdError.AuthFailed.ToException();
    }
}
