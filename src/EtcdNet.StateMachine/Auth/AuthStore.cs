using System.Text;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Wire;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.StateMachine.Auth;

/// <summary>
/// Holds users, roles, permissions and whether authentication is enabled. Only the applier thread modifies it; any
/// thread may read the view. Results must match etcd's exactly, because etcd members in a mixed cluster apply the same
/// requests.
/// </summary>
public sealed class AuthStore
{
    /// <summary>
    /// The name of the root user and root role. While authentication is enabled, this user must exist and have this
    /// role.
    /// </summary>
    public const string RootName = "root";

    private AuthView _view = AuthView.Initial;
    private bool _isBeingReplaced;
    private long _resets;

    /// <summary>Optional observer of changes that affect tokens.</summary>
    public IAuthObserver? Observer { get; set; }

    /// <summary>The current auth state. Thread-safe.</summary>
    public AuthView View => Volatile.Read(ref _view);

    /// <summary>
    /// True while a snapshot is replacing the keys and <see cref="View"/> may still belong to the old state. After a
    /// read, check this flag and then the view. If the flag is clear and the view is the one that authorized the read,
    /// the read saw no data from the new state. Thread-safe.
    /// </summary>
    public bool IsBeingReplaced => Volatile.Read(ref _isBeingReplaced);

    /// <summary>
    /// How often this instance has disabled authentication, or adopted a state in which that may have happened. Read it
    /// after <see cref="View"/>. Thread-safe.
    /// </summary>
    public long Resets => Volatile.Read(ref _resets);

    /// <summary>
    /// Called on the applier thread after an auth change becomes visible and before any later entry does.
    /// </summary>
    public Action? Changed { get; set; }

    /// <summary>
    /// Called before an auth change becomes visible, so that the key changes of earlier entries can be made visible to
    /// readers first.
    /// </summary>
    internal Action? Changing { get; set; }

    /// <exception cref="EtcdException">RootUserNotExist, RootRoleNotExist.</exception>
    internal void Enable()
    {
        if (_view.Enabled)
            return;
        User root = _view.UserOf(RootName) ?? throw EtcdError.RootUserNotExist.ToException();
        if (!root.IsRoot)
            throw EtcdError.RootRoleNotExist.ToException();
        Publish(new AuthView(true, _view.Revision, _view.Tables));
    }

    internal void Disable()
    {
        if (!_view.Enabled)
            return;
        Reset(new AuthView(false, _view.Revision + 1, _view.Tables));
    }

    /// <summary>
    /// Issues a token for a user whose password the proposer has already verified. As in etcd, the token consists of
    /// the proposer's random string and the index of the preceding entry, so all members of a mixed cluster accept the
    /// same tokens.
    /// </summary>
    /// <exception cref="EtcdException">AuthNotEnabled, AuthFailed.</exception>
    internal string Authenticate(ulong index, InternalAuthenticateRequest request)
    {
        if (!_view.Enabled)
            throw EtcdError.AuthNotEnabled.ToException();
        if (_view.UserOf(request.Name) is not { NoPassword: false })
            throw EtcdError.AuthFailed.ToException();
        string token = $"{request.SimpleToken}.{index - 1}";
        if (request.SimpleToken.Length > 0)
            Observer?.OnAuthenticated(index, request.Name, token);
        return token;
    }

    /// <exception cref="EtcdException">UserEmpty, UserAlreadyExist, or the password hash is invalid.</exception>
    internal void AddUser(AuthUserAddRequest request)
    {
        if (request.Name.Length == 0)
            throw EtcdError.UserEmpty.ToException();
        if (_view.UserOf(request.Name) is not null)
            throw EtcdError.UserAlreadyExist.ToException();
        bool noPassword = request.Options?.NoPassword ?? false;
        ReadOnlyMemory<byte> hash = noPassword ? default : HashOf(request.Password, request.HashedPassword);
        Publish(_view.Tables.AddUser(request.Name, hash, noPassword));
    }

    /// <exception cref="EtcdException">InvalidAuthMgmt, UserNotFound.</exception>
    internal void DeleteUser(string name)
    {
        if (_view.Enabled && name == RootName)
            throw EtcdError.InvalidAuthMgmt.ToException();
        RequireUser(name);
        Observer?.OnUserInvalidated(name);
        Publish(_view.Tables.RemoveUser(name));
    }

    /// <exception cref="EtcdException">UserNotFound, or the password hash is invalid.</exception>
    internal void ChangePassword(AuthUserChangePasswordRequest request)
    {
        User user = RequireUser(request.Name);
        ReadOnlyMemory<byte> hash = user.NoPassword ? default : HashOf(request.Password, request.HashedPassword);
        Observer?.OnUserInvalidated(request.Name);
        Publish(_view.Tables.SetPassword(user, hash));
    }

    /// <summary>
    /// Grants a role to a user, unless the user already has it. The root role can be granted even if it does not exist.
    /// </summary>
    /// <exception cref="EtcdException">UserNotFound, RoleNotFound.</exception>
    internal void GrantRole(string name, string role)
    {
        User user = RequireUser(name);
        if (role != RootName)
            RequireRole(role);
        if (!user.Roles.Contains(role))
            Publish(_view.Tables.GrantRole(name, role));
    }

    /// <exception cref="EtcdException">InvalidAuthMgmt, UserNotFound, RoleNotGranted.</exception>
    internal void RevokeRole(string name, string role)
    {
        if (_view.Enabled && name == RootName && role == RootName)
            throw EtcdError.InvalidAuthMgmt.ToException();
        User user = RequireUser(name);
        if (!user.Roles.Contains(role))
            throw EtcdError.RoleNotGranted.ToException();
        Publish(_view.Tables.RevokeRole(name, role));
    }

    /// <exception cref="EtcdException">RoleEmpty, RoleAlreadyExist.</exception>
    internal void AddRole(string name)
    {
        if (name.Length == 0)
            throw EtcdError.RoleEmpty.ToException();
        if (_view.RoleOf(name) is not null)
            throw EtcdError.RoleAlreadyExist.ToException();
        Publish(_view.Tables.AddRole(name));
    }

    /// <summary>Deletes a role and revokes it from all users.</summary>
    /// <exception cref="EtcdException">InvalidAuthMgmt, RoleNotFound.</exception>
    internal void DeleteRole(string name)
    {
        if (_view.Enabled && name == RootName)
            throw EtcdError.InvalidAuthMgmt.ToException();
        RequireRole(name);
        Publish(_view.Tables.RemoveRole(name));
    }

    /// <summary>
    /// Adds a permission, or updates the type of an existing permission for the same range. As in etcd, only the first
    /// permission with the same start key is compared. If a later permission has the same range, a duplicate is added,
    /// and both types apply. Proposers reject a grant for which that matters.
    /// </summary>
    /// <exception cref="EtcdException">PermissionNotGiven, InvalidAuthMgmt, RoleNotFound.</exception>
    internal void GrantPermission(string name, Permission? granted)
    {
        if (granted is null)
            throw EtcdError.PermissionNotGiven.ToException();
        if (!Permission.IsRange(granted.Key.Span, granted.RangeEnd.Span))
            throw EtcdError.InvalidAuthMgmt.ToException();
        Publish(RequireRole(name).ReplacedBy(granted) is { } old
            ? _view.Tables.ReplacePermission(old, granted)
            : _view.Tables.AddPermission(name, granted));
    }

    /// <exception cref="EtcdException">RoleNotFound, PermissionNotGranted.</exception>
    internal void RevokePermission(AuthRoleRevokePermissionRequest request)
    {
        RequireRole(request.Role);
        PermissionEntry[] revoked =
            [.. _view.Tables.EntriesFor(request.Role, request.Key.Memory, request.RangeEnd.Memory)];
        if (revoked.Length == 0)
            throw EtcdError.PermissionNotGranted.ToException();
        Publish(_view.Tables.RemovePermissions(revoked));
    }

    /// <exception cref="EtcdException">UserNotFound.</exception>
    internal User RequireUser(string name) => _view.UserOf(name) ?? throw EtcdError.UserNotFound.ToException();

    /// <exception cref="EtcdException">RoleNotFound.</exception>
    internal Role RequireRole(string name) => _view.RoleOf(name) ?? throw EtcdError.RoleNotFound.ToException();

    /// <summary>
    /// Signals that the keys are about to be replaced; <see cref="Adopt"/> must follow. IsBeingReplaced is set only if
    /// authentication is enabled in the old or the new state.
    /// </summary>
    internal void BeginAdopting(AuthView view) => Volatile.Write(ref _isBeingReplaced, _view.Enabled || view.Enabled);

    /// <summary>Replaces the auth state with one from a checkpoint or snapshot.</summary>
    internal void Adopt(AuthView view)
    {
        Reset(view);
        Volatile.Write(ref _isBeingReplaced, false);
    }

    private void Reset(AuthView view)
    {
        Observer?.OnAllInvalidated();
        Interlocked.Increment(ref _resets);
        Publish(view);
    }

    private void Publish(AuthTables tables) => Publish(new AuthView(_view.Enabled, _view.Revision + 1, tables));

    private void Publish(AuthView view)
    {
        Changing?.Invoke();
        Volatile.Write(ref _view, view);
        Changed?.Invoke();
    }

    /// <summary>
    /// Decodes the password hash that the proposer computed. Only etcd versions before 3.5 propose plain passwords.
    /// Those are rejected, because each member would compute a different hash.
    /// </summary>
    private static ReadOnlyMemory<byte> HashOf(string password, string hash)
    {
        if (password.Length > 0 && hash.Length == 0)
            throw new EtcdException(
                GrpcStatus.Unknown, "etcdserver: passwords proposed by members older than 3.5 are not supported");
        return GoBase64.TryDecode(Encoding.UTF8.GetBytes(hash), out ReadOnlyMemory<byte> bytes)
            ? bytes.ToArray()
            : throw new EtcdException(GrpcStatus.Unknown, "auth: authentication failed, password was given for no password user");
    }
}
