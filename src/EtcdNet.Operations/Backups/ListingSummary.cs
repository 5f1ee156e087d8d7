using EtcdNet.Runtime;

namespace EtcdNet.Operations.Backups;

/// <summary>
/// A listing whose size does not depend on the number of log files. It has the backups, and of each
/// <see cref="LogSpan"/> only the files that decide numbering, retention and where archiving resumes.
/// </summary>
internal sealed class ListingSummary
{
    // Archiving resumes after the last intact file of a chain. A crash damages at most one.
    private const int TailFiles = 16;

    private readonly HashSet<string> _backups = [];
    private readonly Dictionary<(BackupName Chain, long After), LogSpan> _spans = [];
    private readonly Dictionary<BackupName, SortedSet<ArchiveFileName>> _tails = [];

    public IEnumerable<string> Backups => _backups;

    public IEnumerable<LogSpan> Spans => _spans.Values;

    /// <summary>Lists a destination.</summary>
    /// <param name="target">The destination.</param>
    /// <param name="includes">Selects backups, and log files by their chain.</param>
    /// <param name="time">The clock.</param>
    /// <param name="cancellation">Cancels the listing.</param>
    public static async Task<ListingSummary> ReadAsync(
        IBackupTarget target, Func<BackupName, bool> includes, TimeProvider time, CancellationToken cancellation)
    {
        var summary = new ListingSummary();
        await target.VisitAsync(name =>
        {
            ArchiveFileName? file = ArchiveFileName.Parse(name);
            if ((file?.Chain ?? BackupName.Parse(name)) is not { } backup || !includes(backup))
                return;
            if (file is null)
                summary._backups.Add(name);
            else
                summary.Add(file, WallClock.Now(time));
        }, cancellation).ConfigureAwait(false);
        return summary;
    }

    /// <summary>Returns the names of the backups and of the retained log files, in ordinal order.</summary>
    public IReadOnlyList<string> Names() =>
    [
        .. Spans.SelectMany(static span => new[] { span.First, span.Last, span.LatestPast ?? span.Last })
            .Union(_tails.Values.SelectMany(static tail => tail)).Select(static file => file.ToString())
            .Concat(_backups).Order(StringComparer.Ordinal),
    ];

    private void Add(ArchiveFileName file, DateTimeOffset now)
    {
        // The files of a chain share one copy of its name.
        if (_tails.TryGetValue(file.Chain, out SortedSet<ArchiveFileName>? tail))
            file = file with { Chain = tail.Min!.Chain };
        else
            _tails[file.Chain] = tail = new(Comparer<ArchiveFileName>.Create(ArchiveFileName.Compare));
        if (tail.Add(file) && tail.Count > TailFiles)
            tail.Remove(tail.Min!);
        if (_spans.TryGetValue(file.Span, out LogSpan? span))
            span.Add(file);
        else
            _spans[file.Span] = span = new LogSpan(file);
        if (file.Time <= now && (span.LatestPast is null || file.Time > span.LatestPast.Time))
            span.LatestPast = file;
    }
}
