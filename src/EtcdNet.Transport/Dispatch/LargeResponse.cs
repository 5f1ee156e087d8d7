using System.Buffers;
using EtcdNet.Memory;
using EtcdNet.Runtime;
using Google.Protobuf;

namespace EtcdNet.Transport.Dispatch;

/// <summary>
/// Sends the bytes of a large message as fast as the client reads them. Serialization cannot pause, so it goes to
/// chunks first. If a full copy would not fit the memory budget, it is repeated for each section of the message.
/// </summary>
internal sealed class LargeResponse : IBufferWriter<byte>
{
    /// <summary>Smaller messages are written to the transport at once.</summary>
    public const int BytesMin = 64 << 10;

    private const int ChunkBytes = 32 << 10;

    private readonly Queue<ArraySegment<byte>> _chunks = new();
    private byte[]? _current;
    private long _position;
    private long _sectionStart;
    private long _sectionEnd;

    /// <summary>Writes a message whose prefix was already written.</summary>
    public static async Task SendAsync(GrpcCall call, IMessage message, int size, IBufferWriter<byte> destination)
    {
        MemoryReservation memory = call.Memory;
        long sectionMax = MemoryShares.Data.ResponseSection.Of(memory.Account.Budget.DataBytes);
        long section = Math.Min(size, Math.Max(2 << 20, sectionMax));
        memory.IsPacedByClient = true;
        // Most handlers have reserved this before they built the message.
        memory.Charge(Math.Max(0, size + section - memory.Bytes));
        var writer = new LargeResponse();
        while (writer._sectionEnd < size)
        {
            if (size > LongWork.ShortItemsMax * LongWork.BytesPerItem)
                await call.Lanes.Medium.EnterAsync(call.Cancellation);
            writer.SerializeNext(message, section);
            while (writer._chunks.TryDequeue(out ArraySegment<byte> chunk))
            {
                destination.Write(chunk.AsSpan());
                BoundedArrayPool.Instance.Return(chunk.Array!);
                await GrpcOutput.FlushAsync(call.Http.Response.BodyWriter, call.Cancellation).ConfigureAwait(false);
            }
        }
    }

    public void Advance(int count)
    {
        int start = (int)Math.Clamp(_sectionStart - _position, 0, count);
        int end = (int)Math.Clamp(_sectionEnd - _position, 0, count);
        _position += count;
        if (start == end)
            return;
        _chunks.Enqueue(new ArraySegment<byte>(_current!, start, end - start));
        _current = null;
    }

    public Memory<byte> GetMemory(int sizeHint = 0) => _current?.Length >= sizeHint
        ? _current
        : _current = BoundedArrayPool.Instance.Rent(Math.Max(ChunkBytes, sizeHint));

    public Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;

    private void SerializeNext(IMessage message, long bytes)
    {
        (_position, _sectionStart, _sectionEnd) = (0, _sectionEnd, _sectionEnd + bytes);
        message.WriteTo(this);
    }
}
