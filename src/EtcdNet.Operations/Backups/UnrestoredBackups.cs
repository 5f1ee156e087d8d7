using EtcdNet.Core.Consensus.Entries;
using EtcdNet.Raft;
using Serilog;

namespace EtcdNet.Operations.Backups;

/// <summary>
/// Finds out whether a member started empty although a destination has keys from another history of its cluster. That
/// is what a lost volume looks like, or a restore to the wrong directory. It lasts until they are gone or discarded.
/// </summary>
internal sealed class UnrestoredBackups(BackupOwner owner, IBackupTarget target, TimeProvider time, ILogger log)
{
    // A history in which no key was written has few log files.
    private const int LogFilesMax = 256;

    private readonly Dictionary<BackupName, bool> _hasLoggedWrite = [];
    private bool _isDone;
    private BackupName? _found;

    /// <summary>How often to list the destination while such backups exist, to notice that they were moved.</summary>
    public static TimeSpan RecheckInterval => TimeSpan.FromSeconds(30);

    /// <summary>Whether the last search found such backups.</summary>
    public bool HasFound => _found is not null;

    /// <inheritdoc cref="Core.History.HistoryIdentity.BeganEmptyAt"/>
    public long BeganEmptyAt { get; set; }

    /// <inheritdoc cref="BackupPlan.Discarded"/>
    public ulong Discarded { get; init; }

    /// <summary>Whether no key had ever been written when the member began to serve.</summary>
    public bool HasStartedEmpty { get; set; }

    /// <summary>Called with a backup of the history to restore, or with null if no such history exists.</summary>
    public Action<BackupName?> Finished { get; set; } = static _ => { };

    /// <summary>Searches, unless nothing was found. A failure is logged, and the next call tries again.</summary>
    /// <param name="files">A listing with all backups of other histories.</param>
    /// <param name="memory">Counts the buffers.</param>
    /// <param name="cancellation">Cancels the search.</param>
    public async Task SearchAsync(IReadOnlyList<string> files, BackupMemory memory, CancellationToken cancellation)
    {
        if (_isDone && _found is null)
            return;
        try
        {
            BackupName? found = await FindAsync(files, memory, cancellation).ConfigureAwait(false);
            if (_isDone && found == _found)
                return;
            if (found is not null)
            {
                log.WithFile(found).Warning("this member started empty, but the backups have keys from another "
                    + "history of its cluster; if that is not intended, run 'etcdnet doctor'");
            }
            (_isDone, _found) = (true, found);
            Finished(found);
        }
        catch (Exception error) when (!cancellation.IsCancellationRequested)
        {
            log.WithError(error).Warning("cannot read the backups of the cluster's other histories");
        }
    }

    private static bool IsWrite(Entry entry) => entry is { Type: EntryType.Normal, Data.IsEmpty: false }
        && EntryReader.Read(entry.Data.Span) is { Put: not null } or { Txn: not null };

    private static (ulong Cluster, ulong History) HistoryOf(BackupName backup) => (backup.Cluster, backup.History);

    private async Task<BackupName?> FindAsync(
        IReadOnlyList<string> files, BackupMemory memory, CancellationToken cancellation)
    {
        if (!HasStartedEmpty && BeganEmptyAt == 0)
            return null;
        BackupName? found = null;
        foreach (var history in files.Select(BackupName.Parse).OfType<BackupName>()
            .Where(backup => backup.Cluster == owner.Cluster && backup.History != owner.History)
            .Concat(await ListFormerClustersAsync(files, cancellation).ConfigureAwait(false))
            .OrderByDescending(static backup => backup.Time).GroupBy(HistoryOf))
        {
            if (history.First().ChoiceId == Discarded)
                break;
            // A later history was abandoned in favor of this one, as when the right volumes are mounted again.
            if (!HasStartedEmpty && history.Last().Time.ToUnixTimeSeconds() >= BeganEmptyAt)
                continue;
            if (!history.Any(static backup => backup.Revision > 1)
                && !await HasLoggedWriteAsync(history.First(), memory, cancellation).ConfigureAwait(false))
                continue;
            // The history with more writes is the likelier one to be missed.
            if (found is null || history.First().Revision >= found.Revision)
                found = history.First();
            // If that history began empty too, an earlier one may have the lost data.
            if (history.Last() is not { Sequence: 1, Revision: <= 1 })
                break;
        }
        return found;
    }

    /// <summary>
    /// Lists this member's backups under other cluster IDs. The ID derives from <c>--initial-cluster</c>, so an empty
    /// start after a move or an addition has a new one. A cluster that has written files since is another one.
    /// </summary>
    private async Task<IEnumerable<BackupName>> ListFormerClustersAsync(
        IReadOnlyList<string> files, CancellationToken cancellation)
    {
        if (owner.OthersIn(files).Count == 0)
            return [];
        ListingSummary listing = await ListingSummary.ReadAsync(
            target, name => name.Member == owner.Member && name.Cluster != owner.Cluster, time, cancellation)
            .ConfigureAwait(false);
        return listing.Names().GroupBy(static name => BackupName.OfFile(name)!.Cluster)
            .Where(cluster => cluster.Max(TimeOf).ToUnixTimeSeconds() <= BeganEmptyAt)
            .SelectMany(static cluster => cluster.Select(BackupName.Parse).OfType<BackupName>());

        static DateTimeOffset TimeOf(string name) => BackupName.Parse(name)?.Time ?? ArchiveFileName.Parse(name)!.Time;
    }

    /// <summary>Until its second backup, a new cluster has its keys only in the archived log.</summary>
    private async Task<bool> HasLoggedWriteAsync(
        BackupName backup, BackupMemory memory, CancellationToken cancellation)
    {
        if (_hasLoggedWrite.TryGetValue(backup, out bool hasWrite))
            return hasWrite;
        List<ArchiveFileName> files = [];
        await target.VisitAsync(name =>
        {
            if (files.Count < LogFilesMax && ArchiveFileName.Parse(name) is { } file
                && HistoryOf(file.Chain) == HistoryOf(backup))
                files.Add(file);
        }, cancellation).ConfigureAwait(false);
        using IDisposable held = await memory.HoldAsync(3L * memory.LogFileBytes, cancellation).ConfigureAwait(false);
        for (int i = 0; i < files.Count && !hasWrite; i++)
        {
            if (await ArchiveFiles.ReadAsync(target, files[i], cancellation)
                .ConfigureAwait(false) is { Entries: var entries })
                LargeStackThread.Run(() => hasWrite = entries.Any(IsWrite));
        }
        return _hasLoggedWrite[backup] = hasWrite;
    }
}
