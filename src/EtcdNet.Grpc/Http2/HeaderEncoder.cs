using System.Buffers;
using System.Globalization;
using System.Text;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Primitives;
using Microsoft.Net.Http.Headers;

namespace EtcdNet.Grpc.Http2;

/// <summary>
/// Writes the header blocks of a connection (RFC 7541), in the order in which they are sent. Only the two fields that nearly every answer has go into the
/// client's dynamic table, so nothing is ever evicted. A block is valid until the next one is made.
/// </summary>
internal sealed class HeaderEncoder
{
    /// <summary>The size of the dynamic table until a block announces another.</summary>
    public const int InitialTableBytes = 4096;

    private const int Status200 = 8;
    private const int ContentTypeNumber = 31;
    private const int NewestNumber = 62;
    private const byte Indexed = 0x80;
    private const byte LiteralKept = 0x40;
    private const byte LiteralNotKept = 0x00;
    private const byte NoTable = 0x20;

    private static readonly CommonField s_grpc = new(
        [Indexed | Status200], [LiteralKept | ContentTypeNumber], [LiteralNotKept | 15, ContentTypeNumber - 15], [16, .. "application/grpc"u8]);

    private static readonly CommonField s_ok = new([], [LiteralKept, 11, .. "grpc-status"u8], [LiteralNotKept, 11, .. "grpc-status"u8], [1, (byte)'0']);

    private ArrayBufferWriter<byte>? _room;
    private CommonField? _newest;
    private CommonField? _older;
    private bool _hasNoTable;
    private bool _owesTableSize;

    /// <summary>The client has lowered the size of its table. It is not used any more, and the next block says so (RFC 9113, 4.3.1).</summary>
    public void GiveUpTable() => (_hasNoTable, _owesTableSize) = (true, true);

    /// <summary>The block at the beginning of an answer.</summary>
    public ReadOnlySpan<byte> Headers(Http2Response response)
    {
        if (response.IsPlainSuccess || (response.StatusCode == StatusCodes.Status200OK && IsOnly(response.Headers, HeaderNames.ContentType, "application/grpc")))
            return WithTableSize(BlockOf(s_grpc));
        ArrayBufferWriter<byte> room = EmptyRoom();
        WriteStatus(room, response.StatusCode);
        Write(room, response.Headers);
        return WithTableSize(room.WrittenSpan);
    }

    /// <summary>The block at its end.</summary>
    public ReadOnlySpan<byte> Trailers(Http2Response response)
    {
        if (response.IsPlainSuccess || IsOnly(response.Trailers, HeaderNames.GrpcStatus, "0"))
            return WithTableSize(BlockOf(s_ok));
        ArrayBufferWriter<byte> room = EmptyRoom();
        Write(room, response.Trailers);
        return WithTableSize(room.WrittenSpan);
    }

    private byte[] BlockOf(CommonField field)
    {
        if (_hasNoTable)
            return field.NotKept;
        if (field == _newest)
            return field.AsNewest;
        if (field == _older)
            return field.AsOlder;
        (_older, _newest) = (_newest, field);
        return field.Kept;
    }

    private ReadOnlySpan<byte> WithTableSize(ReadOnlySpan<byte> block)
    {
        if (!_owesTableSize)
            return block;
        _owesTableSize = false;
        return (byte[])[NoTable, .. block];
    }

    private ArrayBufferWriter<byte> EmptyRoom()
    {
        _room ??= new ArrayBufferWriter<byte>(256);
        _room.ResetWrittenCount();
        return _room;
    }

    private static bool IsOnly(HeaderFields headers, string name, string value) =>
        headers.Count == 1 && headers.Fields[0] is var field && field.Key.Equals(name, StringComparison.OrdinalIgnoreCase) && field.Value == value;

    private static void WriteStatus(IBufferWriter<byte> block, int status)
    {
        if (status == StatusCodes.Status200OK)
        {
            WriteByte(block, Indexed | Status200);
            return;
        }
        WriteByte(block, Status200);
        WriteString(block, status.ToString(CultureInfo.InvariantCulture));
    }

    private static void Write(IBufferWriter<byte> block, HeaderFields headers)
    {
        foreach ((string name, StringValues values) in headers.Fields)
        {
            foreach (string? value in values)
            {
                WriteByte(block, LiteralNotKept);
                // HTTP/2 has small letters only.
                WriteString(block, name.ToLowerInvariant());
                WriteString(block, value ?? "");
            }
        }
    }

    private static void WriteByte(IBufferWriter<byte> block, byte value)
    {
        block.GetSpan(1)[0] = value;
        block.Advance(1);
    }

    private static void WriteString(IBufferWriter<byte> block, string text)
    {
        WriteLength(block, text.Length);
        Encoding.Latin1.GetBytes(text, block);
    }

    private static void WriteLength(IBufferWriter<byte> block, int length)
    {
        Span<byte> bytes = block.GetSpan(6);
        int count = 0;
        if (length < 0x7f)
        {
            bytes[count++] = (byte)length;
        }
        else
        {
            bytes[count++] = 0x7f;
            for (length -= 0x7f; length >= 0x80; length >>= 7)
                bytes[count++] = (byte)(length | 0x80);
            bytes[count++] = (byte)length;
        }
        block.Advance(count);
    }

    /// <summary>The forms of a block that ends with a field which nearly all answers have.</summary>
    private sealed class CommonField(byte[] before, byte[] nameKept, byte[] nameNotKept, byte[] value)
    {
        public byte[] Kept { get; } = [.. before, .. nameKept, .. value];

        public byte[] NotKept { get; } = [.. before, .. nameNotKept, .. value];

        public byte[] AsNewest { get; } = [.. before, Indexed | NewestNumber];

        public byte[] AsOlder { get; } = [.. before, Indexed | (NewestNumber + 1)];
    }
}
