using System.Collections;
using System.Globalization;
using System.Numerics;
using System.Text;
using System.Text.Json;
using System.Text.Unicode;
using EtcdNet.Api.Rpc;
using EtcdNet.Protocol.Wire;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using static EtcdNet.Api.Gateway.GatewayRequestException;

namespace EtcdNet.Api.Gateway;

/// <summary>
/// Maps a JSON object to a message. Like etcd, it accepts both spellings of field names and numbers as strings, ignores
/// unknown fields and enum names, and rejects duplicates.
/// </summary>
/// <remarks>Google.Protobuf's JsonParser is not used because it rounds 64-bit IDs that are not quoted.</remarks>
internal ref struct JsonMessageParser
{
    private const int JsonDepthMax = 10_000;
    private const int QuotedBytesMax = 1024;

    // Lua and JavaScript write some integers as 1e+15 or 1.0. The runtime parses these exactly, and rejects fractions.
    private const NumberStyles IntegerStyles =
        NumberStyles.AllowLeadingSign | NumberStyles.AllowDecimalPoint | NumberStyles.AllowExponent;

    private Utf8JsonReader _reader;
    private int _depth;

    private JsonMessageParser(ReadOnlySpan<byte> json) => _reader = new(json, new() { MaxDepth = JsonDepthMax });

    /// <summary>Parses a value from <see cref="JsonBodyReader"/>. An empty value gives an empty message.</summary>
    /// <exception cref="GatewayRequestException">The value is malformed or does not match the type.</exception>
    public static IMessage Parse(ReadOnlySpan<byte> json, MessageDescriptor type)
    {
        if (json.IsEmpty)
            return type.Parser.ParseFrom(ByteString.Empty);
        if (!Utf8.IsValid(json))
            throw InvalidJson("it is not UTF-8");
        try
        {
            var parser = new JsonMessageParser(json);
            parser.Next();
            return parser.ReadMessage(type);
        }
        catch (JsonException error)
        {
            // The reader's own messages advise changing its options.
            throw InvalidJson(
                $"syntax error in line {error.LineNumber + 1} at byte {error.BytePositionInLine + 1}");
        }
    }

    private JsonTokenType Next() => _reader.Read() ? _reader.TokenType : throw new JsonException();

    private IMessage ReadMessage(MessageDescriptor type)
    {
        if (++_depth > RpcTable.LevelsMax)
            throw InvalidJson("messages are nested too deeply");
        if (_reader.TokenType != JsonTokenType.StartObject)
            throw Unexpected($"an object for {type.Name}");
        IMessage message = type.Parser.ParseFrom(ByteString.Empty);
        JsonMessageSchema shape = JsonMessageSchema.Of(type);
        var seen = new BitArray(shape.Fields.Length);
        while (Next() != JsonTokenType.EndObject)
        {
            if (shape.Find(Encoding.UTF8.GetString(Text())) is not { } field)
            {
                _reader.Skip();
                continue;
            }
            if (seen[field.Index])
                throw InvalidJson($"duplicate field {field.Descriptor.Name}");
            seen[field.Index] = true;
            if (Next() != JsonTokenType.Null)
                ReadField(message, field.Descriptor);
        }
        _depth--;
        return message;
    }

    private void ReadField(IMessage message, FieldDescriptor field)
    {
        if (field.RealContainingOneof?.Accessor.GetCaseFieldDescriptor(message) is { } other)
            throw InvalidJson($"the fields {other.Name} and {field.Name} exclude each other");
        if (!field.IsRepeated)
        {
            if (ReadValue(field) is { } value)
                field.Accessor.SetValue(message, value);
            return;
        }
        if (_reader.TokenType != JsonTokenType.StartArray)
            throw Unexpected($"an array for the field {field.Name}");
        var list = (IList)field.Accessor.GetValue(message);
        while (Next() != JsonTokenType.EndArray)
        {
            if (ReadValue(field) is { } item)
                list.Add(item);
        }
    }

    /// <summary>Returns null for an unknown enum name.</summary>
    private object? ReadValue(FieldDescriptor field) => (field.FieldType, _reader.TokenType) switch
    {
        (FieldType.Message, _) => ReadMessage(field.MessageType),
        (FieldType.Enum, JsonTokenType.String) =>
            EnumValue(field, field.EnumType.FindValueByName(Encoding.UTF8.GetString(Text()))?.Number),
        _ => Scalar(field) ?? throw Unexpected(
            $"{(field.FieldType == FieldType.Bytes ? "base64" : field.FieldType.ToString().ToLowerInvariant())} "
            + $"for the field {field.Name}"),
    };

    private readonly object? Scalar(FieldDescriptor field) => (field.FieldType, _reader.TokenType) switch
    {
        (FieldType.Bool, JsonTokenType.True) => true,
        (FieldType.Bool, JsonTokenType.False) => false,
        (FieldType.String, JsonTokenType.String) => Encoding.UTF8.GetString(Text()),
        (FieldType.Bytes, JsonTokenType.String) => Bytes(Text()),
        (FieldType.Enum, _) => EnumValue(field, Integer<int>()),
        (FieldType.Int64, _) => Integer<long>(),
        (FieldType.UInt64, _) => Integer<ulong>(),
        (FieldType.Int32, _) => Integer<int>(),
        (FieldType.UInt32, _) => Integer<uint>(),
        _ => null,
    };

    private readonly T? Integer<T>()
        where T : struct, IBinaryInteger<T> =>
        T.TryParse(Text(), IntegerStyles, CultureInfo.InvariantCulture, out T value) ? value : null;

    private static object? EnumValue(FieldDescriptor field, int? number) =>
        number is { } known ? Enum.ToObject(field.EnumType.ClrType, known) : null;

    /// <summary>Decodes base64 as etcd does: either alphabet, optional padding, and line breaks ignored.</summary>
    private static ByteString? Bytes(ReadOnlySpan<byte> text)
    {
        bool isUrl = text.ContainsAny("-_"u8);
        bool isPadded = text.Length % 4 == 0;
        if ((isUrl && text.ContainsAny("+/"u8)) || (!isPadded && text.Contains((byte)'=')))
            return null;
        if (isUrl || !isPadded)
        {
            int padding = isPadded ? 0 : (text.CountAny("\r\n"u8) - text.Length) & 3;
            Span<byte> standard = (byte[])[.. text, .. "==="u8[..padding]];
            standard.Replace((byte)'-', (byte)'+');
            standard.Replace((byte)'_', (byte)'/');
            text = standard;
        }
        return GoBase64.TryDecode(text, out ReadOnlyMemory<byte> bytes) ? UnsafeByteOperations.UnsafeWrap(bytes) : null;
    }

    /// <summary>The current token without escapes. GetString would keep a pooled copy outside the budget.</summary>
    private readonly ReadOnlySpan<byte> Text()
    {
        if (!_reader.ValueIsEscaped)
            return _reader.ValueSpan;
        var text = new byte[_reader.ValueSpan.Length];
        try
        {
            return text.AsSpan(0, _reader.CopyString(text));
        }
        catch (InvalidOperationException)
        {
            throw Unexpected("a string with complete surrogate pairs");
        }
    }

    private readonly GatewayRequestException Unexpected(string expected)
    {
        ReadOnlySpan<byte> token = _reader.ValueSpan;
        string found = Encoding.UTF8.GetString(token[..Math.Min(token.Length, QuotedBytesMax)])
            + (token.Length > QuotedBytesMax ? "..." : "");
        string quote = _reader.TokenType == JsonTokenType.String ? "\"" : "";
        return InvalidJson($"expected {expected}, but found {quote}{found}{quote}");
    }
}
