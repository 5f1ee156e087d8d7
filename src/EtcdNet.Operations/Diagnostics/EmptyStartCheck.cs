using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.Operations.Diagnostics;

/// <summary>Checks that no member started empty while its backups have keys from another history.</summary>
internal static class EmptyStartCheck
{
    public static List<DoctorFinding> Backups(ClusterReport report)
    {
        if (report.Members.All(static member => member.Metrics is null))
            return [Finding.Missing(report, "metrics")];
        // With --etcdnet-join alone, members start empty only after a discard, which need not stay in the settings.
        bool joins = JoinCheck.IsEnabled(report);
        MemberReport[] empty = [.. report.Members.Where(member =>
            Unrestored(member) is not null && (!joins || member.Settings?.InitialCluster is [_, ..]))];
        if (empty.Length > 0)
            return [Problem(report, empty)];
        return [Finding.Pass("No member started empty beside backups that await a restore.", report.Members.Where(
            static member => member.Metrics?.All(MetricNames.BackupUnrestored).Count
                < member.Metrics?.All(MetricNames.BackupInterval).Count))];
    }

    private static MetricValue? Unrestored(MemberReport member) =>
        member.Metrics?.All(MetricNames.BackupUnrestored).Find(static sample => sample.Value > 0);

    private static DoctorFinding Problem(ClusterReport report, MemberReport[] empty)
    {
        // Files without a history ID are selected by their number in the listing.
        string history = Unrestored(empty[0])!.Label("history") is { Length: > 0 } id ? id : "NUMBER";
        string cluster = Unrestored(empty[0])!.Label("cluster_id");
        bool isInUse = report.Members.Any(static member => member.Status?.Header?.Revision > 1);
        string intended = history == "NUMBER"
            ? "move the files without a history ID out of each member's backup destination, and check again after 30 "
                + "seconds"
            : $"set etcdnet-join-recovery to discard:{history} and restart one member at a time";
        return Finding.Problem("started-empty", Finding.Error,
            $"{Wording.Names(empty)} started empty, but the backups have keys from another history of this cluster."
                + (isInUse ? " Clients have written keys since, which a restore would lose." : ""),
            "The earlier keys, users and roles are missing, and authentication may be off. A volume is lost or not "
            + "mounted, or a restore wrote to another directory.",
            (cluster.Length == 0 ? "" : $"The backups have the cluster ID {cluster}. If that cluster still runs, keep "
                + "its files, because this error ends after its next backup. ")
            + $"If the empty start is intended, {intended}. "
            + "Otherwise stop the members. If the old data directories still exist, or "
            + "other members have the data, use those. If not, copy the backups of all members to one LOCATION, and "
            + "check with 'etcdnet snapshot list LOCATION' that this history has your data. Move the empty data "
            + "directories away, run the command on each host with those backups and the member's own settings, and "
            + "start them. See \"Restore to a revision or time\" in docs/operations/backup-restore.md.",
            $"etcdnet snapshot restore LOCATION --config-file {LocalAdvice.ConfigurationFile(empty[0])} "
            + (cluster.Length == 0 ? "" : $"--cluster-id {ShellCommand.Quote(cluster)} ")
            + $"--history {ShellCommand.Quote(history)} --bump-revision auto");
    }
}
