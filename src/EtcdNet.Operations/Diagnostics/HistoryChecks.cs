using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Storage;

namespace EtcdNet.Operations.Diagnostics;

/// <summary>Checks that all endpoints belong to one cluster with one history, and agree on its state.</summary>
/// <remarks>
/// Members are measured at different times, and a status is not read atomically, so one difference proves nothing. It
/// counts only if a <see cref="Recheck"/> rules out that a member lags, or that the cluster has changed meanwhile.
/// </remarks>
internal static class HistoryChecks
{
    private const string Split = "What a client reads depends on the endpoint that it asks.";

    // A member of the wrong side can have the ID of a member of the right side, so the peer URL identifies it.
    private const string Repair = "Keep the data of both sides, and decide which is right: the side with a quorum may "
        + "be the empty one. If the right side has a quorum, replace each other member there: run 'etcdnet member "
        + "remove' if its peer URL is listed, then 'etcdnet member add', and start it with an empty data directory. If "
        + "it has none, remove no member: stop all of them, run 'etcdnet recover' on one with the right data (in etcd, "
        + $"--force-new-cluster), start it and add the others. {RecoveryHints.WithJoin}. See \"Members belong to "
        + "different histories\" in docs/operations/recovery.md.";

    /// <summary>Whether the first measurements differ in a way that only a <see cref="Recheck"/> can explain.</summary>
    public static bool NeedsRecheck(ClusterReport report) => Pairs(report).Any(static pair =>
        pair.One.Status!.Header.Revision != pair.Other.Status!.Header.Revision
        || pair.One.Status.Leader != pair.Other.Status.Leader
        || ListsDiffer(pair.One, pair.Other) || AreTwoProcesses(pair.One, pair.Other));

    /// <summary>Finds endpoints that belong to separate clusters or histories.</summary>
    public static List<DoctorFinding> History(ClusterReport report)
    {
        MemberReport[] all = Responders(report);
        string? evidence =
            Groups(all, static member => ClusterIdOf(member) is not 0 and var id ? $"{id:x}" : null) is { } clusters
                ? $"The endpoints belong to different clusters: {clusters}. If an endpoint is listed by mistake, "
                    + "correct --endpoints."
            : Groups(all, HistoryIdOf) is { } histories ? $"The members belong to different histories: {histories}."
            : Pairs(report).Select(Separation).FirstOrDefault(static text => text is not null) is { } separation
                ? $"Separate clusters run under the same cluster ID: {separation}."
            : null;
        string conflicts = string.Join(", ", all.Select(static member =>
            member.Metrics?.Value(MetricNames.HistoryConflicts) is > 0 and var peers
                ? $"{Label(member)} sees {Wording.Count(peers, "peer")}"
                : null).OfType<string>());
        if (evidence is not null || conflicts.Length > 0)
            return [Error(evidence ?? $"{conflicts} in another history.", report, all)];
        int known = all.Count(static member => member.Status is not null);
        return known == 0
            ? [Finding.MissingStatus(report)]
            : [Finding.Pass($"{Wording.Count(known, "member")} showed no sign of a separate cluster or history.",
                report.Members.Where(static member => member.Status is null && !member.IsUnstarted()))];
    }

    /// <summary>Finds members whose state contradicts that of other members.</summary>
    public static List<DoctorFinding> Divergence(ClusterReport report)
    {
        MemberReport[] all = Responders(report);
        List<DoctorFinding> findings =
        [
            .. all.Where(MemberFacts.IsDiverged).Select(member =>
                Finding.Problem("diverged", Finding.Error,
                    $"{Label(member)} has stopped serving clients, because its state disagrees with a majority.",
                    member.IsReplica(report)
                        ? RoleChecks.OnlyItsClients
                        : "The data of this member has diverged, so the cluster tolerates one failure fewer.",
                    $"Read the log on the host of {member.Name()}, and keep a copy of its data directory. If the "
                    + $"majority's data is right, replace the member: 'etcdnet member remove {member.HexId()}', an "
                    + $"empty data directory, 'etcdnet member add{(member.Member.IsLearner ? " --learner" : "")}'. "
                    + $"Otherwise restore all members from its snapshot. {RecoveryHints.WithJoin}."
                    + (report.Members.Any(static other => other.Status is not null && !other.IsEtcdNet())
                        ? " If the log names etcd members, add it again as etcd, or it may diverge again."
                        : ""),
                    ShellCommand.Log(report, member))),
        ];
        if (findings.Count > 0)
            return findings;
        if (Pairs(report).Select(Contradiction).FirstOrDefault(static text => text is not null) is { } evidence)
            return [Error($"The revisions have diverged: {evidence}.", report, all)];
        MemberReport[] known = [.. report.Members.Where(static member => member.Status?.Header is not null)];
        if (known.Length == 0)
            return [Finding.MissingStatus(report)];
        long newest = known.Max(static member => member.Status!.Header.Revision);
        MemberReport[] current = Array.FindAll(known, member =>
            Math.Max(member.Status!.Header.Revision, member.Recheck?.Again.Status?.Header?.Revision ?? 0) >= newest);
        if (current.Length < 2)
            return [Finding.Skip("Comparing revisions needs two members that have caught up.")];
        return [Finding.Pass($"The revisions of {current.Length} members agree.",
            report.Members.Except(current).Where(static member => !member.Member.IsLearner))];
    }

    /// <summary>Returns why two endpoints cannot belong to one Raft group; null if they can.</summary>
    private static string? Separation((MemberReport One, MemberReport Other) pair)
    {
        (MemberReport one, MemberReport other) = pair;
        if (AreTwoProcesses(one, other) && Both(static (first, again) => StartOf(first) == StartOf(again)))
            return $"{Label(one)} and {Label(other)} are different processes with the member ID {one.HexId()}";
        // After a linearizable read, a member knows every change that the other one reported before the read.
        if (one.Recheck?.ReadRevision is null || other.Recheck?.ReadRevision is null)
            return null;
        if (one.Status!.Leader != other.Status!.Leader && one.Status.Leader != 0 && other.Status.Leader != 0
            && Both(static (first, again) =>
                first.Status!.Leader == again.Status?.Leader && first.Status.RaftTerm == again.Status.RaftTerm))
        {
            return $"{Label(one)} has the leader {one.Status.Leader:x} and {Label(other)} has the leader "
                + $"{other.Status.Leader:x}, each with a quorum";
        }
        return ListsDiffer(one, other) && Both(static (first, again) => first.MemberList!.Members.Equals(
            again.MemberList?.Members))
            ? $"{Label(one)} and {Label(other)} have different member lists, each with a quorum"
            : null;

        bool Both(Func<MemberReport, MemberReport, bool> isUnchanged) =>
            one.Recheck is not null && isUnchanged(one, one.Recheck.Again)
            && other.Recheck is not null && isUnchanged(other, other.Recheck.Again);
    }

    /// <summary>Returns why the second member's lower revision is not just lag; null if it may be.</summary>
    private static string? Contradiction((MemberReport One, MemberReport Other) pair)
    {
        (MemberReport ahead, MemberReport behind) = pair;
        (long high, long low) = (ahead.Status!.Header.Revision, behind.Status!.Header.Revision);
        if (high > low && IsIdle(ahead) && IsIdle(behind) && ahead.Status.RaftIndex == behind.Status.RaftIndex)
        {
            return $"at applied index {ahead.Status.RaftIndex}, {Label(ahead)} is at revision {high} and "
                + $"{Label(behind)} at revision {low}";
        }
        return behind.Recheck?.ReadRevision is { } read && read < high
            ? $"{Label(ahead)} reported revision {high}, but a later linearizable read on {Label(behind)} returned "
                + $"revision {read}"
            : null;
    }

    /// <summary>Whether a member had nothing to apply, so that its revision belongs to its applied index.</summary>
    private static bool IsIdle(MemberReport member) =>
        member is { Status: { RaftIndex: > 0 } first, Recheck.Again.Status: { Header: not null } again }
        && first.RaftAppliedIndex == first.RaftIndex && again.RaftIndex == first.RaftIndex
        && again.RaftAppliedIndex == first.RaftIndex && again.Header.Revision == first.Header.Revision;

    private static bool ListsDiffer(MemberReport one, MemberReport other)
    {
        if (one.MemberList?.Members is not { } ones || other.MemberList?.Members is not { } others)
            return false;
        // Two URLs of one member return the same list. Different products may write the same member differently.
        return one.Member.ID == other.Member.ID
            ? !ones.Equals(others)
            : !ones.Select(static entry => entry.ID).ToHashSet().SetEquals(others.Select(static entry => entry.ID));
    }

    private static bool AreTwoProcesses(MemberReport one, MemberReport other) => one.Member.ID == other.Member.ID
        && StartOf(one) is { } start && StartOf(other) is { } otherStart && start != otherStart;

    private static double? StartOf(MemberReport member) => member.Metrics?.Value(MetricNames.StartTime);

    private static ulong ClusterIdOf(MemberReport member) =>
        (member.Status?.Header ?? member.MemberList?.Header)?.ClusterId ?? 0;

    private static string? HistoryIdOf(MemberReport member) =>
        member.Metrics?.All(MetricNames.History).Find(static sample => sample.Value > 0)?.Label("id");

    private static MemberReport[] Responders(ClusterReport report) =>
        [.. report.Members.Concat(report.OtherResponders).Where(MemberFacts.Responds)];

    /// <summary>Returns both orders of all pairs that have a status and the same cluster ID.</summary>
    private static IEnumerable<(MemberReport One, MemberReport Other)> Pairs(ClusterReport report)
    {
        MemberReport[] known = Array.FindAll(Responders(report), static member => member.Status?.Header is not null);
        return known.SelectMany(one => known
            .Where(other => !ReferenceEquals(one, other) && ClusterIdOf(one) == ClusterIdOf(other))
            .Select(other => (one, other)));
    }

    /// <summary>Describes who has which ID; null unless there are several IDs.</summary>
    private static string? Groups(MemberReport[] members, Func<MemberReport, string?> idOf)
    {
        string[] groups =
        [
            .. members.GroupBy(idOf).Where(static group => group.Key is { Length: > 0 })
                .Select(static group => $"{group.Key} on {string.Join(", ", group.Select(Label))}"),
        ];
        return groups.Length > 1 ? string.Join("; ", groups) : null;
    }

    // Members of separate clusters can have the same name and ID.
    private static string Label(MemberReport member) => member is { Endpoint: { } url, Member.Name.Length: > 0 }
        ? $"{member.Name()} ({url})"
        : member.Endpoint ?? member.Name();

    private static DoctorFinding Error(string evidence, ClusterReport report, MemberReport[] all)
    {
        string states = string.Concat(all.Where(static member => member.Status?.Header is not null).Select(
            static member => $" {Label(member)} is at revision {member.Status!.Header.Revision}"
                + (member.HasLeader() == true ? "." : " and has no leader.")));
        // A member that is kept out has seen no election. It rejects the request, which would end the sequence.
        return Finding.Problem("split", Finding.Error, evidence + states, Split, Repair, string.Join(" && ", all
            .Where(static member => HistoryIdOf(member) is not null || member.Status?.RaftTerm > 1
                || member.Metrics?.Value(MetricNames.HistoryConflicts) is not > 0).DefaultIfEmpty(all[0])
            .OrderBy(static member => member.Member.IsLearner)
            .Select((member, index) => ShellCommand.SaveAsItIs(report, $"copy-{index + 1}", member))));
    }
}
