using EtcdNet.Core.Compaction;
using EtcdNet.Core.Consensus;
using EtcdNet.Core.Consensus.Loop;
using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Consensus.Snapshots;
using EtcdNet.Core.Watch;
using EtcdNet.StateMachine;
using EtcdNet.Storage.Faster;

namespace EtcdNet.Core.Tests;

/// <summary>Short names for the components of a member that many tests inspect.</summary>
internal static class MemberInternals
{
    extension(RunningMember member)
    {
        public MemberCore Consensus => member.Parts.Context.Core;

        public PeerInbox Peers => member.Consensus.Inbox;

        public FollowerCatchUps CatchUps => member.Consensus.CatchUps;

        public Housekeeping Housekeeping => member.Parts.Capacity.Housekeeping;

        public WatchHub WatchHub => member.Parts.WatchHub;

        public IBackend Backend => member.Machine.Backend;

        public FasterBackend RecordStore => member.Parts.Context.Storage.Backend;

        public bool RunOnApplier(Action work) => member.Consensus.Applier.Run(work);
    }
}
