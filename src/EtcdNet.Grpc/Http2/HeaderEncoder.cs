using System.Buffers;
using System.Globalization;
using System.Text;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Primitives;
using Microsoft.Net.Http.Headers;

namespace EtcdNet.Grpc.Http2;

/// <summary>
/// Writes header blocks (RFC 7541) that refer to no earlier ones, so that they can be made anywhere and in any order.
/// </summary>
internal static class HeaderEncoder
{
    /// <summary>The size of the dynamic table until a block announces another.</summary>
    public const int InitialTableBytes = 4096;

    /// <summary>A dynamic table size update to zero.</summary>
    public const byte NoTable = 0x20;

    private const int Status200 = 8;
    private const int ContentTypeNumber = 31;
    private const byte LiteralNotKept = 0x00;

    /// <summary>Of nearly all answers: 200 and <c>content-type: application/grpc</c>.</summary>
    private static readonly byte[] s_grpcHeaders = [0x80 | Status200, 0x0f, ContentTypeNumber - 15, 16, .. "application/grpc"u8];

    /// <summary>Theirs too: <c>grpc-status: 0</c>.</summary>
    private static readonly byte[] s_grpcOk = [LiteralNotKept, 11, .. "grpc-status"u8, 1, (byte)'0'];

    /// <summary>The block at the beginning of an answer.</summary>
    public static ReadOnlySpan<byte> Headers(Http2Response response, ArrayBufferWriter<byte> room)
    {
        if (response.StatusCode == StatusCodes.Status200OK && IsOnly(response.Headers, HeaderNames.ContentType, "application/grpc"))
            return s_grpcHeaders;
        WriteStatus(room, response.StatusCode);
        Write(room, response.Headers);
        return room.WrittenSpan;
    }

    /// <summary>The block at its end.</summary>
    public static ReadOnlySpan<byte> Trailers(Http2Response response, ArrayBufferWriter<byte> room)
    {
        if (IsOnly(response.Trailers, HeaderNames.GrpcStatus, "0"))
            return s_grpcOk;
        Write(room, response.Trailers);
        return room.WrittenSpan;
    }

    private static bool IsOnly(HeaderFields headers, string name, string value) =>
        headers.Count == 1 && headers.Fields[0] is var field && field.Key.Equals(name, StringComparison.OrdinalIgnoreCase) && field.Value == value;

    private static void WriteStatus(IBufferWriter<byte> block, int status)
    {
        if (status == StatusCodes.Status200OK)
        {
            WriteByte(block, 0x80 | Status200);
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
}
