using System.IO.Pipelines;
using EtcdNet.Transport.Connections.Http2;
using Microsoft.AspNetCore.Http.Features;

namespace EtcdNet.Transport.Connections.Kestrel;

/// <summary>Keeps Kestrel from reusing streams whose responses may have used up their flow-control windows.</summary>
/// <remarks>
/// If an update reopens such a window while the response ends, Kestrel's stream can remain marked as queued for output,
/// and the next call that reuses it never gets a response (https://github.com/dotnet/aspnetcore/issues/53736). Kestrel
/// does not reuse a stream that was reset.
/// </remarks>
internal sealed class StreamRetirement
{
    private readonly List<IFeatureCollection> _requests = [];

    /// <summary>Adds a request whose last response frame is part of the next flush.</summary>
    public void Add(IFeatureCollection request) => _requests.Add(request);

    /// <summary>
    /// Resets the streams before Kestrel learns that the flush has completed. Until then, it cannot release a stream,
    /// so the features still belong to these requests even if their handlers have ended.
    /// </summary>
    public async ValueTask<FlushResult> RunBeforeAsync(ValueTask<FlushResult> flush)
    {
        // Kestrel calls a flush under a lock that a reset could deadlock with.
        await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        foreach (IFeatureCollection request in _requests)
            request.Get<IHttpResetFeature>()?.Reset((int)Http2Error.None);
        return await flush.ConfigureAwait(false);
    }
}
