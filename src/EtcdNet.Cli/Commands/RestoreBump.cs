using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Operations.Backups;
using EtcdNet.Operations.Migration;

namespace EtcdNet.Cli.Commands;

/// <summary>The revision bump of <c>snapshot restore</c> and <c>recover</c>: its flags and its messages.</summary>
/// <param name="Amount">The number that was given, or 0.</param>
/// <param name="IsAutomatic">Whether the command chooses the amount.</param>
internal sealed record RestoreBump(long Amount, bool IsAutomatic)
{
    /// <summary>The flag for the amount.</summary>
    public static Flag Flag { get; } = Command.Flag("bump-revision", FlagKind.Text, "auto",
        "How much to increase the latest revision, so that clients notice the lost writes. Earlier revisions then "
        + "count as compacted. auto: at least one billion, and above all revisions in the member's backups. 0: keep "
        + "the revisions and their history.");

    /// <summary>The flag with which <c>etcdutl</c> confirms the amount.</summary>
    public static Flag CompactedFlag { get; } = Command.Flag("mark-compacted", FlagKind.Bool, "false",
        "Implied by --bump-revision. The etcdutl and etcdctl links require it with a number.");

    /// <summary>Whether the revision is kept.</summary>
    public bool IsOff => !IsAutomatic && Amount == 0;

    /// <summary>Reads the amount.</summary>
    /// <exception cref="ConfigurationException">The amount is invalid.</exception>
    public static RestoreBump Read(CommandCall call)
    {
        string text = call.Flags.Text(Flag.Name);
        if (text == "auto")
            return new RestoreBump(0, IsAutomatic: true);
        return FlagCheck.Error(Flag with { Kind = FlagKind.UInt }, text) is { } error
            ? throw Invalid($"invalid argument \"{text}\" for --bump-revision: {error}")
            : new RestoreBump(call.Flags.Integer(Flag.Name), IsAutomatic: false);
    }

    /// <summary>Checks that <c>--mark-compacted</c> agrees with the amount.</summary>
    /// <exception cref="ConfigurationException">The flags conflict.</exception>
    public void CheckCompacted(CommandCall call)
    {
        if (call.Flags.IsGiven(CompactedFlag.Name) && call.Flags.Bool(CompactedFlag.Name) == IsOff)
        {
            throw Invalid(IsOff
                ? "--mark-compacted is only for --bump-revision > 0"
                : "--mark-compacted required if --bump-revision > 0");
        }
    }

    /// <summary>Adds the bump to a plan.</summary>
    public RestorePlan ApplyTo(RestorePlan plan, RevisionBump seen, bool isFile)
    {
        string[] peers = [.. plan.Cluster.Keys.Where(name => name != plan.Name)];
        return plan with { BumpRevision = Amount, ChooseRevision = IsAutomatic ? Choose : null };

        long Choose(long revision)
        {
            long chosen = seen.ForRestore(revision, peers, isFile);
            // The other members may have other backups, so only the default amount is certain to be theirs too.
            if (!isFile || peers.Length == 0 || chosen == revision + RevisionBump.Margin)
                return chosen;
            long used = seen.FindReuse(revision + RevisionBump.Margin, RevisionBump.Margin);
            throw new ExitException(1, $"the backups show that clients may have seen revision {used}, as after an "
                + "earlier restore, so the default bump would use their revisions again. Nothing was changed.\n"
                + "Restore every member, including any that is already restored, with the same flag: "
                + $"--bump-revision {chosen - revision}");
        }
    }

    /// <summary>Prints the revision of a restored member, if it was increased.</summary>
    public static void Report(TextWriter output, RestoredMember member)
    {
        if (member.Bump == 0)
            return;
        output.WriteLine($"The revision was increased to {member.Revision}, so that clients discard their caches.");
        output.WriteLine("Earlier revisions count as compacted. To return keys to one, keep the backup for "
            + "'etcdnet revert --source'.");
    }

    /// <summary>Warns if the restored member will use revisions that the location has seen.</summary>
    public void WarnOfReuse(TextWriter output, RestoredMember member, RevisionBump location)
    {
        long seen = IsAutomatic ? 0 : location.FindReuse(member.Revision, Amount);
        if (seen == 0)
            return;
        output.WriteLine(
            $"Warning: this member continues from revision {member.Revision}, but the backups show that clients may "
            + $"have seen revision {seen} or later. Clients that cache revisions, such as Kubernetes, would keep stale "
            + "data. If you have any, discard this restore and restore all members with --bump-revision "
            + $"{location.SafeRevision - (member.Revision - Amount)} --mark-compacted");
        if (Amount > 0)
            output.WriteLine("Ignore this if those backups are from members that already run from this restore.");
    }

    private static ConfigurationException Invalid(string message) => new(message, exitCode: 2);
}
