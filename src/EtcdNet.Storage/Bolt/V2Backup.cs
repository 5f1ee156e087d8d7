using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.V2;
using Google.Protobuf;

namespace EtcdNet.Storage.Bolt;

/// <summary>
/// Keeps the v2 store in a saved snapshot, in places that etcd ignores. A store with data goes into an extra bucket.
/// For an empty store, only its v2 index (the counter of v2 changes) is kept, in the sequence number of the <c>meta</c>
/// bucket: replaying an archived log needs the index, and the file still has the same buckets and rows as etcd's.
/// </summary>
/// <remarks>
/// The first row of the bucket holds the applied index and term, and the other rows hold the store in chunks. etcd
/// keeps the bucket when it runs on a restored file, so a bucket from another index or term is stale and is ignored.
/// </remarks>
public static class V2Backup
{
    private const string BucketName = "etcdnet_v2";
    private const string MetaName = "meta";
    private const int ChunkBytes = 1 << 20;

    // The meta bucket's sequence number holds two flags, and the v2 index in the bits above them. "Known": the snapshot
    // records the v2 store. "Used": a v2 client has written to the store.
    private const ulong KnownFlag = 1;
    private const ulong UsedFlag = 2;
    private const int FlagBits = 2;

    /// <summary>Returns the serialized form of an empty v2 store that no client has written to.</summary>
    public static V2Image Empty() => ImageOf(V2Store.Load(default), isUsed: false);

    /// <summary>
    /// Serializes a v2 store. The result is marked as used (written to by a v2 client) if <paramref name="isUsed"/> is
    /// true or the store has data.
    /// </summary>
    public static V2Image ImageOf(V2Store store, bool isUsed) => new()
    {
        Store = UnsafeByteOperations.UnsafeWrap(store.Save()),
        Used = isUsed || store.HasData,
        HasData = store.HasUserData,
    };

    /// <summary>Adds the v2 store of a state to the buckets of its database.</summary>
    internal static IEnumerable<BoltBucket> AddTo(BoltBucket[] buckets, PinnedState state)
    {
        if (state.V2 is not { Unknown: false } image)
            return buckets;
        // The image's HasData ignores empty directories. A backup must keep them, so check the store itself too.
        if (image.HasData || V2Store.Load(image.Store.Memory) is not { HasData: false } empty)
            return [.. buckets, new BoltBucket(BucketName, Rows(state, image.Store.Memory))];
        ulong sequence = (empty.Index << FlagBits) | KnownFlag | (image.Used ? UsedFlag : 0);
        return buckets.Select(bucket => bucket.Name == MetaName ? bucket with { Sequence = sequence } : bucket);
    }

    /// <summary>Reads the v2 store of a saved snapshot. Returns null if the snapshot does not record one.</summary>
    /// <exception cref="InvalidDataException">The store is corrupt.</exception>
    internal static V2Image? Read(BoltDatabase database, EtcdState state)
    {
        byte[] position = Position(state.Index, state.Term);
        if (database.Pairs(BucketName).Take(1).Any(row => row.Value.Span.SequenceEqual(position)))
            return ImageOf(V2Store.Load(ReadChunks(database)), isUsed: true);
        ulong sequence = database.SequenceOf(MetaName);
        if ((sequence & KnownFlag) == 0)
            return null;
        V2Store store = V2Store.Load(default);
        store.ResetIndex(sequence >> FlagBits);
        return ImageOf(store, (sequence & UsedFlag) != 0);
    }

    private static byte[] ReadChunks(BoltDatabase database)
    {
        using var json = new MemoryStream();
        foreach (BoltPair row in database.Pairs(BucketName).Skip(1))
            json.Write(row.Value.Span);
        return json.Length > 0
            ? json.ToArray()
            : throw new InvalidDataException($"the database is damaged: bucket {BucketName} has no v2 store");
    }

    private static IEnumerable<BoltPair> Rows(PinnedState state, ReadOnlyMemory<byte> json)
    {
        ulong row = 0;
        yield return new BoltPair(KeyRows.BigEndian(row), Position(state.AppliedIndex, state.AppliedTerm));
        for (int offset = 0; offset < json.Length; offset += ChunkBytes)
        {
            ReadOnlyMemory<byte> chunk = json.Slice(offset, Math.Min(ChunkBytes, json.Length - offset));
            yield return new BoltPair(KeyRows.BigEndian(++row), chunk);
        }
    }

    private static byte[] Position(ulong index, ulong term) =>
        [.. KeyRows.BigEndian(index), .. KeyRows.BigEndian(term)];
}
