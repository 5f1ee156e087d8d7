using EtcdNet.Configuration.Options;
using EtcdNet.Core;
using EtcdNet.Core.Features;
using EtcdNet.Operations.Backups;
using Serilog;

namespace EtcdNet.Hosting;

/// <summary>
/// The operator features that run beside a member. Create it before the member is opened, so that a destination that
/// is rejected leaves no data behind.
/// </summary>
internal sealed class MemberFeatures(EtcdOptions options, ILogger log)
{
    private readonly BackupPlan? _backups = BackupTargets.Plan(options.Name, options.Backups, log) is { } plan
        ? plan with { IsEmptyStartChosen = options.Join is not null, Discarded = options.Recovery.Discard }
        : null;

    /// <summary>Attaches the features to an opened member, and returns the listing of its backups.</summary>
    public BackupListing AttachTo(RunningMember member)
    {
        var backups = new MemberBackups(_backups, member.View);
        member.Attach(backups);
        foreach (IMemberFeature job in options.AutoRecovery?.CreateJobs(member.View) ?? [])
            member.Attach(job);
        return backups.Listing;
    }
}
