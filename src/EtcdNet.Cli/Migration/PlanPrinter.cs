using EtcdNet.Cli.Terminal;
using EtcdNet.Configuration;
using EtcdNet.Operations.Diagnostics;

namespace EtcdNet.Cli.Migration;

/// <summary>Prints a plan as a table or as JSON.</summary>
/// <param name="report">The cluster's status.</param>
/// <param name="plan">The plan for that status.</param>
/// <param name="arguments">The arguments of <c>etcdnet</c> that migrate a member, without connection flags.</param>
internal sealed class PlanPrinter(ClusterReport report, MigrationPlan plan, string arguments)
{
    /// <summary>Writes the members, the findings and the commands.</summary>
    public void WriteTable(TerminalStream output)
    {
        var table = new TextTable("MEMBER", "ID", "ROLE", "VERSION", "ENDPOINT");
        foreach (MemberReport member in report.Members)
            table.Add(member.Name(), member.HexId(), Role(member), member.Version(), member.Url() ?? "");
        table.Write(output);
        output.WriteLine();
        output.WriteLine($"Cluster version: {plan.ClusterVersion?.ToString() ?? "unknown"}");
        Write(output, new Cell("Blocker: ", Tone.Error), plan.Blockers);
        Write(output, new Cell("Warning: ", Tone.Warning), plan.Warnings);
        output.WriteLine();
        if (plan.Order.Count == 0)
            output.WriteLine("No member remains to be migrated.");
        for (int i = 0; i < plan.Order.Count; i++)
        {
            output.WriteLine($"{i + 1}. On the host of {plan.Order[i].Name()}:");
            output.WriteLine($"   {CommandFor(plan.Order[i])}");
        }
    }

    /// <summary>Writes one line of JSON.</summary>
    public void WriteJson(TerminalStream output) => output.WriteDataLine(
        $"{{\"cluster_id\":\"{report.ClusterId:x}\","
        + $"\"cluster_version\":{JsonText.Quote(plan.ClusterVersion?.ToString() ?? "")},"
        + $"\"members\":[{string.Join(',', report.Members.Select(MemberJson))}],"
        + $"\"blockers\":[{string.Join(',', plan.Blockers.Select(FindingJson))}],"
        + $"\"warnings\":[{string.Join(',', plan.Warnings.Select(FindingJson))}],"
        + $"\"steps\":[{string.Join(',', plan.Order.Select(StepJson))}]}}");

    private static void Write(TerminalStream output, Cell label, List<PlanFinding> findings)
    {
        foreach (PlanFinding finding in findings)
        {
            output.WriteLine(label, finding.Message);
            if (finding.Command.Length > 0)
                output.WriteLine($"   {finding.Command}");
        }
    }

    private static string Role(MemberReport member) =>
        member.Member.IsLearner ? "learner" : MigrationPlan.IsLeader(member) ? "leader" : "follower";

    private static string MemberJson(MemberReport member) =>
        $"{{\"name\":{JsonText.Quote(member.Name())},\"id\":\"{member.HexId()}\",\"role\":\"{Role(member)}\","
        + $"\"version\":{JsonText.Quote(member.Version())}}}";

    private static string FindingJson(PlanFinding finding) =>
        $"{{\"check\":\"{finding.Check}\",\"message\":{JsonText.Quote(finding.Message)},"
        + $"\"command\":{JsonText.Quote(finding.Command)}}}";

    private string StepJson(MemberReport member) =>
        $"{{\"member\":{JsonText.Quote(member.Name())},\"command\":{JsonText.Quote(CommandFor(member))}}}";

    /// <summary>A learner's command also names a voter, because learners do not serve logins or member lists.</summary>
    private string CommandFor(MemberReport member) => member.Member.IsLearner
        && report.Members.FirstOrDefault(static m => !m.Member.IsLearner && m.Responds()) is { } voter
            ? ShellCommand.Etcdnet(report, arguments, member, voter)
            : ShellCommand.Etcdnet(report, arguments, member);
}
