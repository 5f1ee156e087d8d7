using System.Runtime.InteropServices;
using EtcdNet.StateMachine.Slabs;

namespace EtcdNet.StateMachine.Mvcc.Index;

/// <summary>
/// A state of the key index that any one thread can save. It retains the pages that later writes replace, so dispose
/// it as soon as possible.
/// </summary>
public sealed class IndexImage : IDisposable
{
    /// <summary>Identifies the layout of pages and entries. Change it with them, to invalidate saved images.</summary>
    public const int Format = 2;

    private readonly Subtree _history;
    private readonly long[] _counters;
    private IndexEpoch? _epoch;

    internal IndexImage(IndexEpoch epoch, Subtree history, long keyCount, long nextHistoryId, long bytes) =>
        (_epoch, _history, _counters, Bytes) = (epoch, history, [keyCount, nextHistoryId], bytes);

    /// <summary>The approximate size of the image.</summary>
    public long Bytes { get; }

    /// <summary>Writes the image.</summary>
    public void WriteTo(IImageWriter writer)
    {
        ObjectDisposedException.ThrowIf(_epoch is null, this);
        writer.Write(MemoryMarshal.AsBytes(_counters.AsSpan()));
        TreeImage.Write(writer, _epoch, _epoch.Keys);
        TreeImage.Write(writer, _epoch, _history);
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _epoch?.Dispose();
        _epoch = null;
    }

    internal static (long KeyCount, long NextHistoryId) ReadCounters(IImageReader reader)
    {
        ReadOnlySpan<byte> counters = reader.Read();
        return (MemoryMarshal.Read<long>(counters), MemoryMarshal.Read<long>(counters[sizeof(long)..]));
    }
}
