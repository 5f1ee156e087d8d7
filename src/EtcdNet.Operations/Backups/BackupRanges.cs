using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.Operations.Backups;

/// <summary>Describes which revisions and times the files of a destination can restore, judging by name.</summary>
public static class BackupRanges
{
    /// <summary>Returns the ranges by cluster, history and member, and oldest first for each member.</summary>
    public static IReadOnlyList<BackupRange> In(IReadOnlyList<string> files) => In(files, []);

    /// <summary>Returns the ranges of a summary. Only spans with a gap or an overlap are listed again.</summary>
    internal static async Task<IReadOnlyList<BackupRange>> OfAsync(
        ListingSummary summary, IBackupTarget target, CancellationToken cancellation)
    {
        List<LogSpan> spans = [.. summary.Spans.Where(static span => span.IsContiguous)];
        HashSet<(BackupName, long)> irregular = [.. summary.Spans.Except(spans).Select(static span => span.First.Span)];
        if (irregular.Count > 0)
        {
            await foreach (ArchiveFileName[] batch in target
                .LogFilesAsync(file => irregular.Contains(file.Span), cancellation).ConfigureAwait(false))
            {
                foreach (ArchiveFileName file in batch)
                {
                    if (spans is [.., var span] && span.Last.Span == file.Span && file.First == span.Last.Last + 1)
                        span.Add(file);
                    else
                        spans.Add(new LogSpan(file));
                }
            }
        }
        // One name stands for all files of a span but the first, which dates the start of a chain.
        Dictionary<ArchiveFileName, int> counts = [];
        foreach (LogSpan span in spans)
        {
            counts[span.First] = 1;
            if (span.Count > 1)
                counts[span.Last with { First = span.First.Last + 1 }] = span.Count - 1;
        }
        return In([.. summary.Backups, .. counts.Keys.Select(static file => file.ToString())], counts);
    }

    private static List<BackupRange> In(IReadOnlyList<string> files, Dictionary<ArchiveFileName, int> counts)
    {
        var ranges = new List<BackupRange>();
        foreach (BackupHistory history in BackupHistory.In(files))
        {
            foreach (IGrouping<string, RestoreSource> member in history.Sources
                .GroupBy(static source => source.Backup.Member)
                .OrderBy(static member => member.Key, StringComparer.Ordinal))
            {
                AddMember(ranges, history, member, counts);
            }
        }
        return ranges;
    }

    private static void AddMember(
        List<BackupRange> ranges, BackupHistory history, IEnumerable<RestoreSource> sources,
        Dictionary<ArchiveFileName, int> counts)
    {
        BackupRange? range = null;
        ArchiveFileName? last = null;
        foreach (RestoreSource source in sources)
        {
            BackupName backup = source.Backup;
            bool isSameChain = last is not null && last.Chain == source.Chain;
            if (range is null || !(isSameChain && last!.After >= backup.Sequence))
            {
                if (range is { Gap.Length: 0 } && !isSameChain && source.Chain is not null)
                    range.Gap = $"the log was not archived until {backup}";
                range = new BackupRange
                {
                    ClusterId = $"{history.Cluster:x}",
                    History = history.Number,
                    HistoryId = history.Id == 0 ? "" : $"{history.Id:x16}",
                    Member = backup.Member,
                    FirstRevision = backup.Revision,
                    FirstTime = source.CapturedBy.ToUnixTimeSeconds(),
                };
                ranges.Add(range);
                last = FollowLog(source, range, counts);
            }
            range.Backups.Add(backup.ToString());
            range.LastBackupRevision = backup.Revision;
            range.LastTime = Math.Max(range.FirstTime, last?.WrittenBy.ToUnixTimeSeconds() ?? 0);
        }
    }

    /// <summary>Follows the log of a backup to the first missing file, and returns the file before it.</summary>
    private static ArchiveFileName? FollowLog(
        RestoreSource source, BackupRange range, Dictionary<ArchiveFileName, int> counts)
    {
        ArchiveFileName? last = null;
        foreach (ArchiveFileName file in source.Log)
        {
            if (file.After < source.Backup.Sequence)
                continue;
            if (last is not null && file.First > last.Last + 1)
            {
                range.Gap = $"log entries {last.Last + 1} to {file.First - 1} are missing";
                break;
            }
            range.LogFiles += counts.GetValueOrDefault(file, 1);
            last = file;
        }
        return last;
    }
}
