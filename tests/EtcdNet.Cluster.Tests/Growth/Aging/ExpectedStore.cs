using EtcdNet.Protocol.Mvccpb;
using Google.Protobuf;

namespace EtcdNet.Cluster.Tests.Growth.Aging;

/// <summary>The versions of keys that every member must have. Not thread-safe.</summary>
internal sealed class ExpectedStore
{
    /// <summary>The header of a record in the store. The data format fixes it, and the padding to 8 bytes.</summary>
    private const int RecordHeaderBytes = 36;

    private readonly SortedDictionary<string, List<Change>> _keys = new(StringComparer.Ordinal);

    public long Revision { get; private set; } = 1;

    /// <summary>The size in use that a member must report.</summary>
    public long BytesInUse => _keys.Values.Sum(static changes => changes.Sum(static change => change.StoredBytes));

    /// <summary>Begins the revision that the next changes belong to.</summary>
    public void Advance() => Revision++;

    public void Put(string key, ByteString value)
    {
        if (!_keys.TryGetValue(key, out List<Change>? changes))
            _keys[key] = changes = [];
        KeyValue? previous = changes is [.., { IsDeletion: false } last] ? last.Pair : null;
        changes.Add(new Change(Revision, new KeyValue
        {
            Key = ByteString.CopyFromUtf8(key), Value = value, ModRevision = Revision,
            CreateRevision = previous?.CreateRevision ?? Revision, Version = (previous?.Version ?? 0) + 1,
        }));
    }

    public void Delete(string prefix)
    {
        foreach ((string key, List<Change> changes) in _keys)
        {
            if (key.StartsWith(prefix, StringComparison.Ordinal) && !changes[^1].IsDeletion)
                changes.Add(new Change(Revision, new KeyValue { Key = changes[^1].Pair.Key }));
        }
    }

    /// <summary>Keeps what a read at the revision needs, and the deletions of exactly that revision.</summary>
    public void Compact(long revision)
    {
        foreach ((string key, List<Change> changes) in _keys.ToArray())
        {
            int visible = changes.FindLastIndex(change => change.Revision <= revision);
            if (visible < 0)
                continue;
            bool isGone = changes[visible].IsDeletion && changes[visible].Revision < revision;
            changes.RemoveRange(0, isGone ? visible + 1 : visible);
            if (changes.Count == 0)
                _keys.Remove(key);
        }
    }

    /// <summary>Returns the pairs that exist at a revision, in the order of their keys.</summary>
    public KeyValue[] At(long revision) =>
    [
        .. _keys.Values.Select(changes => changes.FindLast(change => change.Revision <= revision))
            .Where(static change => change is { IsDeletion: false }).Select(static change => change!.Pair),
    ];

    private sealed record Change(long Revision, KeyValue Pair)
    {
        public bool IsDeletion => Pair.Version == 0;

        public long StoredBytes { get; } = (RecordHeaderBytes + Pair.CalculateSize() + 7) & ~7;
    }
}
