using EtcdNet.Operations.Migration;
using EtcdNet.StateMachine.Cluster;
using Serilog;

namespace EtcdNet.Cli.Commands;

/// <summary>Warns about a restore that succeeded, but may lack writes or form a cluster of the wrong members.</summary>
internal sealed class RestoreWarnings(CommandCall call, ILogger log)
{
    private const string Discard = "stop the restored members and set their data aside";

    /// <summary>Warns if backups that the restore has not used may have a later state.</summary>
    public void OfOtherBackups(RestoredState state)
    {
        if (state.ExcludedFile is { } later)
        {
            Warn($"--member excludes {later}, which may have later writes.",
                $"To keep them, {Discard}. Then restore without that flag.");
        }
        if (state.AbsentVoters.Count == 0)
            return;
        Warn($"{call.Words[0]} has no backups of {string.Join(", ", state.AbsentVoters)}. Theirs may have writes "
                + $"after revision {state.Revision}, which this restore lacks.",
            $"If those backups exist, {Discard}. Then copy the backups of all members into one directory, give it to "
                + "every host, and restore from it.",
            "See 'Restore to a revision or time' in docs/operations/backup-restore.md.");
    }

    /// <summary>Warns if the new cluster lacks a voter of the old one, or has a member that the old lacked.</summary>
    /// <param name="plan">The new cluster.</param>
    /// <param name="restored">The result, with the old members.</param>
    /// <param name="setting">The flag, variable or key that lists the new members.</param>
    public void OfOtherMembers(RestorePlan plan, RestoredMember restored, string setting)
    {
        Member[] voters = [.. restored.FormerVoters];
        Member[] listed =
            [.. plan.Cluster.Select(static pair => new Member { Name = pair.Key, PeerUrls = pair.Value })];
        if (voters.Length == 0
            || (Array.TrueForAll(voters, voter => Array.Exists(listed, member => IsSame(voter, member)))
                && Array.TrueForAll(listed, member => restored.FormerMembers.Any(old => IsSame(old, member)))))
            return;
        Warn($"{setting} differs from the members in the backup.",
            $"In the backup: {Format(voters)}",
            $"Restored with: {Format(listed)}",
            "Members that are restored with different lists do not form one cluster. If this list is outdated, "
                + $"{Discard}. Then correct {setting} for every member, and restore again.");
    }

    // A member that never started has no name.
    private static bool IsSame(Member old, Member listed) => (old.Name.Length == 0 || old.Name == listed.Name)
        && old.PeerUrls.ToHashSet(StringComparer.Ordinal).SetEquals(listed.PeerUrls);

    private static string Format(Member[] members) => string.Join(
        ',', members.SelectMany(static member => member.PeerUrls, static (member, url) => $"{member.Name}={url}"));

    // In a pipe, standard error is a log of JSON lines, as with etcdutl.
    private void Warn(string problem, params string[] details)
    {
        if (!call.Terminal.ErrorStream.IsTerminal)
        {
            log.ForContext("details", details).Warning("{Problem:l}", problem);
            return;
        }
        call.Warn(problem);
        foreach (string line in details)
            call.Terminal.ErrorStream.WriteLine($"  {line}");
    }
}
