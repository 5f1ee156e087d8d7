using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Core.Logging;
using EtcdNet.Operations.Backups;
using Serilog;

namespace EtcdNet.Cli.Commands;

/// <summary>
/// Lists the backup destinations in a member's configuration file or environment, which show the revisions that it has
/// used. A destination that fails must not prevent a restore or recovery.
/// </summary>
internal static class ConfiguredBackups
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(30);

    /// <summary>Returns the histories in all destinations other than one that the caller has listed.</summary>
    public static async Task<List<BackupHistory>> ListAsync(CommandCall call, string? listed, ILogger log)
    {
        List<BackupHistory> histories = [];
        foreach (IBackupTarget target in Open(call, log))
        {
            using (target)
            {
                if (target.Location == listed || (target is DirectoryTarget && !Directory.Exists(target.Location)))
                    continue;
                using var limit = new CancellationTokenSource(s_limit);
                try
                {
                    histories.AddRange(BackupHistory.In(await Task.Run(() => target.ListAsync(limit.Token))
                        .WaitAsync(limit.Token).ConfigureAwait(false)));
                }
                catch (Exception error) when (
                    error is IOException or UnauthorizedAccessException or OperationCanceledException)
                {
                    Warn(log.With(("destination", target.Location)), error);
                }
            }
        }
        return histories;
    }

    private static List<IBackupTarget> Open(CommandCall call, ILogger log)
    {
        try
        {
            var loader = new ConfigurationLoader(new FlagValues(), call.Terminal.Environment, Serilog.Core.Logger.None);
            return BackupTargets.Open(BackupReader.Read(MemberSettings.Read(call)?.Values ?? loader.Read()), log);
        }
        catch (ConfigurationException error)
        {
            Warn(log, error);
            return [];
        }
    }

    private static void Warn(ILogger log, Exception error) => log.ForContext("error", error.Message).Warning(
        "cannot list the member's backups, which may have later data; if the cluster was restored or recovered after "
        + "this data was current, its revisions may be used again unless --bump-revision is above them");
}
