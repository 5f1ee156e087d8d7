using System.Buffers;
using System.Text;
using System.Text.Unicode;
using Google.Protobuf;
using Google.Protobuf.Reflection;

namespace EtcdNet.Protocol.Wire;

/// <summary>
/// Keeps arbitrary bytes in a string, as Go does. Each byte that is not part of a UTF-8 sequence becomes an unpaired
/// low surrogate, so different bytes give different strings, and UTF-8 gives ordinary text.
/// </summary>
public static class RawText
{
    /// <summary>The character with which other decoders replace any invalid UTF-8.</summary>
    public const char Replacement = '\uFFFD';

    private const int RawByteBase = 0xDC00;

    /// <summary>Converts any bytes to a string from which <see cref="BytesOf"/> restores them.</summary>
    public static string Of(ReadOnlySpan<byte> bytes)
    {
        if (Utf8.IsValid(bytes))
            return Encoding.UTF8.GetString(bytes);
        var text = new StringBuilder(bytes.Length);
        Span<char> units = stackalloc char[2];
        while (!bytes.IsEmpty)
        {
            bool isValid = Rune.DecodeFromUtf8(bytes, out Rune rune, out int length) == OperationStatus.Done;
            _ = isValid ? text.Append(units[..rune.EncodeToUtf16(units)]) : text.Append((char)(RawByteBase + bytes[0]));
            bytes = bytes[(isValid ? length : 1)..];
        }
        return text.ToString();
    }

    /// <summary>The inverse of <see cref="Of"/>.</summary>
    public static ByteString BytesOf(string text)
    {
        byte[] bytes = new byte[Encoding.UTF8.GetByteCount(text)];
        int length = 0;
        for (int at = 0; at < text.Length;)
        {
            Utf8.FromUtf16(text.AsSpan(at), bytes.AsSpan(length), out int read, out int written, false);
            (at, length) = (at + read, length + written);
            if (at < text.Length)
                bytes[length++] = (byte)text[at++];
        }
        return ByteString.CopyFrom(bytes, 0, length);
    }

    /// <summary>Returns true if a string has no unpaired surrogate, and so stands for UTF-8.</summary>
    public static bool IsUtf8(string text) =>
        !text.AsSpan().ContainsAnyInRange('\uD800', '\uDFFF')
        || Encoding.UTF8.GetString(Encoding.UTF8.GetBytes(text)) == text;

    /// <summary>Returns true if a string stands for UTF-8 and no decoder can have replaced a part of it.</summary>
    public static bool IsExact(string text) => !text.Contains(Replacement, StringComparison.Ordinal) && IsUtf8(text);

    /// <summary>Serializes a message with the exact bytes of its top-level string fields.</summary>
    public static byte[] Serialize(IMessage message)
    {
        using var bytes = new MemoryStream();
        using var output = new CodedOutputStream(bytes);
        message.WriteTo(output);
        // The last occurrence of a field overrides the generated code's.
        foreach (FieldDescriptor field in message.Descriptor.Fields.InDeclarationOrder().Where(IsOneString))
        {
            if (field.Accessor.GetValue(message) is not string text || IsUtf8(text))
                continue;
            output.WriteTag(field.FieldNumber, WireFormat.WireType.LengthDelimited);
            output.WriteBytes(BytesOf(text));
        }
        output.Flush();
        return bytes.ToArray();
    }

    /// <summary>Sets the string fields of a message's direct children to the exact bytes of its encoding.</summary>
    public static void RestoreChildren(IMessage message, ReadOnlySpan<byte> encoded)
    {
        var reader = new FieldReader(encoded);
        while (!reader.AtEnd && reader.TryReadTag(out uint tag))
        {
            if (WireFormat.GetTagWireType(tag) != WireFormat.WireType.LengthDelimited)
                reader.TrySkip(tag);
            else if (reader.TryReadBytes(out ReadOnlySpan<byte> value)
                && message.Descriptor.FindFieldByNumber(WireFormat.GetTagFieldNumber(tag))?.Accessor.GetValue(message)
                    is IMessage child)
                Restore(child, value);
        }
    }

    /// <summary>Sets the top-level string fields of a message to the exact bytes of its well-formed encoding.</summary>
    internal static void Restore(IMessage message, ReadOnlySpan<byte> encoded)
    {
        var reader = new FieldReader(encoded);
        while (!reader.AtEnd && reader.TryReadTag(out uint tag))
        {
            if (WireFormat.GetTagWireType(tag) != WireFormat.WireType.LengthDelimited)
                reader.TrySkip(tag);
            else if (reader.TryReadBytes(out ReadOnlySpan<byte> value)
                && message.Descriptor.FindFieldByNumber(WireFormat.GetTagFieldNumber(tag)) is { } field
                && IsOneString(field))
                field.Accessor.SetValue(message, Of(value));
        }
    }

    private static bool IsOneString(FieldDescriptor field) =>
        field is { FieldType: FieldType.String, IsRepeated: false };
}
