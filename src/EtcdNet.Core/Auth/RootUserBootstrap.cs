using EtcdNet.Core.Consensus.Entries;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Raft;
using EtcdNet.StateMachine.Auth;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Storage.WriteAhead;
using Serilog;

namespace EtcdNet.Core.Auth;

/// <summary>
/// Creates the configured user and enables authentication, with one proposal per step. The stored users and roles
/// determine the next step, so several members can run the procedure at once, and it resumes after a restart.
/// </summary>
internal sealed class RootUserBootstrap(
    RootAccount account, StateMachine.StateMachine machine, WalEntryReader wal, IProposer proposer,
    IReadIndexGate reads, Passwords passwords, TimeProvider time, ILogger log)
{
    /// <summary>A role that exists during the steps if their result would look like <c>auth disable</c>.</summary>
    internal const string Marker = "etcdnet-enabling-authentication";

    private const string Root = AuthStore.RootName;
    private const ulong ReadBytes = 1 << 20;

    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);

    private readonly ILogger _log = log.ForContext<RootUserBootstrap>();
    private readonly RootProposer _asRoot = new(proposer, machine.Auth);
    private readonly HashSet<string> _created = [];

    // While AuthStore.Resets has this value, no auth disable is in effect, whatever the users and roles suggest.
    private readonly long? _notDisabledAt =
        !account.IsOptional && RulesOutDisabling(machine, wal) ? machine.Auth.Resets : null;

    private volatile bool _hasBegun;

    /// <summary>
    /// Whether authentication has yet to be enabled. If so, do not serve clients until <see cref="RunAsync"/>
    /// completes. Thread-safe.
    /// </summary>
    public bool IsDue => IsDueIn(machine.Auth.View);

    /// <summary>The users to create, in order. Enabling authentication requires a user named root.</summary>
    private string[] Users => account.Name == Root ? [Root] : [Root, account.Name];

    /// <summary>
    /// Returns whether an administrator may have disabled authentication. The store does not record that, but it leaves
    /// a root user with the root role, and an auth revision that additions alone do not explain.
    /// </summary>
    public static bool MayBeDisabled(AuthView auth) =>
        auth.UserOf(Root) is { IsRoot: true } && !HasOnlyAdditions(auth) && auth.RoleOf(Marker) is null;

    /// <summary>Runs the remaining steps. Completes when authentication is enabled or must stay disabled.</summary>
    /// <exception cref="OperationCanceledException">Cancelled.</exception>
    public async Task RunAsync(CancellationToken cancellation)
    {
        while (true)
        {
            try
            {
                await reads.WaitAsync(cancellation).ConfigureAwait(false);
                AuthView auth = machine.Auth.View;
                if (await NextStepAsync(auth, cancellation).ConfigureAwait(false) is not { } step)
                {
                    Report(auth);
                    _hasBegun = false;
                    return;
                }
                // An anonymous step is rejected if another member has finished in the meantime.
                await (auth.Enabled ? _asRoot : proposer).ProposeAsync(step, cancellation).ConfigureAwait(false);
                if (step.AuthUserAdd is { } added)
                    _created.Add(added.Name);
            }
            catch (EtcdException refused) when (refused.Message != EtcdError.Stopped.Message)
            {
                // Another member performed this step first, or there is currently no leader.
                await Task.Delay(Pause, time, cancellation).ConfigureAwait(false);
            }
        }
    }

    /// <summary>The revision starts at 1, and counts every change except for enabling authentication.</summary>
    private static bool HasOnlyAdditions(AuthView auth) => auth.Revision <= 1
        + (ulong)auth.Users.Sum(static user => 1 + user.Roles.Count)
        + (ulong)auth.Roles.Sum(static role => 1 + role.Permissions.Count());

    /// <summary>
    /// Returns whether the recovered state, or else a WAL that still has all its entries, rules out <c>auth
    /// disable</c>. Call it before the applier starts.
    /// </summary>
    private static bool RulesOutDisabling(StateMachine.StateMachine machine, WalEntryReader wal)
    {
        if (machine.Auth.View.Enabled || !MayBeDisabled(machine.Auth.View))
            return true;
        if (wal.FirstIndex > 1)
            return false;
        for (ulong next = 1; next <= machine.AppliedIndex;)
        {
            IReadOnlyList<Entry> entries = wal.Read(next, machine.AppliedIndex + 1, ReadBytes);
            if (entries.Any(AccessEntry.Disables))
                return false;
            next += (ulong)entries.Count;
        }
        return true;
    }

    private bool IsDueIn(AuthView auth) => !auth.Enabled && (_hasBegun
        || (account.IsOptional ? IsNew(auth) : !MayBeDisabled(auth) || machine.Auth.Resets == _notDisabledAt));

    /// <summary>
    /// Returns whether the cluster holds only the results of the steps. Keys count only before the first user exists,
    /// because a member without this account may already serve clients.
    /// </summary>
    private bool IsNew(AuthView auth) => HasOnlyAdditions(auth)
        && auth.Roles.All(static role => role.Name == Root) && auth.Users.All(user => Users.Contains(user.Name))
        && (auth.Users.Any() ? auth.Roles.Any() : machine.Store.CurrentRevision <= 1);

    private async ValueTask<InternalRaftRequest?> NextStepAsync(AuthView auth, CancellationToken cancellation)
    {
        bool isMarked = auth.RoleOf(Marker) is not null;
        if (auth.Enabled)
        {
            // A member may have deleted a user just before another member enabled authentication.
            return (_hasBegun || isMarked ? await AdditionAsync(auth, cancellation).ConfigureAwait(false) : null)
                ?? (isMarked ? new() { AuthRoleDelete = new AuthRoleDeleteRequest { Role = Marker } } : null);
        }
        if (!IsDueIn(auth))
            return null;
        string? foreign = await FindForeignUserAsync(auth, cancellation).ConfigureAwait(false);
        if (foreign is not null && account.IsOptional && !_hasBegun)
            return null;
        _hasBegun = true;
        if (!isMarked && (foreign is not null || !HasOnlyAdditions(auth)))
            return new() { AuthRoleAdd = new AuthRoleAddRequest { Name = Marker } };
        if (foreign is null)
            return await AdditionAsync(auth, cancellation).ConfigureAwait(false) ?? new() { AuthEnable = new() };
        _log.Warning("replacing user {User}, whose password is not that of {Variable:l}", foreign, account.Source);
        return new() { AuthUserDelete = new AuthUserDeleteRequest { Name = foreign } };
    }

    /// <summary>Returns the step that adds the first missing role, user or grant, or null.</summary>
    private async ValueTask<InternalRaftRequest?> AdditionAsync(AuthView auth, CancellationToken cancellation)
    {
        if (auth.RoleOf(Root) is null)
            return new() { AuthRoleAdd = new AuthRoleAddRequest { Name = Root } };
        if (Array.Find(Users, user => auth.UserOf(user) is not { IsRoot: true }) is not { } name)
            return null;
        if (auth.UserOf(name) is not null)
            return new() { AuthUserGrantRole = new AuthUserGrantRoleRequest { User = name, Role = Root } };
        var add = new AuthUserAddRequest { Name = name, Options = new() { NoPassword = name != account.Name } };
        if (name == account.Name)
            add.HashedPassword = await passwords.HashForLogAsync(account.Password, cancellation).ConfigureAwait(false);
        return new() { AuthUserAdd = add };
    }

    /// <summary>
    /// Returns a user whose password would lock the operator out, or would get the root role although any client may
    /// have set it. A user that this member has added once is kept, so that members with different passwords finish.
    /// </summary>
    private async ValueTask<string?> FindForeignUserAsync(AuthView auth, CancellationToken cancellation)
    {
        if (account.Name != Root && auth.UserOf(Root) is { IsRoot: false, NoPassword: false }
            && !_created.Contains(Root))
            return Root;
        if (auth.UserOf(account.Name) is not { } user || _created.Contains(user.Name))
            return null;
        try
        {
            return !user.NoPassword && await passwords
                .VerifyAsync(client: "", account.Password, user.PasswordHash, cancellation).ConfigureAwait(false)
                ? null : user.Name;
        }
        catch (EtcdException)
        {
            return user.Name; // a client has set a hash that would take too long to verify
        }
    }

    private void Report(AuthView auth)
    {
        if (!auth.Enabled)
        {
            _log.Warning(
                "{Variable:l} is ignored, because {Reason:l}. Authentication is off; to enable it, run "
                + "'etcdnet user add root' if that user is missing, and then 'etcdnet auth enable'",
                account.Source,
                MayBeDisabled(auth) ? "an administrator has disabled authentication or changed its users"
                    : "the cluster has data or users and ALLOW_NONE_AUTHENTICATION=yes");
        }
        else if (_hasBegun)
        {
            _log.Information(
                "created user {User} with the root role and enabled authentication (ETCD_ROOT_PASSWORD)", account.Name);
        }
    }
}
