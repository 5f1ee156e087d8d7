using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.EtcdCtl;

/// <summary>Tests that etcdnet accepts member names and overriding endpoints, and that the link does not.</summary>
public sealed class MemberNameTests
{
    [Fact]
    public async Task Only_etcdnet_selects_members_by_name()
    {
        ServerTarget.RequireEtcdNet();
        await using var members = await ProcessCluster.StartAsync(new());
        using var shell = new ToolShell(true, $"{members[0].Endpoint},{members[1].Endpoint},{members[2].Endpoint}");
        CommandResult result = await shell.RunAsync($$"""
            set -ex
            fails() { if "${@:2}" 2> error; then return 1; fi; grep -F -- "$1" error; }
            field() { etcdnet member list | grep -F "//$1," | cut -d, -f$2 | tr -d ' '; }
            first={{members[0].Endpoint}} last={{members[2].Endpoint}}
            id=$(field $last 1) name=$(field $last 3)
            fails 'bad member ID arg' etcdctl member remove $name
            etcdctl member remove --help | grep 'remove ID'
            fails 'conflicting environment variable' etcdctl member list --endpoints $first
            fails "$id  $name" etcdnet member remove ${name}x
            fails 'can only promote a learner' etcdnet member promote $name
            etcdnet member update $name --peer-urls $(field $last 4) | grep "$id updated"
            until etcdnet move-leader $(field $first 3) | grep "to $(field $first 1)"; do :; done
            until etcdnet member add $name --learner --peer-urls {{ServerPlace.OnLoopback("late").PeerUrl}}; do :; done
            fails 'has not started' etcdnet member remove $name
            until etcdnet member remove $(etcdnet member list | grep unstarted | cut -d, -f1); do :; done
            until ETCDCTL_ENDPOINTS=unix://none etcdnet member remove $name --endpoints $first; do :; done
            etcdnet member list > list
            [ $(wc -l < list) = 2 ] && ! grep $id list
            """);
        Assert.True(result.ExitCode == 0, result.Error);
    }

    [Fact]
    public async Task A_removal_that_would_lose_the_quorum_names_the_member_to_remove_first()
    {
        ServerTarget.RequireEtcdNet();
        await using var members = await ProcessCluster.StartAsync(new());
        await members[2].KillAsync();
        using var shell = new ToolShell(true, $"{members[0].Endpoint}");
        CommandResult result = await shell.RunAsync($$"""
            set -ex
            field() { etcdnet member list --consistency s | grep -F "//$1," | cut -d, -f$2 | tr -d ' '; }
            until etcdnet put elected yes; do :; done
            running=$(field {{members[1].Endpoint}} 1) stopped=$(field {{members[2].Endpoint}} 3)
            if etcdnet member remove $running 2> error; then exit 1; fi
            cat error >&2
            grep 'unhealthy cluster. Too few connected voters would remain' error
            grep "^Member $stopped is not connected" error
            until eval "$(grep 'etcdnet member remove' error)"; do :; done
            etcdnet member list > list
            [ $(wc -l < list) = 2 ] && grep $running list
            """);
        Assert.True(result.ExitCode == 0, result.Error);
    }
}
