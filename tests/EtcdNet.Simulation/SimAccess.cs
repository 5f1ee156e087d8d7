using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Auth;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Simulation;

/// <summary>
/// Changes users and roles, and checks that no member may serve clients with an older access state than it has enforced
/// in an earlier incarnation. It judges by the state machine, not by the entries.
/// </summary>
internal sealed class SimAccess(World world)
{
    private const string V2User = "/2/users/u";
    private readonly Dictionary<SimMember, (ulong Revision, ulong V2Index)> _enforced = [];
    private readonly Dictionary<SimMember, (int Life, AuthView View)> _seen = [];

    /// <summary>Proposes a random change at a random member. Authentication stays disabled for other clients.</summary>
    public void Act()
    {
        if (world.AnyMemberForClients() is not { } member)
            return;
        string name = $"a{world.Random.Next(2)}";
        InternalRaftRequest request = world.Random.Next(7) switch
        {
            0 => new() { AuthRoleAdd = new() { Name = name } },
            1 => new() { AuthRoleDelete = new() { Role = name } },
            2 => new() { AuthUserAdd = new() { Name = name, Options = new() { NoPassword = true } } },
            3 => new() { AuthUserDelete = new() { Name = name } },
            4 => new() { AuthUserGrantRole = new() { User = name, Role = AuthStore.RootName } },
            5 => new() { AuthUserRevokeRole = new() { Name = name, Role = AuthStore.RootName } },
            _ => new() { V2 = new() { Method = "PUT", Path = V2User, Val = $"{world.NewValue()}" } },
        };
        world.Say(member, $"is asked to change access");
        try
        {
            _ = member.Core!.Proposer.ProposeAsync(request, default);
            member.PlanLoop(0);
        }
        catch (EtcdException)
        {
            // The member cannot accept proposals now.
        }
    }

    /// <summary>Checks a member after its start and after each run of its applier.</summary>
    public void Observe(SimMember member)
    {
        AuthView view = member.Machine.Auth.View;
        ulong v2Index =
            world.ChangesAccess ? member.Machine.V2.Store.Get(V2User, false).Event?.Node.ModifiedIndex ?? 0 : 0;
        (ulong Revision, ulong V2Index) enforced = _enforced.GetValueOrDefault(member);
        if (member.Core!.AccessRecovery.IsComplete && (view.Revision < enforced.Revision || v2Index < enforced.V2Index))
        {
            throw new SimulationFailure($"access: {member} may serve auth revision {view.Revision} and v2 user "
                + $"{v2Index}, after it has enforced {enforced.Revision} and {enforced.V2Index}");
        }

        ulong revision = world.StoresCommitIndex ? view.Revision : RestrictedAt(member, view);
        _enforced[member] = (Math.Max(enforced.Revision, revision), Math.Max(enforced.V2Index, v2Index));
        _seen[member] = (member.Life, view);
    }

    /// <summary>
    /// Returns a lower bound for the revision of a role's deletion since the last check, or 0. With a stale commit
    /// index, only restrictions must survive.
    /// </summary>
    private ulong RestrictedAt(SimMember member, AuthView view) =>
        _seen.TryGetValue(member, out (int Life, AuthView View) before) && before.Life == member.Life
        && before.View != view && before.View.Roles.Any(role => view.RoleOf(role.Name) is null)
            ? before.View.Revision + 1
            : 0;
}
