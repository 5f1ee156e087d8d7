using System.Buffers;
using System.Buffers.Text;
using EtcdNet.Api.Http;
using EtcdNet.Protocol.Wire;
using Google.Protobuf;
using Google.Protobuf.Reflection;

namespace EtcdNet.Api.Gateway;

/// <summary>
/// Converts one encoded message to JSON as its bytes arrive. It needs at most one small nested message or one string
/// at a time, so its memory does not depend on the size of the message.
/// </summary>
/// <remarks>
/// The fields of a large message are written in wire order. The elements of a repeated field must be adjacent, as they
/// are in everything that this server encodes.
/// </remarks>
/// <param name="output">Receives the JSON.</param>
/// <param name="shape">The type of the message.</param>
/// <param name="size">The encoded size of the message.</param>
/// <param name="escapeHtml">See <see cref="JsonMessageWriter"/>.</param>
internal sealed class JsonTranscoder(PooledBuffer output, JsonMessageSchema shape, long size, bool escapeHtml)
{
    /// <summary>Messages up to this size are converted in one step; larger ones field by field.</summary>
    public const int SmallMessageBytesMax = 32 << 10;

    private const int FieldHeaderBytesMax = 2 * FieldReader.VarintBytesMax;
    private const int Base64StepBytes = 12 << 10;

    private OpenMessage? _current;
    private long _position;

    // What remains of a large bytes value whose opening quote has been written.
    private long _valueBytesLeft;

    /// <summary>Whether the JSON of the message is complete.</summary>
    public bool IsComplete { get; private set; }

    /// <summary>Converts as much as possible, and stops early once the output holds enough bytes.</summary>
    /// <param name="available">The bytes of the message that have arrived and have not been consumed.</param>
    /// <param name="outputBytesEnough">The output size at which to stop.</param>
    /// <returns>The number of bytes consumed; 0 if more must arrive first.</returns>
    public long Write(ReadOnlySequence<byte> available, long outputBytesEnough)
    {
        if (size <= SmallMessageBytesMax)
            return WriteSmallMessage(available);
        long start = _position;
        while (!IsComplete && (_position == start || output.Written.Length < outputBytesEnough))
        {
            long consumed = _valueBytesLeft > 0 ? ContinueValue(available) : WriteField(available);
            if (consumed == 0)
                break;
            available = available.Slice(consumed);
            _position += consumed;
            CloseCompleteMessages();
        }
        return _position - start;
    }

    private long WriteSmallMessage(in ReadOnlySequence<byte> available)
    {
        if (available.Length < size)
            return 0;
        using var message = new ContiguousBytes(available);
        new JsonMessageWriter(output, escapeHtml).Write(message.Span, shape);
        IsComplete = true;
        return size;
    }

    /// <summary>
    /// Writes the next field as JSON. For a large nested message or bytes value it writes only the name and the opening
    /// character, and later calls write the rest. Returns the bytes consumed.
    /// </summary>
    private long WriteField(in ReadOnlySequence<byte> available)
    {
        using var header = new ContiguousBytes(available.Slice(0, Math.Min(available.Length, FieldHeaderBytesMax)));
        var reader = new FieldReader(header.Span);
        if (!reader.TryReadTag(out uint tag) || !reader.TryReadNumber(tag, out ulong number))
            return 0;
        long fieldBytes = reader.Position + WireFormat.GetTagWireType(tag) switch
        {
            WireFormat.WireType.Varint or WireFormat.WireType.Fixed64 => 0,
            WireFormat.WireType.LengthDelimited => checked((long)number),
            _ => throw new InvalidOperationException($"a response has a field with the unsupported tag {tag}"),
        };
        OpenMessage message = _current ??= Open(shape, size);
        JsonField? field = message.Shape.Find(WireFormat.GetTagFieldNumber(tag));
        if (field is { Type: FieldType.Message } && number > SmallMessageBytesMax)
        {
            BeginValue(message, field);
            _current = Open(field.Shape, _position + fieldBytes);
            return reader.Position;
        }
        if (field is { Type: FieldType.Bytes } && number > Base64StepBytes)
        {
            BeginValue(message, field);
            output.Append("\""u8);
            _valueBytesLeft = (long)number;
            return reader.Position;
        }
        if (available.Length < fieldBytes)
            return 0;
        if (field is not null && (number != 0 || field.ShowsZero))
        {
            BeginValue(message, field);
            using var encoded = new ContiguousBytes(available.Slice(0, fieldBytes));
            new JsonMessageWriter(output, escapeHtml).WriteValue(encoded.Span, field);
        }
        return fieldBytes;
    }

    private int ContinueValue(in ReadOnlySequence<byte> available)
    {
        int count = (int)Math.Min(Math.Min(available.Length, _valueBytesLeft), Base64StepBytes);
        using var bytes = new ContiguousBytes(available.Slice(0, count));
        Span<byte> target = output.GetSpan(Base64.GetMaxEncodedToUtf8Length(count));
        Base64.EncodeToUtf8(bytes.Span, target, out int consumed, out int written, count == _valueBytesLeft);
        output.Advance(written);
        _valueBytesLeft -= consumed;
        if (_valueBytesLeft == 0)
            output.Append("\""u8);
        return consumed;
    }

    private OpenMessage Open(JsonMessageSchema type, long end)
    {
        output.Append("{"u8);
        return new OpenMessage(type, end, _current);
    }

    /// <summary>Writes the punctuation and the name that precede a value.</summary>
    private void BeginValue(OpenMessage message, JsonField field)
    {
        if (field.IsRepeated && message.LastField == field)
        {
            output.Append(","u8);
            return;
        }
        // Fail instead of writing a field name twice in one object, because JSON parsers would drop the first value.
        if (!message.WrittenFields.Add(field))
            throw new InvalidOperationException($"the values of {field.Descriptor.FullName} are not adjacent");
        if (message.LastField is { } previous)
            output.Append(previous.IsRepeated ? "],"u8 : ","u8);
        output.Append(field.Prefix);
        if (field.IsRepeated)
            output.Append("["u8);
        message.LastField = field;
    }

    private void CloseCompleteMessages()
    {
        for (; _current is not null && _current.End == _position; _current = _current.Parent)
            output.Append(_current.LastField is { IsRepeated: true } ? "]}"u8 : "}"u8);
        IsComplete = _current is null;
    }

    /// <summary>A message whose closing brace has not been written yet.</summary>
    private sealed class OpenMessage(JsonMessageSchema shape, long end, OpenMessage? parent)
    {
        public JsonMessageSchema Shape => shape;

        /// <summary>The offset in the outermost message at which this one ends.</summary>
        public long End => end;

        public OpenMessage? Parent => parent;

        public HashSet<JsonField> WrittenFields { get; } = [];

        public JsonField? LastField { get; set; }
    }

    /// <summary>A sequence as one span, copied to a pooled array only if it has several segments.</summary>
    private readonly ref struct ContiguousBytes
    {
        private readonly byte[]? _rented;

        public ContiguousBytes(scoped in ReadOnlySequence<byte> bytes)
        {
            if (bytes.IsSingleSegment)
            {
                Span = bytes.First.Span;
                return;
            }
            _rented = HttpMemory.Rent((int)bytes.Length);
            bytes.CopyTo(_rented);
            Span = _rented.AsSpan(0, (int)bytes.Length);
        }

        public ReadOnlySpan<byte> Span { get; }

        public void Dispose()
        {
            if (_rented is not null)
                HttpMemory.Return(_rented);
        }
    }
}
