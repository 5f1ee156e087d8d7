using System.Buffers;
using System.Globalization;
using System.Text;
using EtcdNet.Grpc;

namespace EtcdNet.Host.Gateway;

/// <summary>The forms of answers.</summary>
internal static class GatewayAnswer
{
    /// <summary>An encoded message as JSON.</summary>
    public static PooledBuffer Whole(in ReadOnlySequence<byte> message, JsonShape shape)
    {
        var json = new PooledBuffer();
        new JsonMessageWriter(json, escapeHtml: false).Write(message, shape);
        return json;
    }

    /// <summary>An encoded message as a line of a stream.</summary>
    public static PooledBuffer Line(in ReadOnlySequence<byte> message, JsonShape shape)
    {
        var line = new PooledBuffer();
        line.Append("{\"result\":"u8);
        new JsonMessageWriter(line, escapeHtml: true).Write(message, shape);
        line.Append("}\n"u8);
        return line;
    }

    /// <summary>An error as the whole answer: <c>{"code":5,"message":"…"}</c>.</summary>
    public static async ValueTask ErrorAsync(GatewayExchange exchange, GrpcStatusCode code, string message)
    {
        using var buffer = new PooledBuffer();
        WriteError(buffer, code, message, escapeHtml: false);
        exchange.Begin(code, message, buffer.Written.Length);
        exchange.Output.Write(buffer.Written.Span);
        await exchange.FlushAsync().ConfigureAwait(false);
    }

    /// <summary>The error that ends a stream, as a line.</summary>
    public static async ValueTask ErrorLineAsync(GatewayExchange exchange, GrpcStatusCode code, string message)
    {
        using var line = new PooledBuffer();
        line.Write("{\"error\":"u8);
        WriteError(line, code, message, escapeHtml: true);
        line.Write("}\n"u8);
        await exchange.SendAsync(line.Written).ConfigureAwait(false);
    }

    private static void WriteError(PooledBuffer output, GrpcStatusCode code, string message, bool escapeHtml)
    {
        var writer = new JsonMessageWriter(output, escapeHtml);
        writer.Raw("{\"code\":"u8);
        writer.Raw(Encoding.ASCII.GetBytes(((int)code).ToString(CultureInfo.InvariantCulture)));
        if (message.Length > 0)
        {
            writer.Raw(",\"message\":"u8);
            writer.WriteString(message);
        }
        writer.Raw("}"u8);
    }
}
