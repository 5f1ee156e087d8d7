using EtcdNet.Operations.Backups;

namespace EtcdNet.Operations.Joining;

/// <summary>Decides from the backups whether a member without <c>--etcdnet-join</c> may start empty.</summary>
public static class EmptyStart
{
    private const string NoData = "this member has no data";

    /// <summary>The reason while the destinations have not responded.</summary>
    public static JoinStep.Wait Listing { get; } = Unreadable("no response yet");

    /// <summary>Whether a waiting member's reason comes from this class.</summary>
    public static bool IsReason(string? text) => text?.Contains(NoData, StringComparison.Ordinal) == true;

    /// <summary>The reason while a restore is writing the data directory.</summary>
    public static JoinStep.Wait Restoring(string detail) => new("restore", $"{NoData} that it can open yet: {detail}");

    /// <summary>Returns why the member must wait, or null.</summary>
    /// <remarks>
    /// Backups without keys count too. They may have users, and the keys may have been written after the last one.
    /// </remarks>
    public static async Task<JoinStep.Wait?> CheckAsync(
        JoinStep.Bootstrap cluster, RecoveryChoice choice, BackupPlan backups, CancellationToken cancellation)
    {
        try
        {
            if (await BootstrapPlan.FindNewestAsync(cluster, backups, cancellation).ConfigureAwait(false)
                is not { ChoiceId: var id } newest || id == choice.Discard)
                return null;
            return new JoinStep.Wait("choice", $"{NoData}, but its cluster has backups, the last from "
                + $"{RestoreTarget.Format(newest.Time)}. Check its volume and --data-dir. If other members have the "
                + "data, replace this member. Otherwise run 'etcdnet snapshot restore BACKUPS' with the settings of "
                + "each member, which then starts by itself, or restart the members with "
                + $"{BootstrapPlan.Flag}=discard:{id:x16} to start without that data, including its users and "
                + $"authentication (in a configuration file, '{BootstrapPlan.Flag[2..]}: discard:{id:x16}')"
                + (newest.Cluster == cluster.ClusterId ? "" : BootstrapPlan.OtherCluster));
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return Unreadable(error.Message);
        }
    }

    private static JoinStep.Wait Unreadable(string error) => new("backups", $"{NoData}, and cannot tell whether its "
        + $"cluster has backups: {error}. Repair the destination or, if this is a new cluster, start once with "
        + "--backup-interval=0 (in a configuration file, 'backup-interval: 0')");
}
