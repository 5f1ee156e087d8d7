using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;

namespace EtcdNet.Transport.Connections;

/// <summary>
/// Closes connections that send no first byte in time. It runs before TLS, where Kestrel's timeouts do not apply yet.
/// </summary>
internal sealed class SilentConnections(TimeSpan timeout, TimeProvider time)
{
    /// <summary>Returns middleware that passes a connection to <c>next</c> once its first byte has arrived.</summary>
    public ConnectionDelegate Wrap(ConnectionDelegate next) => async connection =>
    {
        if (await HasDataAsync(connection).ConfigureAwait(false))
            await next(connection).ConfigureAwait(false);
    };

    private async Task<bool> HasDataAsync(ConnectionContext connection)
    {
        CancellationToken closing =
            connection.Features.Get<IConnectionLifetimeNotificationFeature>()?.ConnectionClosedRequested ?? default;
        using var limit = new CancellationTokenSource(timeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, closing);
        try
        {
            ReadResult read = await connection.Transport.Input.ReadAsync(either.Token).ConfigureAwait(false);
            bool hasData = !read.Buffer.IsEmpty;
            // Nothing is consumed or examined, so the next reader gets the same bytes immediately.
            connection.Transport.Input.AdvanceTo(read.Buffer.Start);
            return hasData;
        }
        catch (Exception error) when (error is OperationCanceledException or IOException)
        {
            return false;
        }
    }
}
