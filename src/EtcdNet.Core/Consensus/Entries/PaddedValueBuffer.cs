using System.Buffers;
using EtcdNet.Memory;

namespace EtcdNet.Core.Consensus.Entries;

/// <summary>
/// Holds a large value with headroom and tailroom, so that a log entry can be built around it without a copy. The value
/// is written once, before it is shared, and never changes. The array is not pooled, because the entry, the store and
/// watchers may keep it indefinitely.
/// </summary>
internal sealed class PaddedValueBuffer : MemoryManager<byte>
{
    private readonly byte[] _bytes;
    private readonly int _start;
    private readonly int _length;
    private int _claimed;

    /// <param name="before">The headroom in bytes.</param>
    /// <param name="value">The value to copy into the buffer.</param>
    /// <param name="behind">The tailroom in bytes.</param>
    public PaddedValueBuffer(int before, in ReadOnlySequence<byte> value, int behind)
    {
        (_start, _length) = (before, checked((int)value.Length));
        // Zeroing the array would cost as much as the copy.
        _bytes = LargeObjects.NewBytes(checked(before + _length + behind));
        value.CopyTo(_bytes.AsSpan(_start, _length));
    }

    /// <summary>
    /// Writes a prefix and a suffix around the value. Returns false if they do not fit, or if an earlier call
    /// succeeded, because its result must not change.
    /// </summary>
    /// <param name="before">The prefix.</param>
    /// <param name="behind">The suffix.</param>
    /// <param name="whole">The prefix, value and suffix as one block.</param>
    public bool TryEnclose(ReadOnlySpan<byte> before, ReadOnlySpan<byte> behind, out ReadOnlyMemory<byte> whole)
    {
        whole = default;
        if (before.Length > _start || behind.Length > _bytes.Length - _start - _length || Interlocked.Exchange(ref _claimed, 1) != 0)
            return false;
        before.CopyTo(_bytes.AsSpan(_start - before.Length));
        behind.CopyTo(_bytes.AsSpan(_start + _length));
        whole = _bytes.AsMemory(_start - before.Length, before.Length + _length + behind.Length);
        return true;
    }

    /// <inheritdoc/>
    public override Span<byte> GetSpan() => _bytes.AsSpan(_start, _length);

    /// <inheritdoc/>
    public override MemoryHandle Pin(int elementIndex = 0) => _bytes.AsMemory(_start + elementIndex, _length - elementIndex).Pin();

    /// <inheritdoc/>
    public override void Unpin()
    {
        // The handle returned by Pin unpins the array itself.
    }

    /// <inheritdoc/>
    protected override void Dispose(bool disposing)
    {
        // The garbage collector frees the array.
    }
}
