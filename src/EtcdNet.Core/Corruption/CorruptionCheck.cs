using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.Storage;
using Serilog;

namespace EtcdNet.Core.Corruption;

/// <summary>
/// Compares this member's data with its peers', as etcd does. Members that applied the same log have the same hash, so
/// a different hash indicates corruption or a bug. Peers that do not respond, lag, or have compacted the revision are
/// skipped.
/// </summary>
/// <param name="machine">The local state machine.</param>
/// <param name="self">This member's ID.</param>
/// <param name="own">Hashes the local keys.</param>
/// <param name="reads">Waits until all acknowledged writes are applied locally.</param>
/// <param name="status">Provides the commit index.</param>
/// <param name="proposer">Proposes the CORRUPT alarm, which blocks all writes.</param>
/// <param name="client">Queries the peers.</param>
/// <param name="log">The process log.</param>
internal sealed class CorruptionCheck(
    StateMachine.StateMachine machine, LocalKvHasher own, ulong self, IReadIndexGate reads, IConsensusStatus status, IProposer proposer,
    Func<IPeerClient?> client, TimeProvider time, ILogger log)
{
    private static readonly TimeSpan ApplyPoll = TimeSpan.FromMilliseconds(10);

    private readonly ILogger _log = log.ForContext<CorruptionCheck>();
    private long _compactionChecked;

    /// <summary>
    /// Compares hashes before the member takes part in Raft, and again before it serves clients, so that clients never
    /// read divergent data (feature gate InitialCorruptCheck).
    /// </summary>
    /// <exception cref="DataDirectoryException">
    /// The local data is corrupted, or a peer has different data at the same revision.
    /// </exception>
    public async Task BeforeServingAsync(CancellationToken cancellation)
    {
        if (await own.AtAsync(0, cancellation).ConfigureAwait(false) is not { } here)
        {
            throw new DataDirectoryException(
                $"the data of this member is damaged (the log says which record). {RecoveryHints.Text}");
        }
        // A learner, which may be a replica, must not delay or prevent the start.
        PeerHash[] others = await AskOthersAsync(here.Revision, cancellation, onlyVoters: true).ConfigureAwait(false);
        foreach (PeerHash other in others.Where(other => other.Hash is not { IsDamaged: false } hash || hash.CompactRevision != here.CompactRevision))
            _log.Warning(
                "skipped member {RemotePeerId:x} in the startup comparison: it did not respond, is at a different "
                + "revision, or is corrupted", other.Member);
        PeerHash[] different = [.. others.Where(other => Differs(other, here) && !other.Hash!.Value.IsDamaged)];
        if (different.Length == 0)
        {
            _log.Information("compared the data with the peers that responded; revision {Revision}", here.Revision);
            return;
        }
        string members = string.Join(", ", different.Select(other => $"{other.Member:x} has {other.Hash!.Value.Hash}"));
        throw new DataDirectoryException($"found data inconsistency with peers: the hash of the keys at revision {here.Revision} is {here.Hash} here, but member {members}; "
            + $"if the others agree, {RecoveryHints.ReplaceMember}");
    }

    /// <summary>
    /// Runs the leader's periodic check (<c>--corrupt-check-time</c>). Raises the CORRUPT alarm for each member that
    /// has a different hash, or a revision or compact revision higher than the leader's.
    /// </summary>
    /// <exception cref="EtcdException">There is no quorum, or proposing the alarm failed.</exception>
    public async Task CompareAsync(CancellationToken cancellation)
    {
        if (await own.AtAsync(0, cancellation).ConfigureAwait(false) is not { } here)
        {
            await RaiseAsync(self, cancellation).ConfigureAwait(false);
            return;
        }
        PeerHash[] others = await AskOthersAsync(here.Revision, cancellation).ConfigureAwait(false);
        await CatchUpAsync(cancellation).ConfigureAwait(false);
        foreach (PeerHash other in others)
        {
            if (other.Hash is not { } hash)
                _log.Warning(
                    "skipped member {RemotePeerId:x} in the comparison: it did not respond or is lagging",
                    other.Member);
            else if (FindMismatch(hash, here) is { } reason)
            {
                _log.Error("found data inconsistency with member {RemotePeerId:x}: {Reason:l}", other.Member, reason);
                await RaiseAsync(other.Member, cancellation).ConfigureAwait(false);
            }
        }
    }

    /// <summary>
    /// Waits until everything that was committed when the peers responded is applied locally. A linearizable read is
    /// not enough: a sole voter skips ReadIndex, and a learner may have applied further than the leader.
    /// </summary>
    public async Task CatchUpAsync(CancellationToken cancellation)
    {
        await reads.WaitAsync(cancellation).ConfigureAwait(false);
        ulong committed = status.Current.CommitIndex;
        while (machine.AppliedIndex < committed)
            await Task.Delay(ApplyPoll, time, cancellation).ConfigureAwait(false);
    }

    /// <summary>
    /// Compares the members' hashes of recent compactions, newest first. Runs on the leader (feature gate
    /// CompactHashCheck).
    /// </summary>
    /// <exception cref="EtcdException">Proposing the alarm failed.</exception>
    public async Task CompareCompactionsAsync(CancellationToken cancellation)
    {
        foreach (KvHashResult here in machine.Store.Hashes.NewestFirst().Where(hash => hash.Revision > _compactionChecked))
        {
            PeerHash[] others = await AskOthersAsync(here.Revision, cancellation).ConfigureAwait(false);
            foreach (PeerHash replica in others.Where(other => status.IsReplica(other.Member) && Differs(other, here)))
                await RaiseAsync(replica.Member, cancellation).ConfigureAwait(false);
            others = Array.FindAll(others, other => !status.IsReplica(other.Member));
            if (others.Length > 0 && await CompareCompactionAsync(here, others, cancellation).ConfigureAwait(false))
                return;
        }
    }

    private static bool Differs(PeerHash other, KvHashResult here) =>
        other.Hash is { } hash && hash.CompactRevision == here.CompactRevision && hash.Hash != here.Hash;

    private string? FindMismatch(MemberHash other, KvHashResult here)
    {
        if (other.CurrentRevision > machine.Store.CurrentRevision)
            return $"its revision {other.CurrentRevision} is higher than the leader's {machine.Store.CurrentRevision}";
        if (other.CompactRevision > machine.Store.CompactRevision)
            return $"its compact revision {other.CompactRevision} is higher than the leader's {machine.Store.CompactRevision}";
        if (other.CompactRevision == here.CompactRevision && other.Hash != here.Hash)
            return $"the hash of its keys at revision {here.Revision} is {other.Hash}, the leader's {here.Hash}";
        return null;
    }

    /// <summary>Compares the hashes of one compaction.</summary>
    /// <returns>True if older compactions can be skipped, because all members agree or the alarm was raised.</returns>
    private async Task<bool> CompareCompactionAsync(
        KvHashResult here, PeerHash[] others, CancellationToken cancellation)
    {
        PeerHash[] comparable = [.. others.Where(other => other.Hash?.CompactRevision == here.CompactRevision)];
        bool all = comparable.Length == others.Length;
        if (comparable.All(other => other.Hash!.Value.Hash == here.Hash))
        {
            if (all)
                _compactionChecked = here.Revision;
            _log.Information(
                "compared the hashes of compaction {Revision}; {Members} of {Others} peers responded, and all match",
                here.Revision, comparable.Length, others.Length);
            return all;
        }

        var members = comparable.Select(static other => (other.Member, other.Hash!.Value.Hash)).Append((Member: self, here.Hash)).ToLookup(static one => one.Hash, static one => one.Member);
        _log.Error("the members' hashes of compaction {Revision} differ: {Hashes:l}", here.Revision,
            string.Join("; ", members.Select(static group => $"{group.Key}: {string.Join(',', group.Select(static member => member.ToString("x")))}")));
        int quorum = ((others.Length + 1) / 2) + 1;
        // If no majority agrees on a hash, the correct one is unknown, so raise the CORRUPT alarm for member ID 0,
        // which means all members.
        ulong[] wrong = members.FirstOrDefault(group => group.Count() >= quorum) is { } right
            ? [.. members.Where(group => group.Key != right.Key).SelectMany(static group => group)]
            : [0];
        foreach (ulong member in wrong)
            await RaiseAsync(member, cancellation).ConfigureAwait(false);
        return true;
    }

    /// <summary>Raises the CORRUPT alarm for a member, unless it is active or the member is a replica.</summary>
    public async Task RaiseAsync(ulong member, CancellationToken cancellation)
    {
        if (machine.Alarms.Get(AlarmType.Corrupt).Any(alarm => alarm.MemberID == member))
            return;
        // The member may have been removed since it was queried.
        if (member != 0 && machine.Members.Find(member) is null)
            return;
        if (status.IsReplica(member))
        {
            _log.Error(
                "the data of replica {RemotePeerId:x} differs from the leader's; no alarm is raised, because that "
                + "would stop the voters. Run 'etcdnet doctor', and replace the replica", member);
            return;
        }
        var alarm = new AlarmRequest
        {
            Action = AlarmRequest.Types.AlarmAction.Activate, MemberID = member, Alarm = AlarmType.Corrupt,
        };
        await proposer.ProposeAsync(new InternalRaftRequest { Alarm = alarm }, cancellation).ConfigureAwait(false);
        _log.Error("alarm CORRUPT raised for member {MemberId:x}: writes are rejected until it is disarmed", member);
    }

    private async Task<PeerHash[]> AskOthersAsync(
        long revision, CancellationToken cancellation, bool onlyVoters = false)
    {
        IPeerClient? link = client();
        return await Task.WhenAll(machine.Members.Members
            .Where(member => member.Id != self && !(onlyVoters && member.IsLearner))
            .Select(async member => new PeerHash(member.Id, link is null ? null : await link.AskHashAsync(member.Id, revision, cancellation).ConfigureAwait(false)))).ConfigureAwait(false);
    }

    /// <summary>A peer's hash, or null if it returned no usable response.</summary>
    private sealed record PeerHash(ulong Member, MemberHash? Hash);
}
