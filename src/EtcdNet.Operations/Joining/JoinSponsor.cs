using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Features;
using EtcdNet.Operations.AutoRecovery;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Raftpb;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;
using Serilog;

namespace EtcdNet.Operations.Joining;

/// <summary>Adds the members that ask the leader to join, one membership change at a time. Thread-safe.</summary>
/// <param name="view">The member that may lead.</param>
/// <param name="recovery">Tells which learners await a promotion; null if none does.</param>
public sealed class JoinSponsor(MemberView view, AutoRecoveryOptions? recovery)
{
    private static readonly TimeSpan s_abandonedAfter = TimeSpan.FromMinutes(1);

    private readonly TimeProvider _time = view.Time;
    private readonly ILogger _log = view.Log.ForContext<JoinSponsor>();

    // When each learner was first and last found to be inactive while a candidate waited.
    private readonly Dictionary<ulong, (long First, long Last)> _absences = [];
    private int _isBusy;

    /// <summary>Whether a member is this one or is connected to it.</summary>
    public bool IsActive(Member member) =>
        member.Id == view.Status.Current.MemberId || view.Peers?.ActiveSince(member.Id) is not null;

    /// <summary>Adds a candidate as a learner. Returns null if it is a member, or else why it is not.</summary>
    /// <param name="candidate">The authenticated request.</param>
    /// <param name="verify">Returns null if the candidate responds at its peer URLs.</param>
    /// <param name="authorize">Returns null if the candidate may join. The state is current when it runs.</param>
    /// <param name="cancellation">Ends the wait. A change that was proposed may still take effect.</param>
    public async Task<JoinStep.Wait?> AddAsync(
        JoinCard candidate, Func<Task<JoinStep.Wait?>> verify, Func<JoinStep.Wait?> authorize,
        CancellationToken cancellation)
    {
        // The call comes first, so that an unreachable candidate does not hold up the others.
        JoinStep.Wait? unverified = await verify().ConfigureAwait(false);
        if (Interlocked.Exchange(ref _isBusy, 1) != 0)
            return new JoinStep.Wait("turn", "the leader is adding another member");
        try
        {
            ConsensusStatus status = view.Status.Current;
            if (!status.IsLeader)
                throw EtcdError.NotLeader.ToException();
            await view.Reads.WaitAsync(cancellation).ConfigureAwait(false);
            if (authorize() is { } rejection)
                return rejection;
            int limit = await view.FindLearnerLimitAsync(cancellation).ConfigureAwait(false);
            while (SponsorRules.Decide(
                candidate, view.Machine.Members.Members, limit, IsActive, IsAbandoned,
                learner => view.Status.IsReplica(learner.Id)) is { } step)
            {
                if ((step as JoinStep.Wait ?? unverified) is { } wait)
                    return wait;
                await ChangeAsync(step, candidate, limit, status.Term, cancellation).ConfigureAwait(false);
            }
            return null;
        }
        catch (EtcdException error)
        {
            return new JoinStep.Wait("leader", $"{view.Options.Name} could not change the membership: {error.Message}");
        }
        finally
        {
            Volatile.Write(ref _isBusy, 0);
        }
    }

    // Neither change can cost the quorum, so --strict-reconfig-check does not apply.
    private async Task ChangeAsync(
        JoinStep step, JoinCard candidate, int limit, ulong term, CancellationToken cancellation)
    {
        var learner = new Member { Id = candidate.CandidateId, PeerUrls = [.. candidate.PeerUrls], IsLearner = true };
        ByteString context = ByteString.CopyFrom(MemberJson.WriteContext(learner, learnerLimit: limit));
        ConfChange change = step is JoinStep.Remove(var old)
            ? new() { Type = ConfChangeType.ConfChangeRemoveNode, NodeId = old }
            : new() { Type = ConfChangeType.ConfChangeAddLearnerNode, NodeId = learner.Id, Context = context };
        bool isReplica = view.Status.IsReplica(change.NodeId);
        await view.ChangeMemberAsync(change, term, cancellation).ConfigureAwait(false);
        _absences.Clear();
        ILogger line = _log.ForContext("joining-name", candidate.Name).ForContext("peer-urls", learner.PeerUrls);
        if (isReplica)
            line.Warning("removed replica {RemotePeerId:x}, whose place an empty member takes", change.NodeId);
        else if (step is JoinStep.Remove)
            line.Warning("removed inactive member {RemotePeerId:x}, whose place an empty member takes", change.NodeId);
        else
            line.Information("added learner {RemotePeerId:x} at its request", change.NodeId);
    }

    private bool IsAbandoned(Member learner)
    {
        _absences.Remove(learner.Id, out (long First, long Last) absence);
        if (IsActive(learner) || recovery is not { PromoteAfter: not null } promotion
            || promotion.PermanentLearners.Contains(learner.Name))
            return false;
        long now = _time.GetTimestamp();
        bool continues = absence != default && _time.GetElapsedTime(absence.Last) < s_abandonedAfter;
        _absences[learner.Id] = (continues ? absence.First : now, now);
        return continues && _time.GetElapsedTime(absence.First) >= s_abandonedAfter;
    }
}
