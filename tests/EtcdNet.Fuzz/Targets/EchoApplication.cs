using System.Buffers;
using System.IO.Pipelines;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace EtcdNet.Fuzz.Targets;

/// <summary>Echoes the request body. For <c>/large</c> it ignores the body and exceeds the default window.</summary>
internal sealed class EchoApplication : IHttpApplication<HttpContext>
{
    private static readonly byte[] s_large = new byte[70_000];

    /// <summary>The number of contexts that were created and not yet disposed.</summary>
    public int OpenContexts { get; private set; }

    public HttpContext CreateContext(IFeatureCollection contextFeatures)
    {
        OpenContexts++;
        return new DefaultHttpContext(contextFeatures);
    }

    public void DisposeContext(HttpContext context, Exception? exception) => OpenContexts--;

    public async Task ProcessRequestAsync(HttpContext context)
    {
        context.Response.Headers["request-bytes"] = $"{context.Request.Headers.Sum(Size)}";
        if (context.Request.Path.Value == "/large")
        {
            await context.Response.BodyWriter.WriteAsync(s_large);
            return;
        }
        ReadResult read;
        do
        {
            read = await context.Request.BodyReader.ReadAsync();
            byte[] bytes = read.Buffer.ToArray();
            context.Request.BodyReader.AdvanceTo(read.Buffer.End);
            await context.Response.BodyWriter.WriteAsync(bytes);
        }
        while (!read.IsCompleted && !read.IsCanceled);
        context.Response.AppendTrailer("status", "0");
    }

    private static int Size(KeyValuePair<string, Microsoft.Extensions.Primitives.StringValues> field) =>
        field.Key.Length + field.Value.Sum(static value => value?.Length ?? 0);
}
