using EtcdNet.Operations.Joining;
using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.Operations.Diagnostics;

/// <summary>Checks the members that use <c>--etcdnet-join</c>.</summary>
internal static class JoinCheck
{
    /// <summary>Whether members add and replace themselves, so that nobody should be told to do it by hand.</summary>
    public static bool IsEnabled(ClusterReport report) =>
        report.Waiting.Any(static member => !EmptyStart.IsReason(member.Error))
        || report.Members.Any(static m => m.Metrics?.Value(MetricNames.JoinEnabled) > 0);

    public static List<DoctorFinding> Joining(ClusterReport report)
    {
        List<DoctorFinding> findings =
        [
            .. report.Waiting.GroupBy(static member => member.Error).Select(group => Finding.Problem(
                "join-waiting", Finding.Error, Wording.Sentence($"{Wording.Names(group)}: {group.Key}"),
                "A waiting member serves no clients and does not vote.",
                "Follow the advice in the reason, which the command shows."
                    + (EmptyStart.IsReason(group.Key) ? "" : " Do not add the member by hand."),
                ShellCommand.Curl(report, group.First(), "/readyz"))),
        ];
        MemberReport[] voters = [.. report.Members.Where(static member => !member.Member.IsLearner)];
        MemberReport[] outdated =
            [.. report.Members.Where(member => member.Metrics?.Value(MetricNames.JoinUnlisted) * 2 > voters.Length)];
        if (outdated.Length > 0 && report.MemberListError is null)
        {
            string urls = string.Join(',',
                voters.SelectMany(static voter => voter.Member.PeerURLs.Take(1)).Order(StringComparer.Ordinal));
            (string where, string command) = LocalAdvice.Change(report, ("etcdnet-join", urls));
            findings.Add(Finding.Problem("join-list-short", Finding.Warning,
                $"On {Wording.Names(outdated)}, --etcdnet-join omits a majority of the {voters.Length} voting members.",
                "If the listed members all lose their volumes, they could start a second cluster.",
                $"List all members in --etcdnet-join, and restart one member at a time. {where}", command));
        }
        if (findings.Count > 0)
            return findings;
        if (report.MemberListError is not null)
            return [Finding.Skip("The member list is unknown.")];
        return [Finding.Pass(IsEnabled(report) ? "No member waits to join." : "No member uses --etcdnet-join.")];
    }
}
