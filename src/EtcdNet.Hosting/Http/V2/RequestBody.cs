using System.Buffers;
using System.IO.Pipelines;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Hosting.Http.V2;

/// <summary>Reads request bodies of limited size.</summary>
internal static class RequestBody
{
    /// <summary>Returns the body, or null if it exceeds the limit. Memory grows only as bytes arrive.</summary>
    public static async ValueTask<ReadOnlyMemory<byte>?> ReadAsync(HttpContext context, int bytesMax)
    {
        if (context.Request.ContentLength > bytesMax)
            return null;
        PipeReader reader = context.Request.BodyReader;
        var body = new ArrayBufferWriter<byte>();
        while (true)
        {
            ReadResult read = await reader.ReadAsync(context.RequestAborted).ConfigureAwait(false);
            bool fits = body.WrittenCount + read.Buffer.Length <= bytesMax;
            if (fits)
            {
                foreach (ReadOnlyMemory<byte> segment in read.Buffer)
                    body.Write(segment.Span);
            }
            reader.AdvanceTo(read.Buffer.End);
            if (!fits)
                return null;
            if (read.IsCompleted)
                return body.WrittenMemory;
        }
    }
}
