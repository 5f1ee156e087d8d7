using System.Buffers;

namespace EtcdNet.Storage.WriteAhead;

/// <summary>
/// Collects the final WAL frames that are not known to be durable. That is usually the last batch, and nothing after a
/// clean shutdown or a kill. After a failed sync, such frames exist only in the page cache and no later sync writes
/// them, so recovery rewrites them.
/// </summary>
internal sealed class WalUnsyncedTail
{
    private readonly ArrayBufferWriter<byte> _bytes = new();
    private long _syncedEnd;

    /// <summary>The segment offset at which <see cref="Bytes"/> starts.</summary>
    internal long Start { get; private set; }

    /// <summary>A copy of the frames as they were read. The page cache may have evicted them since.</summary>
    internal ReadOnlySpan<byte> Bytes => _bytes.WrittenSpan;

    /// <summary>Starts a new segment.</summary>
    /// <param name="proven">The offset before which the segment is known to be durable.</param>
    internal void BeginSegment(long proven)
    {
        _bytes.ResetWrittenCount();
        _syncedEnd = proven;
    }

    /// <summary>
    /// Adds the next valid frame. Each frame records how far the segment was synced when it was written, so the frames
    /// collected so far are dropped if they all lie before that offset.
    /// </summary>
    internal void Add(long offset, ReadOnlySpan<byte> frame)
    {
        _syncedEnd = Math.Max(_syncedEnd, WalFrame.SyncedBefore(frame));
        if (Start + _bytes.WrittenCount <= _syncedEnd)
            _bytes.ResetWrittenCount();
        if (offset + frame.Length <= _syncedEnd)
            return;
        if (_bytes.WrittenCount == 0)
            Start = offset;
        _bytes.Write(frame);
    }
}
