using System.Buffers;
using System.IO.Pipelines;
using EtcdNet.Memory;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Api.Http;

/// <summary>Buffers the messages of a request body within the memory budget. Not thread-safe.</summary>
/// <remarks>
/// A message reserves nothing until more than <see cref="HeadBytes"/> have arrived, so announcing a length has no
/// effect. It then reserves all that it can need at once, because partial reservations would wait for each other.
/// A message of unknown length takes one intermediate step of <see cref="MediumBytes"/>.
/// </remarks>
/// <param name="reader">The body.</param>
/// <param name="length">The declared length of the body, if any.</param>
/// <param name="bytesMax">The size limit of a message.</param>
/// <param name="memory">Receives the reservation, which outlives this object.</param>
internal sealed class RequestBody(PipeReader reader, long? length, int bytesMax, MemoryReservation memory) : IDisposable
{
    /// <summary>The <see cref="Copies"/> for a body that becomes a JsonDocument, which indexes each token.</summary>
    public const int DocumentCopies = 16;

    // Messages up to this size need no reservation. It is also the most that is read beyond the end of a message.
    private const int SmallBytes = 4 << 10;
    private const int HeadBytes = 16 << 10;
    private const int MediumBytes = 128 << 10;

    // What the transport can buffer during a wait. The host does not set it for a WebSocket.
    private readonly long _readAheadBytes = Math.Max(memory.UnreadBytes, 64 << 10);
    private byte[] _bytes = [];
    private int _start;
    private int _end;
    private long _sessionBytes;

    public RequestBody(HttpContext context, int bytesMax)
        : this(context.Request.BodyReader, context.Request.ContentLength, bytesMax, context.Memory())
    {
    }

    /// <summary>The memory per byte of a message: its text, its parsed form, and three copies for a proposal.</summary>
    public int Copies { get; init; } = 5;

    public int BytesMax => bytesMax;

    public MemoryReservation Memory => memory;

    /// <summary>The bytes that have not been consumed; valid until the next read.</summary>
    public ReadOnlyMemory<byte> Buffered => _bytes.AsMemory(_start, _end - _start);

    /// <summary>Whether the end of the body has been read.</summary>
    public bool HasEnded { get; private set; }

    /// <summary>Reads the whole body as one message. Returns false if it exceeds the limit.</summary>
    /// <exception cref="MemoryBudgetException">The budget has no room.</exception>
    public async ValueTask<bool> TryReadAllAsync(CancellationToken cancellation)
    {
        while (!HasEnded)
        {
            if (length > bytesMax || !await TryReadMoreAsync(cancellation).ConfigureAwait(false))
            {
                memory.Resize(0);
                return false;
            }
        }
        await EndMessageAsync(Buffered.Length, parsedBytes: 0, cancellation).ConfigureAwait(false);
        return true;
    }

    /// <summary>Continues to read the current message. Returns false if it exceeds the limit.</summary>
    /// <exception cref="MemoryBudgetException">The budget has no room.</exception>
    public async ValueTask<bool> TryReadMoreAsync(CancellationToken cancellation)
    {
        ReadResult read = await reader.ReadAsync(cancellation).ConfigureAwait(false);
        if (read.IsCanceled)
            throw new OperationCanceledException(cancellation);
        if (_bytes.Length == 0 || _start > 0)
            MoveTo(SmallBytes);
        long arrived = read.Buffer.Length;
        int count = (int)Math.Min(Math.Min(arrived, SmallBytes), Math.Min(_bytes.Length, bytesMax) - _end);
        read.Buffer.Slice(0, count).CopyTo(_bytes.AsSpan(_end));
        reader.AdvanceTo(read.Buffer.GetPosition(count));
        _end += count;
        memory.AddReceived(count);
        HasEnded = read.IsCompleted && count == arrived;
        if (count > 0 || arrived == 0)
            return true;
        if (_end == bytesMax)
            return false;
        long expected = read.IsCompleted ? _end + arrived : length ?? (_end < MediumBytes ? MediumBytes : bytesMax);
        await GrowAsync(Math.Min(expected, bytesMax), cancellation).ConfigureAwait(false);
        return true;
    }

    /// <summary>Adjusts the reservation to a message that has arrived completely.</summary>
    /// <param name="bytes">The size of the message.</param>
    /// <param name="parsedBytes">The memory for its parsed form, if that can exceed its <see cref="Copies"/>.</param>
    /// <param name="cancellation">Ends the wait.</param>
    public ValueTask EndMessageAsync(int bytes, long parsedBytes, CancellationToken cancellation)
    {
        long total = Math.Max(bytes <= SmallBytes ? 0 : (long)Copies * bytes, parsedBytes);
        memory.UnreadBytes = 0;
        memory.SetPaced(false);
        memory.Resize(Math.Min(total, memory.Bytes));
        return memory.GrowToAsync(total, cancellation);
    }

    /// <summary>Drops a complete message from the buffer. Its reservation remains.</summary>
    public void Consume(int bytes)
    {
        _start += bytes;
        if (_bytes.Length > SmallBytes || _start == _end)
            MoveTo(_start == _end ? 0 : SmallBytes);
        SetSession(0);
    }

    public void Dispose() => Consume(Buffered.Length);

    private async ValueTask GrowAsync(long expected, CancellationToken cancellation)
    {
        if (_end < HeadBytes)
        {
            SetSession(HeadBytes);
            MoveTo(HeadBytes);
            return;
        }
        memory.UnreadBytes = Math.Min(expected - _end, _readAheadBytes);
        if (!memory.TryGrowTo(Copies * expected))
        {
            // Only the buffer exists so far. Holding more during the wait would block other messages.
            memory.SetPaced(false);
            memory.Resize(Math.Min(memory.Bytes, _bytes.Length));
            await memory.GrowToAsync(Copies * expected, cancellation).ConfigureAwait(false);
        }
        memory.SetPaced(true);
        MoveTo((int)Math.Min(expected, 4L * _end));
    }

    private void SetSession(long bytes)
    {
        if (bytes < _sessionBytes)
            memory.Account.RemoveSession(_sessionBytes - bytes);
        else if (bytes > _sessionBytes && !memory.Account.TryAddSession(bytes - _sessionBytes))
            throw new MemoryBudgetException();
        _sessionBytes = bytes;
    }

    private void MoveTo(int capacity)
    {
        byte[] target = HttpMemory.Rent(capacity);
        Buffered.CopyTo(target);
        HttpMemory.Return(_bytes);
        (_bytes, _start, _end) = (target, 0, _end - _start);
    }
}
