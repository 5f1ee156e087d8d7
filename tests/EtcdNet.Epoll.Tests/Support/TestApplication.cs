using System.Buffers;
using System.Collections.Concurrent;
using System.IO.Pipelines;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace EtcdNet.Epoll.Tests;

/// <summary>A plain ASP.NET Core application. The path selects its behaviour.</summary>
internal sealed class TestApplication : IHttpApplication<HttpContext>
{
    /// <summary>Flushes the response headers, reads the body, and describes the request.</summary>
    public const string Echo = "/echo";

    /// <summary>Reads nothing, and ends when the request is aborted.</summary>
    public const string Wait = "/wait";

    /// <summary>Responds without reading.</summary>
    public const string Early = "/early";

    /// <summary>Ignores an abort, and ends when <see cref="Gate"/> opens.</summary>
    public const string Stubborn = "/stubborn";

    /// <summary>Completes the response, and ends when <see cref="Gate"/> opens.</summary>
    public const string Linger = "/linger";

    /// <summary>Responds with a header of <see cref="LargeHeaderBytes"/>.</summary>
    public const string LargeHeader = "/large-header";

    /// <summary>Responds with headers that are valid only in HTTP/1.1.</summary>
    public const string Http1Headers = "/http1-headers";

    /// <summary>Makes <see cref="DisposeContext"/> throw, outside the server's handling of failed requests.</summary>
    public const string FailLate = "/fail-late";

    public const int LargeHeaderBytes = 8000;

    private static readonly string s_largeValue = new('x', LargeHeaderBytes);

    private int _started;
    private int _running;

    public TaskCompletionSource Gate { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>The values of all x-track request headers.</summary>
    public ConcurrentQueue<WeakReference> Tracked { get; } = new();

    public int Started => Volatile.Read(ref _started);

    public int Running => Volatile.Read(ref _running);

    public HttpContext CreateContext(IFeatureCollection contextFeatures)
    {
        Interlocked.Increment(ref _started);
        Interlocked.Increment(ref _running);
        return new DefaultHttpContext(contextFeatures);
    }

    public void DisposeContext(HttpContext context, Exception? exception)
    {
        Interlocked.Decrement(ref _running);
        if (context.Request.Path == FailLate)
            throw new InvalidOperationException(FailLate);
    }

    public async Task ProcessRequestAsync(HttpContext context)
    {
        if (context.Request.Headers["x-track"] is [{ } tracked])
            Tracked.Enqueue(new WeakReference(tracked));
        switch (context.Request.Path.Value)
        {
            case Wait:
                await new TaskCompletionSource().Task.WaitAsync(context.RequestAborted)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                break;
            case Stubborn:
                await Gate.Task;
                break;
            case Linger:
                await context.Response.CompleteAsync();
                await Gate.Task;
                break;
            case LargeHeader:
                context.Response.Headers["x-large"] = s_largeValue;
                break;
            case Http1Headers:
                context.Response.Headers.Connection = "close";
                context.Response.Headers.KeepAlive = "timeout=5";
                context.Response.Headers["X-Kept"] = "yes";
                break;
            case Early or FailLate:
                break;
            default:
                await EchoAsync(context.Request, context.Response);
                break;
        }
    }

    private static async Task EchoAsync(HttpRequest request, HttpResponse response)
    {
        await response.BodyWriter.FlushAsync();
        long length = 0;
        int hash = 0;
        for (bool isLast = false; !isLast;)
        {
            ReadResult read = await request.BodyReader.ReadAsync();
            hash = read.Buffer.ToArray().Aggregate(hash, static (sum, one) => (sum * 31) + one);
            (length, isLast) = (length + read.Buffer.Length, read.IsCompleted);
            request.BodyReader.AdvanceTo(read.Buffer.End);
        }
        IHeaderDictionary headers = request.Headers;
        await response.WriteAsync(
            $"{request.Method} {request.Path}{request.QueryString} host={headers.Host} cookie={headers.Cookie} "
            + $"x-test={headers["x-test"]} body={length}/{hash}");
    }
}
