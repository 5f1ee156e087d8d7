using EtcdNet.Core.Consensus;
using EtcdNet.Core.Membership;
using EtcdNet.Core.Options;
using EtcdNet.Core.Serving;
using EtcdNet.StateMachine.Cluster;
using Serilog;

namespace EtcdNet.Core.Wiring;

/// <summary>Wires up the changes of the cluster's members, leader and version.</summary>
internal sealed class MemberCluster
{
    public MemberCluster(MemberContext context, MemberServing serving)
    {
        (MemberOptions options, _, MemberCore core, TimeProvider time, ILogger log, _) = context;
        MembershipStore members = context.Machine.Members;
        ReconfigurationCheck? check = options.StrictReconfigurationCheck
            ? new(context.Storage.MemberId, members, () => core.Client, time)
            : null;
        Leadership = new Leadership(core, members, options, time, log);
        Versions = new ClusterVersionMonitor(members, core.State, core.Proposer, () => core.Client, time, log)
        {
            DowngradeInterval = options.DowngradeCheckInterval,
            V2 = context.Machine.V2,
        };
        Changes = new MembershipChanges(
            core, members, check, () => core.Client, Versions.Releases, serving.CatchUpAsync, options.Proposals,
            options.HeapLimit, time);
    }

    public MembershipChanges Changes { get; }

    public Leadership Leadership { get; }

    public ClusterVersionMonitor Versions { get; }
}
