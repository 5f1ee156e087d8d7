using System.Text;
using EtcdNet.Core.Consensus;
using EtcdNet.Core.Consensus.Entries;
using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Raftpb;
using EtcdNet.Raft;
using EtcdNet.Runtime;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;

namespace EtcdNet.Core.Membership;

/// <summary>Validates and proposes changes that add, remove, update or promote members.</summary>
/// <param name="core">This member's consensus components.</param>
/// <param name="members">The current membership.</param>
/// <param name="check">The quorum check; null with <c>--strict-reconfig-check=false</c>.</param>
/// <param name="client">Returns the client for reaching the leader, or null if there is no client.</param>
/// <param name="versions">Provides the learner limit.</param>
/// <param name="catchUp">Waits until this member has applied all acknowledged changes.</param>
/// <param name="limits">Provides the timeout of a forwarded promotion.</param>
/// <param name="heapLimit">Returns the heap limit in bytes.</param>
/// <param name="time">The clock, on which new member IDs depend.</param>
internal sealed class MembershipChanges(
    MemberCore core, MembershipStore members, ReconfigurationCheck? check, Func<IPeerClient?> client,
    PeerVersions versions, Func<CancellationToken, ValueTask> catchUp, ProposerLimits limits, Func<long> heapLimit,
    TimeProvider time)
{
    /// <summary>As in etcd, a learner can be promoted when it has this fraction of the leader's log.</summary>
    private const double ReadyShare = 0.9;

    private const int UrlBytesMax = 4096;

    // The ID of a removed member is kept forever. With its copies in a snapshot for etcd, it takes about 1/16 of this.
    private const int HeapBytesPerRemovedMember = 8 << 10;

    private static readonly TimeSpan LeaderPoll = TimeSpan.FromMilliseconds(50);

    /// <summary>The safety checks for changes; null if they are disabled.</summary>
    public ReconfigurationCheck? Check => check;

    /// <summary>Adds a member that has not been started yet, and returns it with its new ID.</summary>
    /// <exception cref="EtcdException">
    /// MemberBadURLs, MemberNotEnoughStarted, Unhealthy, PeerURLExist, TooManyLearners; or any error of
    /// <c>IProposer.ProposeAsync</c>.
    /// </exception>
    public async ValueTask<Member> AddAsync(IReadOnlyCollection<string> peerUrls, bool asLearner, CancellationToken cancellation)
    {
        string[] urls = Parse(peerUrls);
        check?.ThrowUnlessAddable(asLearner);
        if (members.Removed.Count >= heapLimit() / HeapBytesPerRemovedMember)
        {
            throw new EtcdException(
                GrpcStatus.ResourceExhausted, "etcdserver: too many members have been removed; raise the memory limit");
        }
        // As in etcd, the ID derives from the URLs and the second. A member with the same URLs may have been added and
        // removed in this second, and the next one is then used.
        ulong id = Enumerable.InfiniteSequence(WallClock.Now(time).ToUnixTimeSeconds(), 1)
            .Select(second => MemberIds.OfMember(urls, "", second)).First(next => !members.Removed.Contains(next));
        var member = new Member { Id = id, PeerUrls = urls, IsLearner = asLearner };
        int? limit = null;
        // A rejected entry stays in the log, and etcd would add the learner if it replayed that with a higher limit.
        if (asLearner)
        {
            await catchUp(cancellation).ConfigureAwait(false);
            limit = await versions.FindLearnerLimitAsync(cancellation).ConfigureAwait(false);
            if (members.ValidateLearner(member, limit.Value) is { } error)
                throw error.ToException();
        }
        ConfChangeType type = asLearner ? ConfChangeType.ConfChangeAddLearnerNode : ConfChangeType.ConfChangeAddNode;
        byte[] context = MemberJson.WriteContext(member, learnerLimit: limit);
        await ProposeAsync(type, member.Id, context, cancellation).ConfigureAwait(false);
        return member;
    }

    /// <summary>Removes a member permanently.</summary>
    /// <exception cref="EtcdException">
    /// MemberNotFound, MemberNotEnoughStarted, Unhealthy; or any error of <c>IProposer.ProposeAsync</c>.
    /// </exception>
    public ValueTask RemoveAsync(ulong id, CancellationToken cancellation)
    {
        check?.ThrowUnlessRemovable(id);
        return ProposeAsync(ConfChangeType.ConfChangeRemoveNode, id, default, cancellation);
    }

    /// <summary>Changes the peer URLs of a member.</summary>
    /// <exception cref="EtcdException">
    /// MemberBadURLs, MemberNotFound, PeerURLExist; or any error of <c>IProposer.ProposeAsync</c>.
    /// </exception>
    public ValueTask UpdateAsync(ulong id, IReadOnlyCollection<string> peerUrls, CancellationToken cancellation)
    {
        // If the member is unknown and the URLs are also invalid, report MemberNotFound. etcd does the same, because it
        // does not validate the URLs here.
        if (members.Find(id) is null && EtcdUrl.TryParseList(peerUrls, out _) is not null)
            throw EtcdError.MemberNotFound.ToException();
        var member = new Member { Id = id, PeerUrls = Parse(peerUrls) };
        return ProposeAsync(ConfChangeType.ConfChangeUpdateNode, id, MemberJson.WriteContext(member), cancellation);
    }

    /// <summary>
    /// Promotes a learner. A follower forwards the request, because only the leader knows the learner's progress.
    /// </summary>
    /// <exception cref="EtcdException">
    /// MemberNotFound, MemberNotLearner, LearnerNotReady, MemberNotEnoughStarted; or any error of
    /// <c>IProposer.ProposeAsync</c>.
    /// </exception>
    public async ValueTask<IReadOnlyList<Member>> PromoteAsync(
        ulong id, ForwardedUser user, CancellationToken cancellation)
    {
        long started = time.GetTimestamp();
        bool isUnknown = false;
        while (true)
        {
            ConsensusStatus now = core.State.Current;
            EtcdException failure = (now.Leader == 0 ? EtcdError.NoLeader : EtcdError.Timeout).ToException();
            try
            {
                if (now.IsLeader)
                    return await PromoteHereAsync(id, cancellation).ConfigureAwait(false);
                if (now.Leader != 0 && client() is { } link)
                {
                    return await LeaderForwarder
                        .AskAsync(now, asking => link.PromoteAsync(now.Leader, id, user, asking), cancellation)
                        .ConfigureAwait(false);
                }
            }
            catch (EtcdException error) when (error.Message == EtcdError.NotLeader.Message)
            {
                failure = error;
            }
            catch (EtcdException error) when (error.Message == EtcdError.TimeoutDueToLeaderFail.Message)
            {
                // The old leader may already have promoted the learner.
                (failure, isUnknown) = (error, true);
            }
            catch (EtcdException error) when (isUnknown && error.Message == EtcdError.MemberNotLearner.Message)
            {
                return members.Members;
            }
            if (time.GetElapsedTime(started) >= limits.RequestTimeout)
                throw failure;
            await Task.Delay(LeaderPoll, time, cancellation).ConfigureAwait(false);
        }
    }

    /// <summary>Promotes a learner without forwarding the request.</summary>
    /// <exception cref="EtcdException">NotLeader, and what <see cref="PromoteAsync"/> throws.</exception>
    public ValueTask<IReadOnlyList<Member>> PromoteHereAsync(ulong id, CancellationToken cancellation) =>
        PromoteAsLeaderAsync(id, 0, cancellation);

    /// <summary>Promotes a learner only if this member leads in the given term. Term 0 accepts any term.</summary>
    /// <exception cref="EtcdException">NotLeader, and what <see cref="PromoteAsync"/> throws.</exception>
    public async ValueTask<IReadOnlyList<Member>> PromoteAsLeaderAsync(
        ulong id, ulong term, CancellationToken cancellation)
    {
        await ThrowUnlessReadyAsync(id, cancellation).ConfigureAwait(false);
        check?.ThrowUnlessPromotable(id);
        var change = new ConfChange
        {
            Type = ConfChangeType.ConfChangeAddNode,
            NodeId = id,
            Context = ByteString.CopyFrom(MemberJson.WriteContext(new Member { Id = id }, isPromote: true)),
        };
        await core.Proposer.ProposeConfChangeAsync(change, term, cancellation).ConfigureAwait(false);
        return members.Members;
    }

    /// <summary>Validates peer URLs. Call before any other check.</summary>
    /// <exception cref="EtcdException">MemberBadURLs.</exception>
    public static void ThrowUnlessUrls(IReadOnlyCollection<string> peerUrls) => Parse(peerUrls);

    private static string[] Parse(IReadOnlyCollection<string> peerUrls)
    {
        EtcdError invalid = EtcdError.MemberBadURLs;
        if (peerUrls.Sum(static url => (long)Encoding.UTF8.GetByteCount(url)) > UrlBytesMax)
            throw new EtcdException(invalid.Code, $"{invalid.Message}: together they exceed {UrlBytesMax} bytes");
        return EtcdUrl.TryParseList(peerUrls, out IReadOnlyList<EtcdUrl> urls) is null
            ? [.. urls.Select(static url => url.Text)]
            : throw invalid.ToException();
    }

    private async ValueTask ThrowUnlessReadyAsync(ulong id, CancellationToken cancellation)
    {
        RaftStatus status = await core.Loop.InspectAsync(static node => node.Status, cancellation).ConfigureAwait(false);
        if (status.Role != RaftRole.Leader)
            throw EtcdError.NotLeader.ToException();
        if (members.Find(id) is null)
            throw EtcdError.MemberNotFound.ToException();
        ulong own = MatchOf(status, status.Id);
        if (MatchOf(status, id) < own * ReadyShare)
            throw EtcdError.LearnerNotReady.ToException();

        static ulong MatchOf(RaftStatus status, ulong id) => status.Progress.FirstOrDefault(progress => progress.Id == id).Match;
    }

    private async ValueTask ProposeAsync(ConfChangeType type, ulong id, ReadOnlyMemory<byte> context, CancellationToken cancellation)
    {
        var change = new ConfChange { Type = type, NodeId = id, Context = ByteString.CopyFrom(context.Span) };
        await core.Proposer.ProposeConfChangeAsync(change, cancellation).ConfigureAwait(false);
    }
}
