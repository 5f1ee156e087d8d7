using System.Security.Cryptography;
using EtcdNet.Runtime;
using Serilog;

namespace EtcdNet.Operations.Backups;

/// <summary>
/// Tracks which backups of one member exist at one destination, and which of them are verified. A listing only
/// supplies candidates: it may lack files, or contain files that are damaged or gone. Not thread-safe.
/// </summary>
/// <remarks>
/// The sequence numbers record which backups were verified, so that this survives restarts without extra files. Number
/// N + 1 is used only after backup N was verified; otherwise that number is skipped. If backup N + 1 exists, backup N
/// therefore counts toward the retention without being read again.
/// </remarks>
internal sealed class BackupCatalog(
    BackupPlan plan, BackupOwner owner, IBackupTarget target, TimeProvider time, ILogger log)
{
    private readonly Dictionary<BackupName, State> _backups = [];
    private readonly HashSet<ulong> _otherClusters = [];

    // Backups that failed since the last success. They stay discarded even if they vanish from the listing and
    // reappear.
    private readonly HashSet<BackupName> _rejected = [];

    // Backups that appeared only in a later listing of the destination, with a higher sequence number than any in this
    // process's first listing.
    private readonly HashSet<BackupName> _listedLate = [];
    private long _highestListedFirst;
    private long _highestSequence;
    private bool _hasListed;
    private bool _hasReportedUnlisted;

    private enum State
    {
        /// <summary>Listed, but not read by this process.</summary>
        Unread,

        Verified,

        /// <summary>
        /// Failed verification. The fault may be temporary, so the file is deleted only when it is past its retention.
        /// </summary>
        Suspect,

        /// <summary>Failed its first verification or is past its retention, and is to be deleted.</summary>
        Discarded,
    }

    /// <summary>The <see cref="ListingSummary"/> of the last successful listing. It lacks most log files.</summary>
    public IReadOnlyList<string> Files { get; private set; } = [];

    /// <summary>The verified backup with the highest number, or null.</summary>
    public BackupName? Newest => In(State.Verified).FirstOrDefault();

    /// <summary>The backup that this process saved last, or null. It may have disappeared since.</summary>
    public BackupName? LastSaved { get; private set; }

    /// <summary>All backups that are not discarded, newest first.</summary>
    public IReadOnlyList<BackupName> Kept => In(State.Unread, State.Verified, State.Suspect);

    /// <summary>Discarded backups that are still listed, newest first.</summary>
    public IReadOnlyList<BackupName> Discarded => In(State.Discarded);

    /// <summary>Whether a backup that failed verification is still there.</summary>
    public bool HasSuspects => _backups.ContainsValue(State.Suspect);

    /// <summary>Called with each backup that is found to be the newest intact one, and its size.</summary>
    public Action<BackupName, long> Found { get; set; } = static (_, _) => { };

    /// <summary>Whether this process has read the backup successfully, and it still exists.</summary>
    public bool IsVerified(BackupName backup) => _backups.GetValueOrDefault(backup) == State.Verified;

    /// <summary>Lists the destination. If that fails, an earlier listing remains in use.</summary>
    /// <exception cref="IOException">No listing has succeeded yet, so the next number is unknown.</exception>
    public async Task RefreshAsync(CancellationToken cancellation)
    {
        try
        {
            Files = (await SummarizeAsync(cancellation).ConfigureAwait(false)).Names();
        }
        catch (Exception error) when (_hasListed && !cancellation.IsCancellationRequested)
        {
            log.WithError(error).Warning("failed to list the backups; continuing with the known ones");
            return;
        }
        _highestSequence = Math.Max(_highestSequence, owner.NextSequence(Files) - 1);
        WarnOfOtherClusters();
        IReadOnlyList<BackupName> listed = owner.BackupsIn(Files);
        if (!_hasListed)
            (_hasListed, _highestListedFirst) = (true, listed.Count > 0 ? _highestSequence : long.MaxValue);
        _listedLate.UnionWith(
            listed.Where(backup => backup.Sequence > _highestListedFirst && !_backups.ContainsKey(backup)));
        foreach (BackupName backup in listed)
            _backups.TryAdd(backup, _rejected.Contains(backup) ? State.Discarded : State.Unread);
        foreach (BackupName unlisted in _backups.Keys.Except(listed).ToArray())
        {
            if (!IsVerified(unlisted) || !await ExistsAsync(unlisted, cancellation).ConfigureAwait(false))
                _backups.Remove(unlisted);
        }
    }

    /// <summary>Reads backups, newest first, until one is intact. That one is then <see cref="Newest"/>.</summary>
    /// <param name="again">Ignore the results of earlier reads.</param>
    /// <param name="cancellation">Cancels the reads.</param>
    public async Task FindNewestAsync(bool again, CancellationToken cancellation)
    {
        foreach (BackupName backup in Kept)
        {
            if (!again && _backups[backup] != State.Unread)
            {
                if (IsVerified(backup))
                    return;
            }
            else if (await TryVerifyAsync(backup, cancellation).ConfigureAwait(false) is { } bytes)
            {
                Found(backup, bytes);
                return;
            }
        }
    }

    /// <summary>
    /// Returns the backups that count toward the retention. An unread backup N is verified first, unless backup N + 1
    /// shows that it was verified earlier.
    /// </summary>
    public async Task<IReadOnlySet<BackupName>> FindCountedAsync(CancellationToken cancellation)
    {
        ILookup<long, BackupName> bySequence = _backups.Keys.ToLookup(static backup => backup.Sequence);
        HashSet<BackupName> counted = [.. In(State.Verified)];
        long newest = Newest?.Sequence ?? 0;
        foreach (BackupName backup in In(State.Unread).Where(backup => backup.Sequence <= newest))
        {
            bool isVouchedFor = bySequence.Contains(backup.Sequence + 1) && bySequence[backup.Sequence].Count() == 1;
            if (isVouchedFor || await TryVerifyAsync(backup, cancellation).ConfigureAwait(false) is not null)
                counted.Add(backup);
        }
        return counted;
    }

    /// <summary>
    /// Allocates the sequence number of the next backup. It skips a number unless the previous backup is verified.
    /// </summary>
    public long NextSequence() => _highestSequence += _highestSequence == (Newest?.Sequence ?? 0) ? 1 : 2;

    /// <summary>Records a backup that was just saved and verified.</summary>
    public void Add(BackupName backup)
    {
        _backups[LastSaved = backup] = State.Verified;
        _rejected.Clear();
        _highestListedFirst = long.MaxValue;
    }

    /// <summary>Records a backup whose commit or first verification failed, and discards it.</summary>
    public void Reject(BackupName backup)
    {
        _rejected.Add(backup);
        Discard(backup);
    }

    /// <summary>Marks a backup for deletion. It no longer counts, even if the deletion fails.</summary>
    public void Discard(BackupName backup) => _backups[backup] = State.Discarded;

    /// <summary>
    /// Lists the files that this member may prune, and one file of each other cluster that uses its name. The other
    /// current members prune their own files.
    /// </summary>
    private Task<ListingSummary> SummarizeAsync(CancellationToken cancellation)
    {
        HashSet<string> members = [.. (plan.ClusterMembers?.Invoke() ?? []).Select(BackupName.Clean)];
        HashSet<ulong> clusters = [];
        return ListingSummary.ReadAsync(target, Includes, time, cancellation);

        bool Includes(BackupName name) => name.Cluster == owner.Cluster
            ? owner.Owns(name) || name.History != owner.History || !members.Contains(name.Member)
            : name.Member == owner.Member && clusters.Add(name.Cluster);
    }

    private BackupName[] In(params State[] states) =>
    [
        .. _backups.Where(pair => Array.IndexOf(states, pair.Value) >= 0).Select(static pair => pair.Key)
            .OrderByDescending(static backup => (backup.Sequence, backup.Revision, backup.Time)),
    ];

    private async Task<long?> TryVerifyAsync(BackupName backup, CancellationToken cancellation)
    {
        try
        {
            if (backup != LastSaved && IsUnknownToLog(backup))
                throw new IOException($"the archived log cannot continue {backup}, which an earlier listing lacked");
            (long stored, long bytes) = await BackupVerifier
                .VerifyAsync(target, backup, default, plan.Lanes, cancellation).ConfigureAwait(false);
            // A backup is a database, whose size is a multiple of 512 bytes, followed by a SHA-256. The size check
            // rejects other files that end in a valid checksum.
            if (bytes % 512 != SHA256.HashSizeInBytes)
                throw new IOException($"{backup} was read back with {bytes} bytes, which is not the size of a backup");
            _backups[backup] = State.Verified;
            return stored;
        }
        catch (Exception error) when (!cancellation.IsCancellationRequested)
        {
            _backups[backup] = State.Suspect;
            log.WithFile(backup).WithError(error).Warning("an existing backup failed verification and does not count");
            return null;
        }
    }

    /// <summary>
    /// Returns whether log files were archived while this backup was missing from the listing. The names of such files
    /// contain an older backup's sequence number, so a restore from this backup rejects them. This backup therefore
    /// must not replace the older backup that the files continue.
    /// </summary>
    private bool IsUnknownToLog(BackupName backup)
    {
        IReadOnlyList<ArchiveFileName> files = owner.SegmentsIn(Files);
        // Ignore log files dated in the future. Their times never decrease, so after the clock was set back they do not
        // show whether a file was written before or after the backup.
        DateTimeOffset now = WallClock.Now(time);
        return (files.Count > 0 && _listedLate.Contains(backup)) || files.Any(file =>
            file.Chain.Time < backup.Time && file.Time > backup.Time && file.Time <= now
            && file.After < backup.Sequence);
    }

    private async Task<bool> ExistsAsync(BackupName unlisted, CancellationToken cancellation)
    {
        try
        {
            await foreach (ReadOnlyMemory<byte> _ in target.ReadAsync(unlisted.ToString(), cancellation)
                .ConfigureAwait(false))
            {
                if (!_hasReportedUnlisted)
                {
                    log.WithFile(unlisted).Warning(
                        "the destination's listing lacks an existing backup; unlisted files cannot be found "
                        + "or removed after a restart");
                }
                return _hasReportedUnlisted = true;
            }
        }
        catch (Exception error) when (!cancellation.IsCancellationRequested)
        {
            log.WithFile(unlisted).WithError(error).Warning("a backup has disappeared from the destination");
        }
        return false;
    }

    private void WarnOfOtherClusters()
    {
        foreach (ulong other in owner.OthersIn(Files).Where(_otherClusters.Add))
        {
            log.Warning(
                "cluster {OtherClusterId:x} has backups of a member {Name} in the same place as this cluster "
                + "{ClusterId:x}; they are left alone",
                other, owner.Member, owner.Cluster);
        }
    }
}
