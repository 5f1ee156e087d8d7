using EtcdNet.Raft;
using EtcdNet.Storage.WriteAhead;

namespace EtcdNet.Operations.Backups;

/// <summary>
/// The position up to which a chain has been archived, and the rules that relate the chain to the WAL. A chain is a
/// sequence of archived log files that continues a backup without a gap.
/// </summary>
/// <remarks>
/// A restored cluster can have the same IDs and indexes as its predecessor, but request IDs never repeat. Each file
/// therefore contains a request, and the WAL is held from the last archived request on: after a restart, finding that
/// request in the WAL proves that the chain belongs to it. The first file starts at the last request that its backup
/// contains, so the same check works if nothing was archived after the backup.
/// </remarks>
/// <param name="Backup">The backup that started the chain.</param>
/// <param name="Next">The first entry that is not archived.</param>
/// <param name="HeldFrom">The first entry that the WAL must keep.</param>
/// <param name="Base">The last entry in the backup while the chain has no file; otherwise null.</param>
internal sealed record ArchiveChain(BackupName Backup, ulong Next, ulong HeldFrom, EntryId? Base = null)
{
    /// <summary>Starts a chain that has no log files yet, directly after the last entry of a backup.</summary>
    public static ArchiveChain StartAt(BackupName backup, EntryId last) =>
        new(backup, last.Index + 1, HeldFrom: 0, last);

    /// <summary>
    /// Returns the archive position after an archived log file, or null if the local WAL does not continue that file.
    /// </summary>
    /// <exception cref="IOException">The WAL cannot be read.</exception>
    public static ArchiveChain? Resume(BackupName backup, IReadOnlyList<Entry> file, Wal wal)
    {
        ulong first = wal.Reader.FirstIndex;
        ArchiveChain position = After(backup, file);
        // A file is normally matched to the WAL by comparing its last request. Only the first file after a snapshot
        // from the leader has no request. Such a file matches if the WAL begins with the entry that follows the file.
        if (!file.Any(IsRequest) && file[0].Index != first)
            return position.Next == first ? position : null;
        try
        {
            Entry[] archived = [.. file.Where(entry => entry.Index >= position.HeldFrom)];
            IReadOnlyList<Entry> local = wal.Reader.Read(position.HeldFrom, position.Next, ulong.MaxValue);
            return local.Count == archived.Length && local.Zip(archived, AreEqual).All(static isEqual => isEqual)
                ? position
                : null;
        }
        catch (Exception error) when (error is LogCompactedException or LogUnavailableException)
        {
            return null;
        }
    }

    /// <summary>Returns the archive position after a log file with these entries.</summary>
    public static ArchiveChain After(BackupName backup, IReadOnlyList<Entry> file) =>
        new(backup, file[^1].Index + 1, file.LastOrDefault(IsRequest, file[0]).Index);

    /// <summary>The entries of the next file. Empty if no request has been applied since the last file.</summary>
    /// <exception cref="LogCompactedException">The WAL no longer has them.</exception>
    /// <exception cref="IOException">The WAL cannot be read.</exception>
    public IReadOnlyList<Entry> ReadNextFile(Wal wal, ulong applied, int bytesMax)
    {
        if (Base is { } last)
            return ReadFirstFile(wal, last);
        var entries = new List<Entry>();
        for (ulong next = Next; next <= applied; next = entries[^1].Index + 1)
        {
            IReadOnlyList<Entry> batch = wal.Reader.Read(next, applied + 1, (ulong)bytesMax);
            entries.AddRange(batch);
            if (batch.Any(IsRequest))
                return entries;
        }
        return [];
    }

    /// <summary>
    /// The entries of a file that only carries marks. It repeats those from the last archived request on, so that the
    /// chain can be resumed from it too, and includes later elections, so that the logs of all members end at the same
    /// entry. Empty if the WAL never had that request.
    /// </summary>
    public IReadOnlyList<Entry> ReadIdleFile(Wal wal, ulong applied) =>
        HeldFrom < wal.Reader.FirstIndex ? [] : wal.Reader.Read(HeldFrom, Math.Max(Next, applied + 1), ulong.MaxValue);

    private static List<Entry> ReadFirstFile(Wal wal, EntryId last)
    {
        var entries = new List<Entry>();
        for (ulong index = last.Index; index >= wal.Reader.FirstIndex; index--)
        {
            entries.Add(wal.Reader.Read(index, index + 1, ulong.MaxValue)[0]);
            if (IsRequest(entries[^1]))
                break;
        }
        entries.Reverse();
        // If the WAL no longer has the backup's last entry, write a placeholder without data. The backup already
        // contains that entry, so a restore compares only its index and term.
        return entries.Count > 0 ? entries : [new Entry(EntryType.Normal, last.Term, last.Index, default)];
    }

    private static bool IsRequest(Entry entry) => entry is { Type: EntryType.Normal, Data.IsEmpty: false };

    private static bool AreEqual(Entry one, Entry other) =>
        one.Id == other.Id && one.Data.Span.SequenceEqual(other.Data.Span);
}
