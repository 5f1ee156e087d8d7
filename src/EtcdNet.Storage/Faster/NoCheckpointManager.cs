using System.Globalization;
using System.Text;
using FASTER.core;

namespace EtcdNet.Storage.Faster;

/// <summary>
/// Replaces FASTER's checkpoint files, which EtcdNet does not use. A checkpoint consists of the flushed hybrid log and
/// a manifest. This class builds the metadata for FASTER's recovery in memory, from the manifest.
/// </summary>
internal sealed class NoCheckpointManager : ICheckpointManager
{
    /// <summary>The size of FASTER's hash index, which is not used for lookups.</summary>
    internal const long IndexBuckets = 16;

    private const long BucketBytes = 64;

    private Guid _token;
    private byte[]? _metadata;
    private byte[]? _indexMetadata;

    /// <summary>
    /// Prepares the recovery of a log [begin, tail) that is completely on the device, and returns the token of both the
    /// log checkpoint and the index checkpoint. The latter is an empty index at the head address. Without it, FASTER
    /// would read the entire log to rebuild its index.
    /// </summary>
    internal Guid Offer(long beginAddress, long headAddress, long tailAddress)
    {
        var info = default(HybridLogRecoveryInfo);
        info.Initialize(Guid.NewGuid(), 1);
        info.nextVersion = 2;
        info.flushedLogicalAddress = tailAddress;
        info.startLogicalAddress = tailAddress;
        info.finalLogicalAddress = tailAddress;
        info.headAddress = headAddress;
        info.beginAddress = beginAddress;
        _token = info.guid;
        _metadata = info.ToByteArray();
        _indexMetadata = EmptyIndex(_token, headAddress);
        return _token;
    }

    public byte[]? GetLogCheckpointMetadata(Guid logToken, DeltaLog deltaLog, bool scanDelta = false, long recoverTo = -1) =>
        logToken == _token ? _metadata : null;

    public void OnRecovery(Guid indexToken, Guid logToken) => _metadata = null;

    public IEnumerable<Guid> GetLogCheckpointTokens() => [];

    public IEnumerable<Guid> GetIndexCheckpointTokens() => [];

    public byte[]? GetIndexCheckpointMetadata(Guid indexToken) => indexToken == _token ? _indexMetadata : null;

    public void InitializeIndexCheckpoint(Guid indexToken) => throw NotUsed();

    public void InitializeLogCheckpoint(Guid logToken) => throw NotUsed();

    public void CommitIndexCheckpoint(Guid indexToken, byte[] commitMetadata) => throw NotUsed();

    public void CommitLogCheckpoint(Guid logToken, byte[] commitMetadata) => throw NotUsed();

    public void CommitLogIncrementalCheckpoint(Guid logToken, long version, byte[] commitMetadata, DeltaLog deltaLog) => throw NotUsed();

    public void CheckpointVersionShift(long oldVersion, long newVersion) => throw NotUsed();

    public IDevice GetIndexDevice(Guid indexToken) => new NullDevice();

    public IDevice GetSnapshotLogDevice(Guid token) => throw NotUsed();

    public IDevice GetSnapshotObjectLogDevice(Guid token) => throw NotUsed();

    public IDevice? GetDeltaLogDevice(Guid token) => null;

    public void Purge(Guid token)
    {
    }

    public void PurgeAll()
    {
    }

    public void Dispose()
    {
    }

    /// <summary>
    /// Returns an index checkpoint's metadata in version 1 of FASTER's file format. If FASTER rejects it, recovery
    /// still succeeds, but reads the entire log.
    /// </summary>
    private static byte[] EmptyIndex(Guid token, long address)
    {
        // The index's buckets and bytes, the overflow table's bytes and buckets, and the first and last address.
        long[] fields = [IndexBuckets, IndexBuckets * BucketBytes, 0, 0, address, address];
        byte[] id = token.ToByteArray();
        long checksum = BitConverter.ToInt64(id, 0) ^ BitConverter.ToInt64(id, 8);
        foreach (long field in fields)
            checksum ^= field;
        return Encoding.ASCII.GetBytes(
            string.Create(CultureInfo.InvariantCulture, $"1\n{checksum}\n{token}\n{string.Join('\n', fields)}\n"));
    }

    private static InvalidOperationException NotUsed() => new("FASTER's own checkpoints are not used");
}
