using EtcdNet.Protocol.Mvccpb;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.Storage.Bolt;
using Google.Protobuf;

namespace EtcdNet.Storage.Snapshots;

/// <summary>
/// The keys with a prefix at one revision of a snapshot file. The file is ordered by revision, so their records are
/// copied to a temporary file, and only their names are sorted in memory.
/// </summary>
public sealed class SnapshotKeys : IDisposable
{
    private readonly FileStream _records = ScratchFile.Create(Path.GetTempPath(), "the keys");

    // A deletion has the length 0.
    private readonly List<(byte[] Key, long Offset, int Length)> _versions = [];

    /// <summary>Further keys to look up. <see cref="Collect"/> sets those that exist at the revision.</summary>
    public Dictionary<ByteString, KeyValue?> Others { get; } = [];

    /// <summary>The IDs of the members in the collected file.</summary>
    public IReadOnlyList<ulong> Members { get; private set; } = [];

    /// <summary>The last revision after the compaction that deleted a collected key; 0 if there is none.</summary>
    public long LastDeletion { get; private set; }

    /// <summary>Verifies a file and collects its keys. Returns the revision, which is the latest by default.</summary>
    /// <exception cref="InvalidDataException">The file is damaged or does not have the revision.</exception>
    public long Collect(SnapshotFile file, ByteString prefix, long? requested)
    {
        EtcdState state = new EtcdDatabaseReader(file.OpenDatabase()).ReadState();
        state.RejectNewerSchema();
        if (file.IsPlainDatabase)
            throw new InvalidDataException("the file has no checksum; use one from 'etcdnet snapshot save'");
        file.VerifyChecksum();
        Members = [.. state.Small.Members.Select(static member => member.ID)];
        long oldest = Math.Max(1, state.Small.CompactRevision), newest = oldest;
        Revision previous = default;
        foreach (BoltPair row in file.BeginPass("reading the snapshot").Pairs("key"))
        {
            Revision revision = KeyRows.Parse(row.Key.Span, out bool isTombstone);
            KeyValue pair = SnapshotUsage.Parse(revision, row.Value.Span);
            ByteString key = pair.Key;
            newest = Math.Max(newest, revision.Main);
            // An empty put only bumps the revision.
            if (row.Value.IsEmpty && !isTombstone)
                continue;
            // The checksum does not reveal damage that happened before the snapshot was saved.
            if (key.IsEmpty || revision == previous || (!isTombstone && pair.ModRevision != revision.Main))
                throw new InvalidDataException($"the database is damaged at revision {revision}");
            previous = revision;
            if (revision.Main > requested)
                continue;
            if (Others.ContainsKey(key))
                Others[key] = isTombstone ? null : pair;
            if (!key.Span.StartsWith(prefix.Span))
                continue;
            if (isTombstone && revision.Main > oldest)
                LastDeletion = revision.Main;
            _versions.Add((key.ToByteArray(), _records.Position, isTombstone ? 0 : row.Value.Length));
            _records.Write(row.Value.Span);
        }
        if (requested < oldest || requested > newest)
            throw new InvalidDataException($"the snapshot has only the revisions {oldest} to {newest}");
        _versions.Sort(static (a, b) =>
            a.Key.AsSpan().SequenceCompareTo(b.Key) is not 0 and var order ? order : b.Offset.CompareTo(a.Offset));
        return requested ?? newest;
    }

    /// <summary>Returns the collected keys in order.</summary>
    public async IAsyncEnumerable<KeyValue> ReadAsync()
    {
        for (int i = 0; i < _versions.Count; i++)
        {
            (byte[] key, long offset, int length) = _versions[i];
            if (length == 0 || (i > 0 && key.AsSpan().SequenceEqual(_versions[i - 1].Key)))
                continue;
            yield return ReadAt(offset, length);
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _records.Dispose();

    private KeyValue ReadAt(long offset, int length)
    {
        byte[] record = new byte[length];
        _records.Position = offset;
        _records.ReadExactly(record);
        return KeyValue.Parser.ParseFrom(record);
    }
}
