using System.IO.Pipelines;
using Microsoft.AspNetCore.Http.Features;

namespace EtcdNet.Host.Tests.Http;

/// <summary>A client that never reads its response.</summary>
internal sealed class StalledClient : IHttpRequestLifetimeFeature, IHttpResponseBodyFeature
{
    private readonly Pipe _pipe = new(new PipeOptions(pauseWriterThreshold: 1, resumeWriterThreshold: 1));

    public bool IsAborted { get; private set; }

    public CancellationToken RequestAborted { get; set; }

    public Stream Stream => Writer.AsStream();

    public PipeWriter Writer => _pipe.Writer;

    public void Abort()
    {
        IsAborted = true;
        _pipe.Reader.Complete();
    }

    public void DisableBuffering() => throw new NotSupportedException();

    public Task StartAsync(CancellationToken cancellationToken = default) => Task.CompletedTask;

    public Task CompleteAsync() => Task.CompletedTask;

    public Task SendFileAsync(
        string path, long offset, long? count, CancellationToken cancellationToken = default) =>
        throw new NotSupportedException();
}
