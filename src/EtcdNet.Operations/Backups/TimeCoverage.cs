using EtcdNet.Core.Consensus.Entries;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Raft;

namespace EtcdNet.Operations.Backups;

/// <summary>
/// What the files of a history prove about its state at one time. The time in the name of a log file shows only that
/// its entries are not later. That no entry is missing takes a <see cref="TimeMark"/>. All members have the same log,
/// so the marks of one apply to the files of all.
/// </summary>
internal sealed class TimeCoverage(BackupHistory history, DateTimeOffset time)
{
    /// <summary>A restored state has every write that was acknowledged this long before the requested time.</summary>
    public static readonly TimeSpan Precision = TimeSpan.FromSeconds(1);

    // A file has all marks since the previous one. The read for a mark can be in flight while a file is written.
    private const int LaterFiles = 2;

    // Larger entries count as writes, because parsing them can need a large stack.
    private const int ParsedBytesMax = 1024;

    private readonly List<TimeMark> _marks = [];
    private readonly HashSet<ulong> _withoutEffect = [];

    /// <summary>The last entry that is known not to be later than the time.</summary>
    public ulong LastIndex { get; private set; }

    /// <summary>Reads the log files around the time. A damaged file proves nothing.</summary>
    /// <exception cref="IOException">A file cannot be read.</exception>
    public async Task ReadAsync(IBackupTarget target, CancellationToken cancellation)
    {
        foreach (RestoreSource source in history.Sources.DistinctBy(static source => source.Chain))
        {
            int later = 0;
            foreach (ArchiveFileName name in source.Log)
            {
                if (name.WrittenBy <= time)
                    LastIndex = Math.Max(LastIndex, name.Last);
                if (name.WrittenBy < time - Precision || (name.Time > time && ++later > LaterFiles)
                    || await ArchiveFiles.ReadAsync(target, name, cancellation).ConfigureAwait(false) is not { } file)
                    continue;
                _marks.AddRange(file.Marks);
                foreach (Entry entry in file.Entries)
                {
                    if (HasNoEffect(entry))
                        _withoutEffect.Add(entry.Index);
                }
            }
        }
        foreach (TimeMark mark in _marks)
            LastIndex = Math.Max(LastIndex, mark.AppliedBy <= time ? mark.Index : 0);
    }

    /// <summary>Returns whether a state provably lacks no write from before the time.</summary>
    /// <param name="index">The last entry in the state.</param>
    /// <param name="revision">Its revision.</param>
    /// <param name="members">The names of its members.</param>
    public bool Covers(ulong index, long revision, string[] members)
    {
        index = LastWithSameState(index);
        if (_marks.Exists(mark => mark.Index <= index && mark.CompleteAt >= time - Precision))
            return true;
        // Marks also notice changes of leases, users and roles, so they decide unless the log began after the time.
        if (_marks.Count > 0 && LastIndex > 0)
            return false;
        // A member applies a write before it acknowledges it. No key changed if all still had the revision afterwards.
        return index >= LastIndex && members.Length > 0 && Array.TrueForAll(members, member => history.Sources.Any(
            source => source.Backup.IsOf(member) && source.Backup.Time >= time - Precision
                && source.Backup.Revision == revision));
    }

    /// <summary>Returns whether, by some member's clock, the state at an index has a write after the time.</summary>
    public bool IsTooLate(ulong index) => _marks.Exists(mark =>
        mark.CompleteAt > time + Precision && mark.Index < index && LastWithSameState(mark.Index) < index);

    // A restart or an election in an idle period adds entries before the next mark.
    private ulong LastWithSameState(ulong index)
    {
        while (_withoutEffect.Contains(index + 1))
            index++;
        return index;
    }

    /// <summary>Whether an entry is routine work that changes no key, lease, user or role.</summary>
    public static bool HasNoEffect(Entry entry)
    {
        if (entry.Type != EntryType.Normal || entry.Data.IsEmpty)
            return true;
        return entry.Data.Length <= ParsedBytesMax && EntryReader.Read(entry.Data.Span)
            is { ClusterMemberAttrSet: not null } or { ClusterVersionSet: not null } or { V2.Path: ['/', '0', '/', ..] }
            or { Authenticate: not null } or { LeaseCheckpoint: not null } or { Compaction: not null }
            or { Alarm.Action: AlarmRequest.Types.AlarmAction.Get };
    }
}
