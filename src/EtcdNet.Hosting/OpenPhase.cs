using EtcdNet.Configuration.Options;
using EtcdNet.Core;
using EtcdNet.Core.Metrics;
using EtcdNet.Core.Options;
using EtcdNet.Operations.Migration;
using EtcdNet.Platform;
using EtcdNet.Runtime;
using EtcdNet.Storage;
using EtcdNet.Storage.Disk;
using Serilog;

namespace EtcdNet.Hosting;

/// <summary>The second phase of <see cref="Daemon"/>: imports, creates or recovers the member's data.</summary>
internal sealed class OpenPhase(EtcdOptions options, IMemberHost owner, ILogger log)
{
    private static readonly TimeSpan s_keepAlive = TimeSpan.FromSeconds(10);

    private readonly ILogger _log = log.ForContext<Daemon>();

    /// <summary>
    /// Opens the member while extending systemd's startup timeout. Importing etcd's data or fetching a peer's state can
    /// take minutes, and a restart would begin it again.
    /// </summary>
    public RunningMember Run(
        MemberOptions settings, ListenAddresses addresses, ServerMetrics metrics, Action<Exception> fatal)
    {
        using var timer = new Timer(_ => owner.Notify(ServiceStates.StillStarting), null, s_keepAlive, s_keepAlive);
        EtcdImporter.RunIfDue(settings, FileDisk.Create, TimeProvider.System, log, owner.Token);
        if (settings.IsFirstStart)
            addresses.Listen();
        string[] directories =
            [options.DataDir, Path.Combine(options.DataDir, "member"), options.WalDir ?? options.DataDir];
        foreach (string directory in directories.Distinct())
            DirectoryMode.WarnIfPermissive(directory, _log);
        RunningMember member =
            RunningMember.Open(settings, fatal, FailureScope.Clock, log, MemberMetrics.WalObserver(metrics.Disk));
        UpdateDirectoryLayout();
        return member;
    }

    /// <summary>
    /// Creates the files that stop etcd from opening the data directory. A failure only logs a warning, because a full
    /// disk must not prevent startup.
    /// </summary>
    private void UpdateDirectoryLayout()
    {
        try
        {
            DirectoryLayout.Update(FileDisk.Create(), options.DataDir, options.WalDir);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            _log.ForContext("data-dir", options.DataDir).ForContext("error", error.Message)
                .Warning("cannot mark the data directory as one that etcd must not open, or cannot migrate its hidden "
                    + "files; never start etcd on it, since it would delete the data");
        }
    }
}
