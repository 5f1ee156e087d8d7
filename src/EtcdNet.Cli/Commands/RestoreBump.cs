using EtcdNet.AspNetCore.Common;
using EtcdNet.AspNetCore.Configuration.Flags;
using EtcdNet.Operations.Backups;
using EtcdNet.Operations.Migration;

namespace EtcdNet.Cli.Commands;

/// <summary>The revision bump of <c>snapshot restore</c>: its flags, and the warning that it is too small.</summary>
/// <param name="Amount">The number that was given, or 0.</param>
/// <param name="IsAutomatic">Whether the command chooses the amount.</param>
internal sealed record RestoreBump(long Amount, bool IsAutomatic)
{
    /// <summary>The flags.</summary>
    public static Flag[] Flags =>
    [
        Command.Flag("bump-revision", FlagKind.Text, "0",
            "How much to increase the latest revision, so that clients notice the restore even if they have seen later "
            + "revisions than the snapshot's. auto: above all revisions in the directory or bucket."),
        Command.Flag("mark-compacted", FlagKind.Bool, "false",
            "Mark all revisions up to the increased one as compacted; required with a number for --bump-revision, and "
            + "only valid with that flag."),
    ];

    /// <summary>Reads the flags.</summary>
    /// <exception cref="ConfigurationException">The flags are invalid or conflict.</exception>
    public static RestoreBump Read(FlagValues flags, bool hasLocation)
    {
        string text = flags.Text("bump-revision");
        if (text == "auto")
        {
            if (flags.IsGiven("mark-compacted") && !flags.Bool("mark-compacted"))
                throw Invalid("--mark-compacted required if --bump-revision > 0");
            return hasLocation
                ? new RestoreBump(0, IsAutomatic: true)
                : throw Invalid("--bump-revision auto requires a directory or s3://BUCKET/PREFIX; give a number");
        }
        if (FlagCheck.Error(flags.Find("bump-revision")! with { Kind = FlagKind.UInt }, text) is { } error)
            throw Invalid($"invalid argument \"{text}\" for --bump-revision: {error}");
        long amount = flags.Integer("bump-revision");
        if (amount > 0 == flags.Bool("mark-compacted"))
            return new RestoreBump(amount, IsAutomatic: false);
        throw Invalid(amount > 0
            ? "--mark-compacted required if --bump-revision > 0"
            : "--mark-compacted is only for --bump-revision > 0");
    }

    /// <summary>Adds the bump to a plan.</summary>
    public RestorePlan ApplyTo(RestorePlan plan, RevisionBump location) =>
        plan with { BumpRevision = Amount, RevisionMin = IsAutomatic ? location.SafeRevision : 0 };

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
