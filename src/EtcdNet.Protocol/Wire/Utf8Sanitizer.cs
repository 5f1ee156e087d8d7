using System.Buffers;
using System.Text;
using System.Text.Unicode;
using Google.Protobuf;

namespace EtcdNet.Protocol.Wire;

/// <summary>
/// Replaces invalid UTF-8 in a message's string fields. etcd accepts any bytes there and writes them to its Raft log,
/// but generated code would reject the whole message.
/// </summary>
internal static class Utf8Sanitizer
{
    /// <summary>
    /// Returns a copy of a well-formed message in which each invalid UTF-8 sequence in a string field is replaced by
    /// U+FFFD, or the same array if all strings are valid.
    /// </summary>
    public static byte[] Repair(byte[] message, MessageSchema shape)
    {
        var sizes = new List<int>();
        int size = Measure(message, shape, sizes, out bool isValid);
        if (isValid)
            return message;
        var repaired = new ArrayBufferWriter<byte>(size);
        int next = 0;
        Write(message, shape, sizes, ref next, repaired);
        return repaired.WrittenSpan.ToArray();
    }

    /// <summary>
    /// Returns the size of the sanitized message, and appends the sizes of nested messages to the list in pre-order.
    /// </summary>
    private static int Measure(ReadOnlySpan<byte> message, MessageSchema shape, List<int> sizes, out bool isValid)
    {
        isValid = true;
        int size = 0;
        var reader = new FieldReader(message);
        while (!reader.AtEnd)
        {
            int start = reader.Position;
            MessageSchema.Field? field = ReadTag(ref reader, shape, out uint tag);
            int head = reader.Position - start;
            if (field?.Message is { } nested)
            {
                int place = sizes.Count;
                sizes.Add(0);
                sizes[place] = Measure(ReadBytes(ref reader), nested, sizes, out bool isNestedValid);
                isValid &= isNestedValid;
                size += head + SizeWithLength(sizes[place]);
            }
            else if (field is { IsText: true } && ReadBytes(ref reader) is var text && !Utf8.IsValid(text))
            {
                isValid = false;
                size += head + SizeWithLength(Encoding.UTF8.GetByteCount(Encoding.UTF8.GetString(text)));
            }
            else
            {
                size += SkipValue(ref reader, field, tag) - start;
            }
        }
        return size;
    }

    private static void Write(
        ReadOnlySpan<byte> message, MessageSchema shape, List<int> sizes, ref int next, ArrayBufferWriter<byte> to)
    {
        var reader = new FieldReader(message);
        while (!reader.AtEnd)
        {
            int start = reader.Position;
            MessageSchema.Field? field = ReadTag(ref reader, shape, out uint tag);
            int afterTag = reader.Position;
            if (field?.Message is { } nested)
            {
                to.Write(message[start..afterTag]);
                WriteLength(sizes[next++], to);
                Write(ReadBytes(ref reader), nested, sizes, ref next, to);
            }
            else if (field is { IsText: true } && ReadBytes(ref reader) is var text && !Utf8.IsValid(text))
            {
                to.Write(message[start..afterTag]);
                byte[] valid = Encoding.UTF8.GetBytes(Encoding.UTF8.GetString(text));
                WriteLength(valid.Length, to);
                to.Write(valid);
            }
            else
            {
                to.Write(message[start..SkipValue(ref reader, field, tag)]);
            }
        }
    }

    private static MessageSchema.Field? ReadTag(ref FieldReader reader, MessageSchema shape, out uint tag) =>
        reader.TryReadTag(out tag) ? shape.Find(tag) : throw Malformed();

    private static ReadOnlySpan<byte> ReadBytes(ref FieldReader reader) =>
        reader.TryReadBytes(out ReadOnlySpan<byte> value) ? value : throw Malformed();

    /// <summary>
    /// Skips a value that needs no repair and returns the position after it. For a string field, the caller has already
    /// read the value, so nothing is skipped.
    /// </summary>
    private static int SkipValue(ref FieldReader reader, MessageSchema.Field? field, uint tag) =>
        field is { IsText: true } || reader.TrySkip(tag) ? reader.Position : throw Malformed();

    private static int SizeWithLength(int length) => CodedOutputStream.ComputeLengthSize(length) + length;

    private static void WriteLength(int length, ArrayBufferWriter<byte> to)
    {
        Span<byte> place = to.GetSpan(CodedOutputStream.ComputeLengthSize(length));
        to.Advance(FieldWriter.WriteVarint(place, 0, (uint)length));
    }

    private static InvalidOperationException Malformed() => new("the message is malformed");
}
