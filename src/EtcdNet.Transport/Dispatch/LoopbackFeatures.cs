using System.IO.Pipelines;
using EtcdNet.Memory;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace EtcdNet.Transport.Dispatch;

/// <summary>
/// The HTTP features of an in-process call, which replace Kestrel's. The response never counts as started, so its
/// status is always in the headers.
/// </summary>
internal sealed class LoopbackFeatures : IHttpRequestLifetimeFeature, IRequestBodyPipeFeature, IHttpResponseBodyFeature, IDisposable
{
    private readonly CancellationTokenSource _aborted;

    public LoopbackFeatures(PipeReader requests, PipeWriter responses, CancellationToken outerAborted)
    {
        Reader = requests;
        Writer = responses;
        _aborted = CancellationTokenSource.CreateLinkedTokenSource(outerAborted);
        RequestAborted = _aborted.Token;
    }

    public CancellationToken RequestAborted { get; set; }

    /// <summary>What the caller has reserved for the request.</summary>
    public MemoryReservation? Reserved { get; init; }

    public PipeReader Reader { get; }

    public PipeWriter Writer { get; }

    public Stream Stream => Writer.AsStream(leaveOpen: true);

    /// <summary>Creates the HTTP context for a call to a method.</summary>
    public DefaultHttpContext NewRequest(string path, IHeaderDictionary metadata)
    {
        metadata.ContentType = GrpcHost.ContentType;
        var features = new FeatureCollection(8);
        features.Set<IHttpRequestFeature>(
            new HttpRequestFeature { Protocol = HttpProtocol.Http2, Method = HttpMethods.Post, RawTarget = path, Path = path, Headers = metadata });
        features.Set<IHttpResponseFeature>(new HttpResponseFeature());
        features.Set<IHttpRequestLifetimeFeature>(this);
        features.Set<IRequestBodyPipeFeature>(this);
        features.Set<IHttpResponseBodyFeature>(this);
        return new DefaultHttpContext(features);
    }

    public void Abort() => _aborted.Cancel();

    public void Dispose() => _aborted.Dispose();

    public void DisableBuffering()
    {
    }

    public Task StartAsync(CancellationToken cancellationToken = default) => Task.CompletedTask;

    public Task CompleteAsync() => Task.CompletedTask;

    public Task SendFileAsync(string path, long offset, long? count, CancellationToken cancellationToken = default) =>
        throw new NotSupportedException("gRPC sends no files");
}
