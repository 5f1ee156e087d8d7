using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Auth;
using EtcdNet.StateMachine.Errors;
using Serilog;

namespace EtcdNet.Core.Auth;

/// <summary>
/// Creates the first user of a new cluster and enables authentication, with one proposal per step. Each step increments
/// the auth revision, so the revision determines the next step. This lets all initial members run the procedure
/// concurrently, and lets it resume after a restart. If the cluster's state differs from what these steps produce, the
/// procedure stops permanently.
/// </summary>
internal sealed class RootUserBootstrap(
    RootAccount account, StateMachine.StateMachine machine, IProposer proposer, IReadIndexGate reads, Passwords passwords, TimeProvider time, ILogger log)
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);

    private readonly ILogger _log = log.ForContext<RootUserBootstrap>();

    /// <summary>
    /// Whether the cluster is still new and unprotected. If so, do not serve clients until <see cref="RunAsync"/>
    /// completes. Thread-safe.
    /// </summary>
    public bool IsDue => IsOpen(machine.Auth.View);

    /// <summary>
    /// Runs the remaining steps. Completes when authentication is enabled or the cluster turns out not to be new.
    /// </summary>
    /// <exception cref="OperationCanceledException">Cancelled.</exception>
    public async Task RunAsync(CancellationToken cancellation)
    {
        while (true)
        {
            try
            {
                await reads.WaitAsync(cancellation).ConfigureAwait(false);
                AuthView auth = machine.Auth.View;
                if (auth.Enabled)
                    return;
                if (!IsOpen(auth) || !await HasPasswordAsync(auth, cancellation).ConfigureAwait(false))
                {
                    _log.Warning(
                        "ETCD_ROOT_PASSWORD is ignored: the cluster already has data or users. Authentication is off; "
                        + "to enable it, run 'etcdnet user add root' if that user is missing, "
                        + "and then 'etcdnet auth enable'");
                    return;
                }
                await proposer.ProposeAsync(await StepAsync(auth.Revision, cancellation).ConfigureAwait(false), cancellation).ConfigureAwait(false);
                if (machine.Auth.View.Enabled)
                {
                    _log.Information(
                        "created user {User} with the root role and enabled authentication (ETCD_ROOT_PASSWORD)",
                        account.Name);
                }
            }
            catch (EtcdException refused) when (refused.Message != EtcdError.Stopped.Message)
            {
                // Another member performed this step first, or there is currently no leader.
                await Task.Delay(Pause, time, cancellation).ConfigureAwait(false);
            }
        }
    }

    /// <summary>
    /// The users to create, in order. Enabling authentication requires a user named root, even if the account has
    /// another name.
    /// </summary>
    private string[] Users => account.Name == AuthStore.RootName ? [AuthStore.RootName] : [AuthStore.RootName, account.Name];

    /// <summary>
    /// Returns the step that follows an auth revision: add the role, add each user and grant it the role, then enable
    /// authentication.
    /// </summary>
    private async ValueTask<InternalRaftRequest> StepAsync(ulong revision, CancellationToken cancellation)
    {
        if (revision == 1)
            return new InternalRaftRequest { AuthRoleAdd = new AuthRoleAddRequest { Name = AuthStore.RootName } };
        int step = (int)revision - 2;
        if (step >= 2 * Users.Length)
            return new InternalRaftRequest { AuthEnable = new AuthEnableRequest() };
        string user = Users[step / 2];
        if (step % 2 == 1)
            return new InternalRaftRequest { AuthUserGrantRole = new AuthUserGrantRoleRequest { User = user, Role = AuthStore.RootName } };
        var add = new AuthUserAddRequest { Name = user, Options = new Protocol.Authpb.UserAddOptions { NoPassword = user != account.Name } };
        if (user == account.Name)
            add.HashedPassword = await passwords.HashForLogAsync(account.Password, cancellation).ConfigureAwait(false);
        return new InternalRaftRequest { AuthUserAdd = add };
    }

    /// <summary>
    /// Returns whether steps remain to be run. Before the first user exists, a key write shows that the cluster is not
    /// new, which by default stops the procedure. Later key writes do not: a member without this account configured may
    /// already serve clients, and stopping would leave the cluster unprotected.
    /// </summary>
    private bool IsOpen(AuthView auth) => !auth.Enabled && HasOnlySteps(auth)
        && (account.AppliesToExistingKeys || auth.Revision > 2 || machine.Store.CurrentRevision <= 1);

    /// <summary>
    /// Returns whether the users and roles are exactly what this bootstrap would have created by the current auth
    /// revision.
    /// </summary>
    private bool HasOnlySteps(AuthView auth)
    {
        ulong revision = auth.Revision;
        if (revision > 2 + (2 * (ulong)Users.Length) || !auth.Roles.Select(static role => role.Name).SequenceEqual(revision > 1 ? [AuthStore.RootName] : []))
            return false;
        string[] made = [.. Users.Take((int)(revision - 1) / 2)];
        return auth.Users.Select(static user => user.Name).ToHashSet(StringComparer.Ordinal).SetEquals(made)
            && made.Select((user, place) => auth.UserOf(user)!.IsRoot == revision >= 4 + (2 * (ulong)place)).All(static fits => fits);
    }

    /// <summary>
    /// Returns false if the configured user already exists, but with a password other than the configured one.
    /// </summary>
    private async ValueTask<bool> HasPasswordAsync(AuthView auth, CancellationToken cancellation)
    {
        try
        {
            return auth.UserOf(account.Name) is not { } user
                || await passwords.VerifyAsync(client: "", account.Password, user.PasswordHash, cancellation)
                    .ConfigureAwait(false);
        }
        catch (EtcdException)
        {
            return false; // a client has set a hash that would take too long to verify
        }
    }
}
