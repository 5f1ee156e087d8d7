using EtcdNet.Core.Consensus;
using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.History;
using EtcdNet.Core.Options;
using EtcdNet.Core.Services;
using EtcdNet.Core.Wiring;
using EtcdNet.Memory;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Raftpb;
using EtcdNet.Raft;
using EtcdNet.Runtime;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.WriteAhead;
using Serilog;

namespace EtcdNet.Core.Features;

/// <summary>
/// All that a feature may use of a running member. Its changes take effect only while the member leads in the given
/// term, and are not authorized.
/// </summary>
public sealed class MemberView
{
    private readonly MemberContext _context;
    private readonly MemberComponents _parts;

    internal MemberView(MemberComponents parts) => (_context, _parts) = (parts.Context, parts);

    public MemberOptions Options => _context.Options;

    public TimeProvider Time => _context.Time;

    public ILogger Log => _context.Log;

    /// <summary>Cancelled when the member begins to stop.</summary>
    public CancellationToken Stopping => _context.Stopping;

    public IConsensusStatus Status => _context.Core.State;

    public HistoryIdentity History => _context.Storage.History.Identity;

    /// <summary>The replicated state, which a feature must only read.</summary>
    public StateMachine.StateMachine Machine => _context.Machine;

    public IReadIndexGate Reads => _context.Core.Reads;

    /// <summary>Sends requests to the other members; null without a peer transport.</summary>
    public IPeerClient? Peers => _context.Core.Client;

    /// <summary>The account for the feature's buffers.</summary>
    public MemoryAccount Memory => _parts.Capacity.Memory.Internal;

    /// <summary>The threads for the feature's long work.</summary>
    public WorkLanes Lanes => _context.Lanes;

    /// <summary>The WAL. A feature that needs old segments must hold them before the member starts.</summary>
    public Wal Wal => _context.Storage.Log;

    /// <summary>Returns the disk space that a feature's files must leave free.</summary>
    public IReadOnlyList<DiskReserve> DiskReserves() => _context.Storage.Space.CurrentReserves();

    /// <inheritdoc cref="Capacity.Headroom.DescribeShortage"/>
    public string DescribeSpaceShortage() => _parts.Capacity.Headroom.DescribeShortage();

    /// <summary>Returns up to which index the leader knows that a member has stored the log.</summary>
    public async Task<ulong> MatchIndexAsync(ulong member, CancellationToken cancellation)
    {
        RaftStatus status =
            await _context.Core.Loop.InspectAsync(static node => node.Status, cancellation).ConfigureAwait(false);
        return status.Progress.FirstOrDefault(progress => progress.Id == member).Match;
    }

    public async Task ProposeAsync(InternalRaftRequest request, ulong term, CancellationToken cancellation) =>
        await _context.Core.Proposer.ProposeAsLeaderAsync(request, term, cancellation).ConfigureAwait(false);

    /// <summary>Proposes a membership change, without the check of <c>--strict-reconfig-check</c>.</summary>
    public async Task ChangeMemberAsync(ConfChange change, ulong term, CancellationToken cancellation) =>
        await _context.Core.Proposer.ProposeConfChangeAsync(change, term, cancellation).ConfigureAwait(false);

    /// <summary>Returns the number of learners that every member accepts.</summary>
    public Task<int> FindLearnerLimitAsync(CancellationToken cancellation) =>
        _parts.Cluster.Versions.Releases.FindLearnerLimitAsync(cancellation);

    /// <summary>Promotes a learner, with the checks of the MemberPromote RPC.</summary>
    public async Task PromoteAsync(ulong learner, ulong term, CancellationToken cancellation) =>
        await _parts.Cluster.Changes.PromoteAsLeaderAsync(learner, term, cancellation).ConfigureAwait(false);

    /// <summary>Creates a source of snapshots that fails once the member has diverged.</summary>
    internal DatabaseSnapshots CreateSnapshots()
    {
        MemberCore core = _context.Core;
        return new DatabaseSnapshots(Machine, Run, Lanes, Time, Log, core.Stopped)
        {
            Sent = took => _parts.Snapshots.Sent(took),
        };

        bool Run(Action pin) =>
            core.State.Divergence.IsFound ? throw Divergence.Error.ToException() : core.Applier.Run(pin);
    }
}
