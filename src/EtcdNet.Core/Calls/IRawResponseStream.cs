namespace EtcdNet.Core.Calls;

/// <summary>
/// An optional capability of an <see cref="IResponseStream{T}"/>: it accepts serialized messages and leaves flushing to
/// the writer. Events shared by thousands of watchers are then serialized only once. Supports one writer at a time.
/// Calls may be mixed with <see cref="IResponseStream{T}.WriteAsync"/>.
/// </summary>
public interface IRawResponseStream
{
    /// <summary>
    /// Buffers a message that consists of <paramref name="head"/> followed by <paramref name="body"/>. The caller may
    /// reuse both when the task completes. Waits while the flow-control window is closed and the buffer is full.
    /// </summary>
    ValueTask WriteRawAsync(ReadOnlyMemory<byte> head, ReadOnlyMemory<byte> body, CancellationToken cancellation);

    /// <summary>
    /// Starts a message that is too large to buffer by writing <paramref name="head"/>. The next calls must be
    /// <see cref="WritePartAsync"/> with <paramref name="bodySize"/> bytes in total.
    /// </summary>
    ValueTask BeginRawAsync(ReadOnlyMemory<byte> head, long bodySize, CancellationToken cancellation);

    /// <summary>Writes the next part of the started message. Waits like <see cref="WriteRawAsync"/>.</summary>
    ValueTask WritePartAsync(ReadOnlyMemory<byte> part, CancellationToken cancellation);

    /// <summary>Sends the buffered data.</summary>
    ValueTask FlushAsync(CancellationToken cancellation);
}
