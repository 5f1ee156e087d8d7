using System.Buffers;
using System.Globalization;
using EtcdNet.Memory;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Raft;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Progress;
using EtcdNet.Storage.WriteAhead;
using Google.Protobuf;

namespace EtcdNet.Storage.Etcd;

/// <summary>Reads the WAL of a stopped etcd without modifying it. A torn write at the end is ignored.</summary>
public sealed class EtcdWalReader
{
    private const int HexDigits = 16;
    private static readonly SearchValues<char> s_hex = SearchValues.Create("0123456789abcdef");

    private readonly IDisk _disk;
    private readonly string _directory;
    private readonly (string Name, ulong Sequence, ulong FirstIndex)[] _files;

    // The commit index that Summarize found, or 0 if it is not above the index of the newest snapshot.
    private ulong _commitAfterSnapshot;

    /// <summary>Lists the WAL files in a directory.</summary>
    /// <exception cref="DataDirectoryException">The directory has no WAL, or a file is missing.</exception>
    public EtcdWalReader(IDisk disk, string directory)
    {
        (_disk, _directory) = (disk, directory);
        _files = [.. disk.List(directory).Where(IsFile).Select(static name => (name, ParseHex(name, 0), ParseHex(name, HexDigits + 1)))];
        if (_files.Length == 0)
            throw new DataDirectoryException($"{directory} does not contain an etcd WAL");
        for (int i = 1; i < _files.Length; i++)
        {
            if (_files[i].Sequence != _files[i - 1].Sequence + 1)
                throw new DataDirectoryException($"the log of etcd in {directory} has a gap: {_files[i].Name} follows {_files[i - 1].Name}. {RecoveryHints.Text}");
        }
    }

    /// <summary>Receives the progress of each pass over the WAL; may be null.</summary>
    public ProgressMeter? Progress { get; init; }

    /// <summary>
    /// Returns whether a name is an etcd WAL file name: a sequence number and a first index, each in 16 hexadecimal
    /// digits.
    /// </summary>
    public static bool IsFile(string name) =>
        name.Length == (2 * HexDigits) + 5 && name[HexDigits] == '-' && name.EndsWith(".wal", StringComparison.Ordinal)
        && name.AsSpan(0, HexDigits).IndexOfAnyExcept(s_hex) < 0 && name.AsSpan(HexDigits + 1, HexDigits).IndexOfAnyExcept(s_hex) < 0;

    /// <summary>
    /// Scans the WAL and returns everything except its entries. etcd's checksums do not cover the record type, so a
    /// corrupted type is detected by checking for impossible sequences of records.
    /// </summary>
    /// <exception cref="WalCorruptedException">The WAL is corrupt.</exception>
    public EtcdWalSummary Summarize()
    {
        EtcdWalRecords records = RecordsFrom(0);
        WalMetadata? metadata = null;
        HardState state = default;
        ulong last = 0;
        var snapshots = new List<WalSnapshotMark>();
        EtcdWalRecordType before = default;
        records.Visit((type, data) =>
        {
            if ((type == EtcdWalRecordType.Metadata) != (before == EtcdWalRecordType.Checksum))
                throw records.Damaged("a metadata record is missing or is not at the start of a file");
            before = type;
            if (type == EtcdWalRecordType.Metadata)
                metadata = Agreed(metadata, Parse(Metadata.Parser, data, records), records);
            else if (type == EtcdWalRecordType.State)
                state = Advanced(state, ReadState(Parse(Protocol.Raftpb.HardState.Parser, data, records)), records);
            else if (type == EtcdWalRecordType.Entry)
                last = Uncommitted(ReadEntry(data, records).Index, state, records);
            else if (type == EtcdWalRecordType.Snapshot)
                snapshots.Add(ReadMark(data, records));
        });
        if (metadata is not { } identity)
            throw records.Damaged("it has no metadata record");
        // Ignore snapshots above the commit index. They were never installed: etcd stopped after writing the snapshot
        // record and before writing the hard state.
        var summary = new EtcdWalSummary(identity, state, [.. snapshots.Where(mark => mark.Index <= state.Commit)], last, records.IsTorn);
        if (summary.Snapshots.Any(mark => mark.Term > state.Term))
            throw records.Damaged($"it refers to a snapshot with a term higher than its last term {state.Term}");
        _commitAfterSnapshot = state.Commit > summary.NewestSnapshot.Index ? state.Commit : 0;
        return state.Commit <= summary.LastIndex ? summary : throw records.Damaged($"it ends at entry {summary.LastIndex}, but entry {state.Commit} was committed");
    }

    /// <summary>
    /// Reads the entries after a snapshot. An entry with a repeated index replaces the earlier entry and all entries
    /// after it.
    /// </summary>
    /// <param name="after">One of the snapshots in the summary.</param>
    /// <param name="isNeeded">Selects the entries whose data is loaded. The others have empty data.</param>
    /// <exception cref="WalCorruptedException">The WAL is corrupt.</exception>
    /// <exception cref="DataDirectoryException">The WAL starts after the snapshot.</exception>
    public IReadOnlyList<Entry> ReadEntries(WalSnapshotMark after, EntryFilter isNeeded)
    {
        int first = Array.FindLastIndex(_files, file => file.FirstIndex <= after.Index);
        if (first < 0)
            throw new DataDirectoryException(
                $"the log of etcd in {_directory} begins at entry {_files[0].FirstIndex}, but the entries after "
                + $"{after.Index} are needed. {RecoveryHints.Text}");
        EtcdWalRecords records = RecordsFrom(first);
        var entries = new List<Entry>();
        ulong termThere = 0;
        records.Visit((type, data) =>
        {
            if (type == EtcdWalRecordType.Snapshot)
            {
                // If the log had no matching entry at the snapshot's index, the snapshot came from the leader and
                // replaced the log, including any entries after that index.
                if (ReadMark(data, records) == after && termThere != after.Term)
                    entries.Clear();
                return;
            }
            if (type != EtcdWalRecordType.Entry)
                return;
            Entry entry = ReadEntry(data, records);
            if (entry.Index <= after.Index)
            {
                termThere = entry.Index == after.Index ? entry.Term : 0;
                entries.Clear();
                return;
            }
            ulong place = entry.Index - after.Index - 1;
            if (place > (ulong)entries.Count)
                throw records.Damaged($"entry {entry.Index} follows entry {after.Index + (ulong)entries.Count}");
            entries.RemoveRange((int)place, entries.Count - (int)place);
            entries.Add(isNeeded(entry.Type, entry.Index, entry.Data.Span) ? entry : entry with { Data = default });
        });
        ulong last = after.Index + (ulong)entries.Count;
        if (last < _commitAfterSnapshot)
            throw records.Damaged($"entry {_commitAfterSnapshot} was committed, but the entries end at {last}");
        return entries;
    }

    private EtcdWalRecords RecordsFrom(int file) =>
        new(_disk, [.. _files.Skip(file).Select(known => Path.Combine(_directory, known.Name))], Progress);

    private static ulong ParseHex(string name, int from) =>
        ulong.Parse(name.AsSpan(from, HexDigits), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture);

    private static WalMetadata Agreed(WalMetadata? known, Metadata read, EtcdWalRecords records)
    {
        var metadata = new WalMetadata(read.NodeID, read.ClusterID);
        return known is null || known == metadata ? metadata : throw records.Damaged("its files belong to different members");
    }

    private static ulong Uncommitted(ulong index, HardState known, EtcdWalRecords records) =>
        index > known.Commit ? index : throw records.Damaged($"entry {index} is replaced, but was committed");

    private static HardState Advanced(HardState known, HardState next, EtcdWalRecords records) =>
        next.Term > 0 && next.Term >= known.Term && next.Commit >= known.Commit
            ? next : throw records.Damaged($"term {next.Term} with commit index {next.Commit} follows term {known.Term} with {known.Commit}");

    private static HardState ReadState(Protocol.Raftpb.HardState state) => new(state.Term, state.Vote, state.Commit);

    private static WalSnapshotMark ReadMark(ReadOnlySpan<byte> data, EtcdWalRecords records)
    {
        Protocol.Walpb.Snapshot mark = Parse(Protocol.Walpb.Snapshot.Parser, data, records);
        return new WalSnapshotMark(mark.Index, mark.Term);
    }

    private static T Parse<T>(MessageParser<T> parser, ReadOnlySpan<byte> data, EtcdWalRecords records)
        where T : IMessage<T>
    {
        try
        {
            return LargeObjects.Create(data.Length, data, all => parser.ParseFrom(all));
        }
        catch (InvalidProtocolBufferException error)
        {
            throw records.Damaged(
                $"a record is not a valid {parser.GetType().GenericTypeArguments[0].Name}: {error.Message}");
        }
    }

    private static Entry ReadEntry(ReadOnlySpan<byte> bytes, EtcdWalRecords records)
    {
        Protocol.Raftpb.Entry read = Parse(Protocol.Raftpb.Entry.Parser, bytes, records);
        var entry = new Entry((EntryType)read.Type, read.Term, read.Index, read.Data.Memory);
        if (entry.Index == 0 || entry.Type is < EntryType.Normal or > EntryType.ConfChangeV2)
            throw records.Damaged($"entry {entry.Index} is of type {entry.Type}");
        return entry.Type == EntryType.Normal || !entry.Data.IsEmpty ? entry : throw records.Damaged(
            $"entry {entry.Index} is a membership change without data");
    }
}

/// <summary>Returns whether the data of a WAL entry should be loaded.</summary>
public delegate bool EntryFilter(EntryType type, ulong index, ReadOnlySpan<byte> data);

/// <summary>The contents of an etcd WAL other than its entries.</summary>
/// <param name="Metadata">The member and cluster IDs.</param>
/// <param name="HardState">The term, vote and commit index.</param>
/// <param name="Snapshots">The committed snapshots in WAL order. A complete WAL starts with one at index 0.</param>
/// <param name="LastEntry">The index of the last entry.</param>
/// <param name="IsTorn">Whether the last write was interrupted. Such a write was never acknowledged.</param>
public sealed record EtcdWalSummary(WalMetadata Metadata, HardState HardState, IReadOnlyList<WalSnapshotMark> Snapshots, ulong LastEntry, bool IsTorn)
{
    /// <summary>The committed snapshot with the highest index.</summary>
    public WalSnapshotMark NewestSnapshot => Snapshots.DefaultIfEmpty().MaxBy(static mark => mark.Index);

    /// <summary>
    /// The last index of the log: the index of the last entry, or of a snapshot that replaced the entries.
    /// </summary>
    public ulong LastIndex => Math.Max(LastEntry, NewestSnapshot.Index);
}
