using System.IO.Pipelines;
using EtcdNet.Api.Http;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Api.V2;

/// <summary>
/// Limits the time that a client has to read a response or an event. The time starts when the deadline is created.
/// </summary>
internal readonly struct WriteDeadline(TimeProvider time)
{
    /// <summary>The time for all flushes together, so that a slow client cannot extend it.</summary>
    public static readonly TimeSpan Limit = TimeSpan.FromSeconds(60);

    private readonly long _start = time.GetTimestamp();

    /// <summary>Flushes the response, and aborts the request if the deadline passes first.</summary>
    /// <exception cref="OperationCanceledException">The deadline passed, or the token was cancelled.</exception>
    public async ValueTask FlushAsync(HttpContext context, CancellationToken cancellation)
    {
        ValueTask<FlushResult> flush = context.Response.BodyWriter.FlushAsync(cancellation);
        if (flush.IsCompleted)
        {
            await flush.ConfigureAwait(false);
            return;
        }
        context.Memory().SetPaced(true);
        TimeSpan left = Limit - time.GetElapsedTime(_start);
        using var expiry = new CancellationTokenSource(left > TimeSpan.Zero ? left : TimeSpan.Zero, time);
        // At the deadline, abort the request, which makes the pending flush complete.
        using (expiry.Token.Register(context.Abort))
            await flush.ConfigureAwait(false);
        expiry.Token.ThrowIfCancellationRequested();
    }
}
