using EtcdNet.Raft;
using EtcdNet.StateMachine;

namespace EtcdNet.Core.Corruption;

/// <summary>A member's summary at an index for which this member has one too.</summary>
/// <param name="Member">The other member.</param>
/// <param name="Theirs">Its summary.</param>
/// <param name="Ours">This member's summary.</param>
internal sealed record SummaryPair(ulong Member, StateSummary Theirs, StateSummary Ours)
{
    public bool Differs => Theirs.Contradicts(Ours);

    /// <summary>Lists the figures that differ.</summary>
    public string Describe()
    {
        (string Name, object? Here, object? There)[] figures =
        [
            ("revision", Ours.Revision, Theirs.Revision),
            ("compact revision", Ours.CompactRevision, Theirs.CompactRevision),
            ("keys", Ours.Keys, Theirs.Keys),
            ("leases", Ours.Leases, Theirs.Leases),
            ("auth revision", Ours.AuthRevision, Theirs.AuthRevision),
            ("authentication", Ours.IsAuthEnabled ? "on" : "off", Theirs.IsAuthEnabled ? "on" : "off"),
            ("checksum of the keys and values", Ours.Checksum?.ToString("x"), Theirs.Checksum?.ToString("x")),
        ];
        return string.Join(", ",
            from figure in figures
            where figure.Here is not null && figure.There is not null && !figure.Here.Equals(figure.There)
            select $"{figure.Name} {figure.Here} here and {figure.There} there");
    }
}

/// <summary>Compares this member's summaries with those of other members, at the indexes that they share.</summary>
internal sealed class SummaryComparison
{
    // One group for each shared index, newest first.
    private readonly IGrouping<ulong, SummaryPair>[] _byIndex;

    /// <param name="own">This member's summaries.</param>
    /// <param name="others">The summaries of the other members that responded.</param>
    public SummaryComparison(IEnumerable<StateSummary> own, IReadOnlyDictionary<ulong, StateSummary[]> others) =>
        _byIndex =
        [
            .. from other in others
               from theirs in other.Value
               join ours in own on theirs.Index equals ours.Index
               orderby ours.Index descending, other.Key
               group new SummaryPair(other.Key, theirs, ours) by ours.Index,
        ];

    /// <summary>The newest pair for each member that shares an index with this one.</summary>
    public IEnumerable<SummaryPair> Newest =>
        _byIndex.SelectMany(static pairs => pairs).DistinctBy(static pair => pair.Member);

    /// <summary>
    /// Finds the newest index at which a majority of the voters agree with each other. Returns their pairs if they
    /// contradict this member, and otherwise null.
    /// </summary>
    public SummaryPair[]? FindOpposingMajority(ulong self, ConfState configuration)
    {
        foreach (IGrouping<ulong, SummaryPair> pairs in _byIndex)
        {
            SummaryPair[] opposing = [.. pairs.Where(static pair => pair.Differs)];
            foreach (SummaryPair candidate in opposing)
            {
                // Two members with different checksums do not agree just because a third, whose checksum is unknown,
                // contradicts neither.
                SummaryPair[] agreeing = Array.FindAll(opposing, pair =>
                    pair.Theirs == candidate.Theirs || pair.Theirs == candidate.Theirs with { Checksum = null });
                if (IsMajority(agreeing.Select(static pair => pair.Member), configuration))
                    return agreeing;
            }
            IEnumerable<ulong> supporting = from pair in pairs where !pair.Differs select pair.Member;
            if (IsMajority(supporting.Append(self), configuration))
                return null;
        }
        return null;
    }

    // As in Raft, a joint configuration needs a majority of both the old and the new voters.
    private static bool IsMajority(IEnumerable<ulong> members, ConfState configuration)
    {
        HashSet<ulong> present = [.. members];
        return Covers(configuration.Voters)
            && (configuration.VotersOutgoing.Count == 0 || Covers(configuration.VotersOutgoing));

        bool Covers(IReadOnlyList<ulong> voters) => voters.Count(present.Contains) > voters.Count / 2;
    }
}
