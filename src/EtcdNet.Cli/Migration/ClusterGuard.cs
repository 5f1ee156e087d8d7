using EtcdNet.Operations.Diagnostics;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Storage.WriteAhead;
using Grpc.Core;

namespace EtcdNet.Cli.Migration;

/// <summary>The conditions that the cluster must meet before the local member stops and after it starts.</summary>
internal sealed class ClusterGuard(IMigrationCluster cluster, Poller poller, WalMetadata identity)
{
    private const string LockedElsewhere = "another host is migrating its member";

    // Hashes can differ briefly during a compaction, so only a repeated mismatch counts.
    private const int MismatchesMax = 5;

    /// <summary>Whether the operator's endpoints have led to the member's cluster.</summary>
    public bool HasSeenCluster { get; private set; }

    /// <summary>Returns the local member's part of a report; null if the report does not list it.</summary>
    public MemberReport? Local(ClusterReport report) => report.ClusterId == identity.ClusterId
        ? report.Members.FirstOrDefault(member => member.Member.ID == identity.MemberId)
        : null;

    /// <summary>Returns the cluster's status, and verifies that the local member belongs to it.</summary>
    public async Task<ClusterReport> ObserveAsync()
    {
        ClusterReport report;
        try
        {
            report = await cluster.ObserveAsync().ConfigureAwait(false);
        }
        catch (RpcException error)
        {
            // Only a rejected login fails an observation, and repeating it would not help.
            throw new MigrationException(MigrationException.Describe(error), error);
        }
        if (report.MemberListError is null && Local(report) is null)
        {
            throw new MigrationException(
                $"--data-dir holds member {identity.MemberId:x} of cluster {identity.ClusterId:x}, which is not a "
                + $"member of cluster {report.ClusterId:x} at --endpoints");
        }
        HasSeenCluster |= Local(report) is not null;
        cluster.AddEndpoints(report.Members.Select(static member => member.Endpoint).OfType<string>());
        return report;
    }

    /// <summary>Waits until other hosts have finished their migrations, and takes the lock if it can.</summary>
    public Task WaitForTurnAsync() => poller.UntilAsync(async () =>
    {
        ClusterReport report = await ObserveAsync().ConfigureAwait(false);
        if (report.MemberListError is not null)
            return null;
        try
        {
            return await cluster.TryLockAsync(report, identity.MemberId).ConfigureAwait(false) ? null : LockedElsewhere;
        }
        catch (RpcException)
        {
            // The plan explains the cause better, and the lock is required again before the member stops.
            return null;
        }
    });

    /// <summary>
    /// Waits until this host has the lock, the local member does not lead, and all other members except replicas have
    /// applied an entry that was committed during the wait. The last observation directly precedes the return.
    /// </summary>
    public Task PrepareStopAsync()
    {
        ulong mark = 0;
        return poller.UntilAsync(async () =>
        {
            ClusterReport report = await ObserveAsync().ConfigureAwait(false);
            if (WhyNotSpare(report, 0) is { } obstacle)
                return obstacle;
            if (!await cluster.TryLockAsync(report, identity.MemberId).ConfigureAwait(false))
            {
                mark = 0;
                return LockedElsewhere;
            }
            report = await ObserveAsync().ConfigureAwait(false);
            if (mark == 0)
                mark = MigrationPlan.CommitIndexOf(report);
            if (WhyNotSpare(report, mark) is { } problem)
                return problem;
            MemberReport local = Local(report)!;
            if (!MigrationPlan.IsLeader(local))
                return null;
            MemberReport successor = report.Members.First(member => member != local && !member.Member.IsLearner);
            await cluster.MoveLeaderAsync(local, successor.Member.ID).ConfigureAwait(false);
            return "the member is still the leader";
        });
    }

    /// <summary>Waits until the local member follows a leader and has applied everything committed so far.</summary>
    public Task CatchUpAsync()
    {
        ulong mark = 0;
        return poller.UntilAsync(async () =>
        {
            ClusterReport report = await ObserveAsync().ConfigureAwait(false);
            if (Local(report) is not { } local || !report.Members.Any(MigrationPlan.IsLeader))
                return "no leader responds";
            if (mark == 0)
                mark = MigrationPlan.CommitIndexOf(report);
            return WhyNotAt(local, mark);
        });
    }

    /// <summary>Compares the hashes of the responding voters, and returns their revision; 0 for a learner.</summary>
    /// <exception cref="MigrationException">The hashes differ or are unavailable.</exception>
    public async Task<long> CompareHashesAsync()
    {
        (long compared, int mismatches) = (0, 0);
        await poller.UntilAsync(async () =>
        {
            ClusterReport report = await ObserveAsync().ConfigureAwait(false);
            if (Local(report) is { Member.IsLearner: true })
                return null;
            MemberReport[] voters = [.. report.Members.Where(static m => !m.Member.IsLearner && m.Status is not null)];
            if (Local(report)?.Status is null || voters.Length < 2)
                return "too few members respond to compare hashes";
            long revision = voters.Min(static voter => voter.Status!.Header.Revision);
            // A revision that was just compacted has no comparable hash, but the current data of an idle cluster has.
            HashKVResponse[]? hashes = await TryHashAsync(voters, revision).ConfigureAwait(false);
            if (hashes is null && (hashes = await TryHashAsync(voters, 0).ConfigureAwait(false)) is not null)
                revision = hashes[0].Header.Revision;
            if (hashes is null)
                return "the members have not compacted at the same revision";
            if (hashes.All(hash => hash.Hash == hashes[0].Hash))
            {
                compared = revision;
                return null;
            }
            string found = string.Join(", ", voters.Zip(hashes, static (m, hash) => $"{m.Name()}: {hash.Hash}"));
            string problem = $"the members' data differs at revision {revision} ({found}); "
                + "stop the member that differs from the majority, and replace it";
            return ++mismatches < MismatchesMax ? problem : throw new MigrationException(problem);
        }).ConfigureAwait(false);
        return compared;
    }

    private static string? WhyNotAt(MemberReport member, ulong index) => MigrationPlan.ProblemOf(member)
        ?? (member.Status!.RaftAppliedIndex < index
            ? $"{member.Name()} has applied {member.Status.RaftAppliedIndex} of {index} entries"
            : null);

    private string? WhyNotSpare(ClusterReport report, ulong mark)
    {
        if (report.MemberListError is not null || Local(report) is not { } local)
            return $"the member list is unavailable: {report.MemberListError}";
        if (!local.Member.IsLearner && report.Members.Count(static m => !m.Member.IsLearner) < MigrationPlan.VotersMin)
            return "the cluster would lose its quorum without this member";
        return report.Members.Where(member => member != local && !member.IsReplica(report))
            .Select(member => WhyNotAt(member, mark)).FirstOrDefault(static problem => problem is not null);
    }

    /// <summary>Returns the voters' hashes, or null if they do not cover the same revisions.</summary>
    private async Task<HashKVResponse[]?> TryHashAsync(MemberReport[] voters, long revision)
    {
        try
        {
            HashKVResponse[] hashes =
                await Task.WhenAll(voters.Select(voter => cluster.HashAsync(voter, revision))).ConfigureAwait(false);
            bool areComparable = hashes.All(hash => hash.CompactRevision == hashes[0].CompactRevision
                && (revision != 0 || hash.Header.Revision == hashes[0].Header.Revision));
            return areComparable ? hashes : null;
        }
        catch (RpcException error) when (error.StatusCode == StatusCode.OutOfRange)
        {
            return null;
        }
    }
}
