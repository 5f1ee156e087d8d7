namespace EtcdNet.Simulation.Mutations;

/// <summary>Lists all deliberate bugs and measures how many seeds it takes to detect each.</summary>
internal static class MutationTable
{
    /// <summary>The seed limit, which is more than any mutation needs.</summary>
    public const int SeedsMax = 2000;

    public static IReadOnlyList<Mutation> All { get; } =
    [
        new VoteForgotten(), new TermForgotten(), new AckBeforeSync(), new FailedSyncTrusted(), new LeaderCountsUnsynced(),
        new LeadsBeforeVoteIsStored(),
        new CommitsOldTerms(), new CommitsWithMinority(), new CountsLearners(), new ForgetsJointMajority(), new AppliesConfigurationTwice(),
        new VotesForShorterLogs(), new AppendsUnchecked(), new HeartbeatsCommitTooMuch(),
        new ReadsWithoutQuorum(), new ReadsBeforeApplied(), new AnswersBeforeCommitted(), new ProposalsDoubled(),
        new SnapshotNotDurable(), new LogReleasedTooEarly(), new TrimmedUnderRaft(), new WatchersMissSnapshot(),
        new StoreDeletedUnderCheckpoint(), new EvictionByArrival(), new AccessBeforeCommitIsStored(),
        new ReplicaReadsUnconfirmed(), new ReplicaKeepsLeader(), new ArbiterNeverCampaigns(),
        new ArbiterKeepsLeading(),
    ];

    public static Mutation Find(string name) =>
        All.FirstOrDefault(mutation => mutation.Name == name) ?? throw new ArgumentException($"there is no mutation {name}", nameof(name));

    /// <summary>Returns the first seed, starting at 1, that detects the bug, or null.</summary>
    public static (int Seed, string Failure)? FirstToNotice(Mutation mutation, long length)
    {
        const int atOnce = 16;
        for (int from = 1; from <= SeedsMax; from += atOnce)
        {
            if (Detections(from, atOnce, length, mutation) is [var first, ..])
                return first;
        }

        return null;
    }

    /// <summary>
    /// Returns the failures that reveal a bug. A stuck joint configuration does not, as it also occurs without one.
    /// </summary>
    public static (int Seed, string Failure)[] Detections(int from, int count, long length, Mutation mutation) =>
        [.. Runs.Many(from, count, length, mutation).Where(static run => !StuckRuns.IsStuck(run.Failure))];

    /// <summary>Prints the table. Returns true if every bug was detected.</summary>
    public static bool Print(long length, TextWriter output)
    {
        bool all = true;
        output.WriteLine("| mutation | the bug | seeds needed | noticed as |");
        output.WriteLine("|---|---|---|---|");
        foreach (Mutation mutation in All)
        {
            (int Seed, string Failure)? found = FirstToNotice(mutation, length);
            all &= found is not null;
            output.WriteLine($"| `{mutation.Name}` | {mutation.What} | {found?.Seed.ToString() ?? "not in " + SeedsMax} | {Shorten(found?.Failure)} |");
            output.Flush();
        }

        return all;
    }

    private static string Shorten(string? failure)
    {
        string first = (failure ?? "").Split('\n')[0];
        return first.Length <= 110 ? first : first[..110] + "…";
    }
}
