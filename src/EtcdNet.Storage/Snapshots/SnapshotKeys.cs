using EtcdNet.Protocol.Mvccpb;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.Storage.Bolt;
using Google.Protobuf;

namespace EtcdNet.Storage.Snapshots;

/// <summary>The keys with a prefix at one revision of a snapshot file, which is ordered by revision.</summary>
public sealed class SnapshotKeys : IDisposable
{
    // A deletion has only its key.
    private readonly KeySorter _versions = new();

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
            _versions.Add(isTombstone ? new KeyValue { Key = key } : pair);
        }
        if (requested < oldest || requested > newest)
            throw new InvalidDataException($"the snapshot has only the revisions {oldest} to {newest}");
        return requested ?? newest;
    }

    /// <summary>Returns the collected keys in order.</summary>
    public IEnumerable<KeyValue> Read() =>
        _versions.Read().Select(static latest => latest.Pair).Where(static pair => pair.ModRevision > 0);

    /// <inheritdoc/>
    public void Dispose() => _versions.Dispose();
}
