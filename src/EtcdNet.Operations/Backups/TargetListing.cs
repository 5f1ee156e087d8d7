using System.Runtime.CompilerServices;

namespace EtcdNet.Operations.Backups;

/// <summary>Lists a destination in the order of the names, without repetitions.</summary>
public static class TargetListing
{
    /// <summary>The most names that <see cref="LogFilesAsync"/> holds.</summary>
    internal const int BatchNames = 4096;

    /// <summary>Returns all names, for commands. A member uses a <see cref="ListingSummary"/> instead.</summary>
    public static async Task<IReadOnlyList<string>> ListAsync(this IBackupTarget target, CancellationToken cancellation)
    {
        var names = new SortedSet<string>(StringComparer.Ordinal);
        await target.VisitAsync(name => names.Add(name), cancellation).ConfigureAwait(false);
        return [.. names];
    }

    /// <summary>Returns the matching log files. The destination is listed again for each batch.</summary>
    internal static async IAsyncEnumerable<ArchiveFileName[]> LogFilesAsync(
        this IBackupTarget target, Func<ArchiveFileName, bool> matches,
        [EnumeratorCancellation] CancellationToken cancellation)
    {
        for (string? after = ""; after is not null;)
        {
            var batch = new SortedSet<string>(StringComparer.Ordinal);
            await target.VisitAsync(name =>
            {
                if (string.CompareOrdinal(name, after) <= 0
                    || (batch.Count == BatchNames && string.CompareOrdinal(name, batch.Max) > 0))
                    return;
                if (ArchiveFileName.Parse(name) is { } file && matches(file) && batch.Add(name)
                    && batch.Count > BatchNames)
                    batch.Remove(batch.Max!);
            }, cancellation).ConfigureAwait(false);
            yield return [.. batch.Select(static name => ArchiveFileName.Parse(name)!)];
            after = batch.Count == BatchNames ? batch.Max : null;
        }
    }
}
