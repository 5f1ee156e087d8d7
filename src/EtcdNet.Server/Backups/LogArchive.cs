using EtcdNet.Raft;
using EtcdNet.Server.Consensus;
using EtcdNet.Storage.WriteAhead;
using Serilog;

namespace EtcdNet.Server.Backups;

/// <summary>
/// Copies what is applied to the place of the backups (<c>--backup-log</c>), so that every revision between them can be restored. The entries come
/// from memory, where they wait as long as there is room for them; when there is a gap all the same, the next backup begins a new chain.
/// </summary>
/// <param name="owner">Whose log it is.</param>
/// <param name="target">Where to.</param>
/// <param name="entries">The log.</param>
/// <param name="holds">Keeps entries that are still to be copied.</param>
/// <param name="status">Up to where it is applied.</param>
/// <param name="time">Clock.</param>
/// <param name="log">Log of the process.</param>
internal sealed class LogArchive(BackupOwner owner, IBackupTarget target, EntryLog entries, EntryHolds holds, IConsensusStatus status, TimeProvider time, ILogger log)
{
    /// <summary>What may be lost when everything but the backups is lost.</summary>
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(10);

    /// <summary>A piece is written before its time when it is so large.</summary>
    public const int PieceBytesMax = 8 << 20;

    private static readonly TimeSpan s_look = TimeSpan.FromSeconds(1);

    private readonly ILogger _log = log.ForContext<LogArchive>().ForContext("target", target.Location);
    private readonly EntryHolds.Hold _hold = holds.Add();
    private readonly Lock _gate = new();
    private bool _isResumed;
    private BackupName? _chain;
    private ulong _next;
    private DateTimeOffset _written;
    private long _newest;
    private bool _isRestorable;

    /// <summary>Without a chain only a new backup makes entries worth anything.</summary>
    public bool NeedsBackup
    {
        get
        {
            lock (_gate)
                return _isResumed && _chain is null;
        }
    }

    /// <summary>Told when everything that was applied at a time can be restored.</summary>
    public Action<DateTimeOffset> Copied { get; set; } = static _ => { };

    /// <summary>Goes on until it is cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellation)
    {
        await ResumeAsync(cancellation).ConfigureAwait(false);
        long looked = time.GetTimestamp();
        while (true)
        {
            await Task.Delay(s_look, time, cancellation).ConfigureAwait(false);
            bool isTime = time.GetElapsedTime(looked) >= Interval;
            if (isTime)
                looked = time.GetTimestamp();
            try
            {
                await CopyAsync(isTime, cancellation).ConfigureAwait(false);
            }
            catch (Exception error)
            {
                cancellation.ThrowIfCancellationRequested();
                _log.ForContext("error", BackupSchedule.Reason(error)).Warning("failed to copy the log to the backups, and will try again");
                await Task.Delay(Interval, time, cancellation).ConfigureAwait(false);
            }
        }
    }

    /// <summary>
    /// After a restart: goes on behind the last piece, if this log has the same entries. A cluster of the same name may have been here before, with other
    /// ones at the same indexes.
    /// </summary>
    public async Task ResumeAsync(CancellationToken cancellation)
    {
        try
        {
            if (await FindLastAsync(cancellation).ConfigureAwait(false) is { } last)
            {
                NotBefore(last.Time);
                Begin(last.Chain, last.Last);
                Confirm(last.Chain);
            }
        }
        catch (Exception error)
        {
            cancellation.ThrowIfCancellationRequested();
            _log.ForContext("error", BackupSchedule.Reason(error)).Warning("cannot tell how far the log was copied to the backups; from here on revisions can be restored again after the next backup");
        }
        lock (_gate)
            _isResumed = true;
    }

    /// <summary>
    /// The next backup is about to begin: before its state is taken. Whatever is written from now on bears its number, so that what does not can never be
    /// something that is missing in it.
    /// </summary>
    /// <param name="sequence">Its number.</param>
    public void Announce(long sequence)
    {
        lock (_gate)
            _newest = Math.Max(_newest, sequence);
    }

    /// <summary>A backup begins. If there is no chain, one begins with it.</summary>
    /// <param name="backup">The backup.</param>
    /// <param name="appliedIndex">The last entry in it.</param>
    public void Begin(BackupName backup, ulong appliedIndex)
    {
        lock (_gate)
        {
            NotBefore(backup.Time);
            if (_chain is not null)
                return;
            Follow(backup, appliedIndex + 1);
        }
    }

    /// <summary>A backup is whole: the chain that was there when it began can be used from it on.</summary>
    public void Confirm(BackupName backup)
    {
        lock (_gate)
            _isRestorable |= _chain is not null && backup.Sequence >= _chain.Sequence;
    }

    /// <summary>Removes pieces that no backup needs any more.</summary>
    /// <param name="files">What is there.</param>
    /// <param name="kept">The backups that are kept.</param>
    /// <param name="cancellation">Ends waiting.</param>
    /// <exception cref="IOException">They cannot be removed.</exception>
    public async Task PruneAsync(IReadOnlyCollection<string> files, IReadOnlyCollection<BackupName> kept, CancellationToken cancellation)
    {
        // Only a backup that is on its chain can go on with a piece, and only with those that were written behind it.
        foreach (LogName piece in owner.PiecesIn(files).Where(piece => !kept.Any(backup => backup.Sequence >= piece.Chain.Sequence && backup.Sequence <= piece.After)))
            await target.DeleteAsync(piece.ToString(), cancellation).ConfigureAwait(false);
    }

    /// <summary>Copies what was applied and is not there yet.</summary>
    /// <param name="all">Also what does not fill a piece.</param>
    /// <param name="cancellation">Ends waiting.</param>
    /// <exception cref="IOException">It could not be written.</exception>
    public async Task CopyAsync(bool all, CancellationToken cancellation)
    {
        DateTimeOffset began = time.GetUtcNow();
        ulong applied = status.Current.AppliedIndex;
        while (Take(applied) is (var chain, { Count: > 0 } piece))
        {
            if (!all && piece[^1].Index == applied && piece.Sum(static entry => (long)entry.Data.Length) < PieceBytesMax / 2)
                return;
            await WriteAsync(NameOf(chain, piece), LogPiece.Write(piece), cancellation).ConfigureAwait(false);
            Follow(chain, piece[^1].Index + 1);
        }
        if (IsRestorable)
            Copied(began);
    }

    /// <summary>The next entries; null without a chain, which ends where entries are gone.</summary>
    private (BackupName Chain, IReadOnlyList<Entry> Piece)? Take(ulong applied)
    {
        (BackupName? chain, ulong next) = Position();
        if (chain is null || next > applied)
            return null;
        try
        {
            return (chain, entries.Entries(next, applied + 1, PieceBytesMax));
        }
        catch (LogCompactedException)
        {
            _log.Warning("writes came faster than the log could be copied to the backups; from entry {Index} on revisions can be restored again after the next backup", next);
            Follow(null, ulong.MaxValue);
            return null;
        }
    }

    private bool IsRestorable
    {
        get
        {
            lock (_gate)
                return _isRestorable;
        }
    }

    private (BackupName? Chain, ulong Next) Position()
    {
        lock (_gate)
            return (_chain, _next);
    }

    private void Follow(BackupName? chain, ulong next)
    {
        lock (_gate)
        {
            (_chain, _next, _isRestorable) = (chain, next, _isRestorable && chain is not null);
            _hold.Move(next);
        }
    }

    private LogName NameOf(BackupName chain, IReadOnlyList<Entry> piece)
    {
        lock (_gate)
            return new LogName(chain, piece[0].Index, piece[^1].Index, BackupName.WholeSeconds(NotBefore(time.GetUtcNow())), _newest);
    }

    /// <summary>The order of times tells which pieces go on from a backup, whatever is done to the clock.</summary>
    private DateTimeOffset NotBefore(DateTimeOffset moment)
    {
        lock (_gate)
            return _written = moment > _written ? moment : _written;
    }

    private bool Has(Entry known)
    {
        try
        {
            Entry here = entries.Entries(known.Index, known.Index + 1, ulong.MaxValue)[0];
            return here.Id == known.Id && here.Data.Span.SequenceEqual(known.Data.Span);
        }
        catch (Exception e) when (e is LogCompactedException or LogUnavailableException)
        {
            return false;
        }
    }

    /// <summary>The last piece there, if it is one of this log.</summary>
    private async Task<LogName?> FindLastAsync(CancellationToken cancellation)
    {
        IReadOnlyList<string> files = await target.ListAsync(cancellation).ConfigureAwait(false);
        if (owner.PiecesIn(files) is not [.., var last])
            return null;
        // The one that the chain began with may never have been finished.
        IReadOnlyList<BackupName> backups = owner.BackupsIn(files);
        if (backups is not [.., var newest] || newest.Sequence < last.Chain.Sequence)
            return null;
        Announce(newest.Sequence);
        NotBefore(backups.Max(static backup => backup.Time));
        // Requests have ids that never come again; other entries may look alike.
        IReadOnlyList<Entry> piece = await ReadAsync(last, cancellation).ConfigureAwait(false);
        if (piece.LastOrDefault(static entry => entry is { Type: EntryType.Normal, Data.IsEmpty: false }) is { Index: > 0 } known && Has(known) && Has(piece[^1]))
            return last;
        _log.Warning("the log does not go on where its copy in the backups ends; from entry {Index} on revisions can be restored again after the next backup", last.Last + 1);
        return null;
    }

    private async Task<IReadOnlyList<Entry>> ReadAsync(LogName name, CancellationToken cancellation)
    {
        var bytes = new MemoryStream();
        await foreach (ReadOnlyMemory<byte> part in target.ReadAsync(name.ToString(), cancellation).ConfigureAwait(false))
            bytes.Write(part.Span);
        try
        {
            return LogPiece.Read(bytes.ToArray());
        }
        catch (InvalidDataException)
        {
            return [];
        }
    }

    private async Task WriteAsync(LogName name, byte[] bytes, CancellationToken cancellation)
    {
        IBackupFile file = await target.CreateAsync(name.ToString(), bytes.Length, cancellation).ConfigureAwait(false);
        await using (file.ConfigureAwait(false))
        {
            await file.WriteAsync(bytes, cancellation).ConfigureAwait(false);
            await file.CompleteAsync(cancellation).ConfigureAwait(false);
        }
    }
}
