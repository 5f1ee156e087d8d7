using EtcdNet.Core.Audit;
using EtcdNet.Core.Auth;
using EtcdNet.Core.Consensus;
using EtcdNet.Core.Leases;
using EtcdNet.Core.Membership;
using EtcdNet.Core.Options;
using Serilog;

namespace EtcdNet.Core.Wiring;

/// <summary>Wires up the expiry of leases, and the routing of renewals to the leader.</summary>
internal sealed class MemberLeases
{
    public MemberLeases(MemberContext context, EtcdPeers peers, KeyAudit audit)
    {
        (MemberOptions options, _, MemberCore core, TimeProvider time, ILogger log, _) = context;
        var proposer = new RootProposer(core.Proposer, context.Machine.Auth);
        var expiry = new LeaseExpirerOptions
        {
            Checkpoints = options.LeaseCheckpoints != false,
            Timestamps = core.Progress.GetLeaseTimestamp,
        };
        Expirer = new LeaseExpirer(context.Machine.Leases, proposer, core.Reads, core.State, time, expiry, log)
        {
            Audit = audit,
        };
        Checkpoints = new CheckpointGuard(
            Expirer, context.Machine.Members, context.Storage.MemberId, options.LeaseCheckpoints == true ? null : peers,
            proposer, time, log);
        Router = new LeaseRouter(
            Expirer, core.Reads, core.State, () => core.Client, context.Lanes, time, options.Proposals.RequestTimeout,
            options.ElectionTimeout);
    }

    public LeaseExpirer Expirer { get; }

    public CheckpointGuard Checkpoints { get; }

    public LeaseRouter Router { get; }
}
