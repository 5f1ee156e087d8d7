using System.Buffers;
using System.Globalization;
using System.Text;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Primitives;

namespace EtcdNet.Epoll.Protocol;

/// <summary>
/// Encodes the header blocks of a connection (RFC 7541) in the order in which they are sent. Only two fields, the
/// frequent header and the frequent trailer of the server options, are added to the client's dynamic table, so nothing
/// is ever evicted. A returned block is valid until the next one is encoded.
/// </summary>
internal sealed class HeaderEncoder(FrequentField? header, FrequentField? trailer)
{
    /// <summary>The size of the dynamic table in bytes until a header block announces a different size.</summary>
    public const int InitialTableBytes = 4096;

    private const int Status200 = 8;
    private const int NewestNumber = 62;
    private const byte Indexed = 0x80;
    private const byte LiteralKept = 0x40;
    private const byte LiteralNotKept = 0x00;
    private const byte NoTable = 0x20;

    private ArrayBufferWriter<byte>? _room;
    private FrequentField? _newest;
    private FrequentField? _older;
    private bool _hasNoTable;
    private bool _owesTableSize;

    /// <summary>
    /// Stops using the dynamic table after the client has lowered its size. The next block announces a size of zero
    /// (RFC 9113, section 4.3.1).
    /// </summary>
    public void DisableTable() => (_hasNoTable, _owesTableSize) = (true, true);

    /// <summary>Encodes the status and headers of a response.</summary>
    public ReadOnlySpan<byte> Headers(Http2Response response)
    {
        ArrayBufferWriter<byte> room = BeginBlock();
        WriteStatus(room, response.StatusCode);
        Write(room, response.Headers, header);
        return room.WrittenSpan;
    }

    /// <summary>Encodes the trailers of a response.</summary>
    public ReadOnlySpan<byte> Trailers(Http2Response response)
    {
        ArrayBufferWriter<byte> room = BeginBlock();
        Write(room, response.Trailers, trailer);
        return room.WrittenSpan;
    }

    private void Write(ArrayBufferWriter<byte> block, HeaderFields fields, FrequentField? frequent)
    {
        if (frequent is null || _hasNoTable || !IsOnly(fields, frequent.Name, frequent.Value))
        {
            Write(block, fields);
        }
        else if (frequent == _newest || frequent == _older)
        {
            WriteByte(block, (byte)(Indexed | (frequent == _newest ? NewestNumber : NewestNumber + 1)));
        }
        else
        {
            (_older, _newest) = (_newest, frequent);
            WriteByte(block, LiteralKept);
            block.Write(frequent.Literal);
        }
    }

    private ArrayBufferWriter<byte> BeginBlock()
    {
        // Replace a buffer that an unusually large block has grown, so that the connection does not keep its memory.
        if (_room is null || _room.Capacity > FrameHeader.PayloadBytesMax)
            _room = new ArrayBufferWriter<byte>(64);
        _room.ResetWrittenCount();
        if (_owesTableSize)
            WriteByte(_room, NoTable);
        _owesTableSize = false;
        return _room;
    }

    private static bool IsOnly(HeaderFields headers, string name, string value) =>
        headers.Count == 1 && headers.Fields[0] is var field && field.Key.Equals(name, StringComparison.OrdinalIgnoreCase) && field.Value == value;

    private static void WriteStatus(ArrayBufferWriter<byte> block, int status)
    {
        if (status == StatusCodes.Status200OK)
        {
            WriteByte(block, Indexed | Status200);
            return;
        }
        WriteByte(block, Status200);
        WriteString(block, status.ToString(CultureInfo.InvariantCulture));
    }

    private static void Write(ArrayBufferWriter<byte> block, HeaderFields headers)
    {
        foreach ((string name, StringValues values) in headers.Fields)
        {
            if (FieldRules.IsConnectionSpecific(name))
                continue;
            foreach (string? value in values)
            {
                WriteByte(block, LiteralNotKept);
                // HTTP/2 requires lowercase field names.
                WriteString(block, name.ToLowerInvariant());
                WriteString(block, value ?? "");
            }
        }
    }

    private static void WriteByte(ArrayBufferWriter<byte> block, byte value)
    {
        block.GetSpan(1)[0] = value;
        block.Advance(1);
    }

    private static void WriteString(ArrayBufferWriter<byte> block, string text)
    {
        WriteLength(block, text.Length);
        Encoding.Latin1.GetBytes(text, block);
    }

    private static void WriteLength(ArrayBufferWriter<byte> block, int length)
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
}
