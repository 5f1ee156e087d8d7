using EtcdNet.Cli.Client;
using EtcdNet.Cli.Terminal;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.Cli.Commands;

/// <summary><c>etcdnet status</c>.</summary>
internal static class StatusCommand
{
    private const string None = "-";

    public static Command Definition { get; } = new("status", "", """
        Shows the members of a running EtcdNet or etcd cluster.
        One responding endpoint is enough to find all members. The table has their role, version, lag in Raft entries,
        size against the quota, alarms and last backup. Below it are stalled members, the lack of a leader, and separate
        or diverged clusters.

        Exit codes:
          0  at least one member provided its status, and the members do not contradict each other
          1  no member provided its status, or the endpoints belong to separate or diverged clusters
          2  invalid flags
        """, ClientCommand.Flags(), RunAsync);

    /// <summary>Writes the table, followed by the errors of the members that provided no status.</summary>
    public static void Print(IReadOnlyList<MemberSummary> members, DateTimeOffset now, TerminalStream output)
    {
        var table = new TextTable("NAME", "ID", "ROLE", "VERSION", "LAG", "SIZE", "ALARMS", "BACKUP").AlignRight(4);
        foreach (MemberSummary member in members)
        {
            string role = member.AssignedRole is [_, ..] assigned && assigned != member.Role
                ? $"{member.Role} ({assigned})"
                : member.Role;
            table.Add(
                NameOf(member),
                member.Id == 0 ? None : $"{member.Id:x}",
                member.StalledStages.Count > 0
                    ? new Cell($"{role} (stalled)", Tone.Error)
                    : new Cell(role, ToneOf(member)),
                member.Version.Length > 0 ? member.Version : None,
                member.HasLag ? $"{member.Lag}" : None,
                SizeOf(member),
                member.Alarms.Count > 0 ? new Cell(string.Join(',', member.Alarms), Tone.Error) : new Cell(None),
                BackupOf(member, now));
        }
        table.Write(output);
        MemberSummary[] failed = [.. members.Where(static member => member.Error.Length > 0)];
        if (failed.Length > 0)
            output.WriteLine();
        foreach (MemberSummary member in failed)
            output.WriteLine(new Cell($"{NameOf(member)}: ", Tone.Error), member.Error);
    }

    private static async Task<int> RunAsync(CommandCall call)
    {
        ClusterReport report =
            await ProbeCommand.MeasureAsync(call, Definition.Flags, ClusterProbe.CompareAsync).ConfigureAwait(false);
        IReadOnlyList<MemberSummary> members = ClusterSummary.Of(report);
        IReadOnlyList<DoctorFinding> disagreements = Doctor.Disagreements(report);
        IReadOnlyList<DoctorFinding> errors = [.. disagreements, .. Doctor.Outages(report)];
        if (ClientCommand.WantsJson(call))
        {
            JsonOutput.Write(call.Terminal.Output,
                new OverviewResponse { ClusterId = report.ClusterId, Members = { members }, Findings = { errors } });
        }
        else
        {
            Print(members, report.Time, call.Terminal.OutputStream);
            if (errors.Count > 0)
                call.Terminal.OutputStream.WriteLine();
            foreach (DoctorFinding finding in errors)
                DoctorCommand.Print(finding, call.Terminal.OutputStream);
        }
        bool hasStatus = report.Members.Any(static member => member.Status is not null);
        if (hasStatus && report.MemberListError is { } error)
            call.Terminal.ErrorStream.WriteLine(new Cell("Warning: ", Tone.Warning), $"cannot list members: {error}");
        return hasStatus && disagreements.Count == 0 ? 0 : 1;
    }

    private static string NameOf(MemberSummary member) => member switch
    {
        { Name.Length: > 0 } => member.Name,
        { ClientUrls.Count: > 0 } => member.ClientUrls[0],
        _ => None,
    };

    // The time has a resolution of one second, and the member's clock may be ahead.
    private static string BackupOf(MemberSummary member, DateTimeOffset now) => member.LastBackup > 0
        ? $"{Wording.Duration(Math.Max(now.ToUnixTimeSeconds() - member.LastBackup, 1))} ago"
        : None;

    private static Tone ToneOf(MemberSummary member) => member.Role switch
    {
        "leader" => Tone.Good,
        "unreachable" => member.AssignedRole == "replica" ? Tone.Warning : Tone.Error,
        "unstarted" or "waiting" or "unknown" => Tone.Warning,
        _ => Tone.Normal,
    };

    private static Cell SizeOf(MemberSummary member)
    {
        (double size, double quota) = (member.SizeBytes, member.QuotaBytes);
        if (size <= 0 || quota <= 0)
            return size <= 0 ? None : Wording.Size(size);
        return new Cell(
            $"{Wording.Size(size)} / {Wording.Size(quota)} ({Wording.Percent(size, quota)})",
            size * 100 >= quota * SpaceChecks.QuotaWarningPercent ? Tone.Warning : Tone.Normal);
    }
}
