using System.Buffers;
using System.IO.Pipelines;
using System.Text;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Api.Http;

/// <summary>Writes HTTP responses in the same format as Go's HTTP server.</summary>
internal static class HttpResponseWriter
{
    /// <summary>The most that is written between flushes. With its framing, a piece fits in 32 KiB.</summary>
    public const int PieceBytes = 32_000;

    private const string PlainText = "text/plain; charset=utf-8";

    /// <summary>Writes plain text with content sniffing disabled.</summary>
    public static void Text(HttpContext context, int status, string text)
    {
        context.Response.Headers.XContentTypeOptions = "nosniff";
        Write(context, status, PlainText, text);
    }

    /// <summary>Writes a complete response with a Content-Length.</summary>
    public static void Write(HttpContext context, int status, string contentType, string text)
    {
        var bytes = Encoding.UTF8.GetBytes(text);
        context.Response.StatusCode = status;
        context.Response.ContentType = contentType;
        context.Response.ContentLength = bytes.Length;
        if (!HttpMethods.IsHead(context.Request.Method)) context.Response.BodyWriter.Write(bytes);
    }

    /// <summary>Sends body bytes at the client's pace. Returns false if the client has disconnected.</summary>
    public static async ValueTask<bool> SendAsync(HttpContext context, ReadOnlyMemory<byte> bytes)
    {
        for (int at = 0; at < bytes.Length; at += PieceBytes)
        {
            ReadOnlyMemory<byte> piece = bytes.Slice(at, Math.Min(PieceBytes, bytes.Length - at));
            FlushResult flushed = await context.Response.BodyWriter.WriteAsync(piece, context.RequestAborted);
            if (flushed.IsCompleted) return false;
        }
        return true;
    }

    /// <summary>Writes plain text without the nosniff header, as etcd does for /health.</summary>
    public static void Plain(HttpContext context, int status, string text) => Write(context, status, PlainText, text);

    /// <summary>Writes Go's 404 response.</summary>
    public static void NotFound(HttpContext context) => Text(context, StatusCodes.Status404NotFound, "404 page not found\n");

    /// <summary>Writes Go's permanent redirect.</summary>
    public static void MovedTo(HttpContext context, string path)
    {
        context.Response.Headers.Location = path;
        if (HttpMethods.IsGet(context.Request.Method) || HttpMethods.IsHead(context.Request.Method))
        {
            string link = $"<a href=\"{EscapeHtml(path)}\">Moved Permanently</a>.\n\n";
            Write(context, StatusCodes.Status301MovedPermanently, "text/html; charset=utf-8", link);
        }
        else
        {
            context.Response.StatusCode = StatusCodes.Status301MovedPermanently;
        }
    }

    // Escapes with the same HTML entities as Go. WebUtility.HtmlEncode uses different ones.
    private static string EscapeHtml(string text) => new StringBuilder(text)
        .Replace("&", "&amp;").Replace("<", "&lt;").Replace(">", "&gt;").Replace("\"", "&#34;").Replace("'", "&#39;")
        .ToString();

    /// <summary>Returns true for GET, and responds with 405 to any other method.</summary>
    public static bool AllowGet(HttpContext context)
    {
        if (HttpMethods.IsGet(context.Request.Method)) return true;
        context.Response.Headers.Allow = "GET";
        Text(context, StatusCodes.Status405MethodNotAllowed, "Method Not Allowed\n");
        return false;
    }
}
