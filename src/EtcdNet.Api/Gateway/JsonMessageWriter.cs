using System.Buffers.Text;
using System.Globalization;
using System.Text;
using EtcdNet.Configuration;
using EtcdNet.Protocol.Wire;
using Google.Protobuf;
using Google.Protobuf.Reflection;

namespace EtcdNet.Api.Gateway;

/// <summary>
/// Writes messages as etcd's protojson does: proto field names, 64-bit integers as strings, enums by name, bytes in
/// base64, and default values omitted. The output is compact; Go's spaces after commas vary between builds.
/// </summary>
/// <remarks>
/// It converts the encoded bytes directly. Google.Protobuf's JsonFormatter needs parsed objects, builds one string per
/// response and pads every brace.
/// </remarks>
/// <param name="output">Receives the JSON.</param>
/// <param name="escapeHtml">
/// Whether to escape <c>&lt; &gt; &amp;</c> in strings, as etcd does in streamed responses.
/// </param>
internal readonly ref struct JsonMessageWriter(PooledBuffer output, bool escapeHtml)
{
    private const int NumberBytesMax = 20;

    /// <summary>Writes a message that this server encoded. Only repeated fields may occur more than once.</summary>
    public void Write(ReadOnlySpan<byte> message, JsonMessageSchema shape)
    {
        Raw("{"u8);
        bool isFirst = true;
        // Fields are encoded in number order, but written in declaration order.
        foreach (JsonField field in shape.Fields)
            isFirst &= !WriteField(message, field, isFirst);
        Raw("}"u8);
    }

    /// <summary>Writes the value of one encoded field, which starts with its tag.</summary>
    public void WriteValue(ReadOnlySpan<byte> encoded, JsonField field)
    {
        var reader = new FieldReader(encoded);
        Expect(reader.TryReadTag(out uint tag));
        WriteValue(ref reader, field, tag);
    }

    /// <summary>Writes bytes that are JSON already.</summary>
    public void Raw(scoped ReadOnlySpan<byte> json) => output.Append(json);

    /// <summary>Writes a string with its quotes.</summary>
    public void WriteString(string text)
    {
        Raw("\""u8);
        int plain = 0;
        for (int i = 0; i < text.Length; i++)
        {
            if (JsonText.GoEscape(text[i], escapeHtml) is not { } escaped)
                continue;
            Text(text.AsSpan(plain, i - plain));
            Text(escaped);
            plain = i + 1;
        }
        Text(text.AsSpan(plain));
        Raw("\""u8);
    }

    /// <summary>Writes a field. Returns false if the message has no value for it.</summary>
    private bool WriteField(ReadOnlySpan<byte> message, JsonField field, bool isFirst)
    {
        var reader = new FieldReader(message);
        if (!TryFind(ref reader, field, out uint tag))
            return false;
        if (!isFirst)
            Raw(","u8);
        Raw(field.Prefix);
        if (!field.IsRepeated)
        {
            WriteValue(ref reader, field, tag);
            return true;
        }
        Raw("["u8);
        WriteValue(ref reader, field, tag);
        while (TryFind(ref reader, field, out tag))
        {
            Raw(","u8);
            WriteValue(ref reader, field, tag);
        }
        Raw("]"u8);
        return true;
    }

    /// <summary>Advances to the next value of a field.</summary>
    private static bool TryFind(ref FieldReader reader, JsonField field, out uint tag)
    {
        for (tag = 0; !reader.AtEnd; Expect(reader.TrySkip(tag)))
        {
            Expect(reader.TryReadTag(out tag));
            if (WireFormat.GetTagFieldNumber(tag) == field.Number && (field.ShowsZero || !IsZero(reader, tag)))
                return true;
        }
        return false;
    }

    /// <summary>Whether the next number, which is a value or a length, is 0.</summary>
    private static bool IsZero(FieldReader reader, uint tag) =>
        reader.TryReadNumber(tag, out ulong number) && number == 0;

    private static void Expect(bool isRead)
    {
        if (!isRead)
            throw new InvalidOperationException("a response is malformed");
    }

    private void WriteValue(ref FieldReader reader, JsonField field, uint tag)
    {
        if (WireFormat.GetTagWireType(tag) == WireFormat.WireType.Varint)
        {
            WriteVarint(ref reader, field);
            return;
        }
        if (WireFormat.GetTagWireType(tag) == WireFormat.WireType.Fixed64)
        {
            Expect(reader.TryReadNumber(tag, out ulong bits));
            if (field.Type == FieldType.Double)
                WriteDouble(BitConverter.UInt64BitsToDouble(bits));
            else
                WriteNumber(bits, quoted: true);
            return;
        }
        Expect(reader.TryReadBytes(out ReadOnlySpan<byte> bytes));
        switch (field.Type)
        {
            case FieldType.Message:
                Write(bytes, field.Shape);
                break;
            case FieldType.Bytes:
                WriteBytes(bytes);
                break;
            case FieldType.String:
                WriteString(Encoding.UTF8.GetString(bytes));
                break;
            default:
                for (var packed = new FieldReader(bytes); !packed.AtEnd; Raw(packed.AtEnd ? ""u8 : ","u8))
                    WriteVarint(ref packed, field);
                break;
        }
    }

    private void WriteVarint(ref FieldReader reader, JsonField field)
    {
        Expect(reader.TryReadVarint(out ulong number));
        switch (field.Type)
        {
            case FieldType.Bool:
                Raw(number != 0 ? "true"u8 : "false"u8);
                break;
            case FieldType.Enum:
                WriteEnum(field.Descriptor.EnumType, (int)number);
                break;
            case FieldType.UInt64:
                WriteNumber(number, quoted: true);
                break;
            default:
                WriteNumber((long)number, quoted: field.Type == FieldType.Int64);
                break;
        }
    }

    // JSON has no numbers for NaN and the infinities, so they are written as strings.
    private void WriteDouble(double number)
    {
        string text = number.ToString(CultureInfo.InvariantCulture);
        if (double.IsFinite(number))
            Text(text);
        else
            WriteString(text);
    }

    private void WriteEnum(EnumDescriptor type, int number)
    {
        if (type.FindValueByNumber(number) is { } known)
            WriteString(known.Name);
        else
            WriteNumber(number, quoted: false);
    }

    private void WriteNumber<T>(T number, bool quoted)
        where T : IUtf8SpanFormattable
    {
        Span<byte> digits = stackalloc byte[NumberBytesMax];
        number.TryFormat(digits, out int length, default, CultureInfo.InvariantCulture);
        if (quoted)
            Raw("\""u8);
        Raw(digits[..length]);
        if (quoted)
            Raw("\""u8);
    }

    private void WriteBytes(ReadOnlySpan<byte> bytes)
    {
        Span<byte> target = output.GetSpan(Base64.GetMaxEncodedToUtf8Length(bytes.Length) + 2);
        target[0] = (byte)'"';
        Base64.EncodeToUtf8(bytes, target[1..], out _, out int length);
        target[length + 1] = (byte)'"';
        output.Advance(length + 2);
    }

    private void Text(ReadOnlySpan<char> text)
    {
        if (!text.IsEmpty)
            Encoding.UTF8.GetBytes(text, output);
    }
}
