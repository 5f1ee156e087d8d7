using Grpc.Core;

namespace EtcdNet.Client;

/// <summary>Makes streaming calls fail only with <see cref="RpcException"/>, as unary calls do.</summary>
internal static class StreamingCalls
{
    /// <summary>Sends a request. The caller must read the responses afterwards to learn of a failure.</summary>
    public static async Task SendAsync<TRequest, TResponse>(
        this AsyncDuplexStreamingCall<TRequest, TResponse> call, TRequest request, CancellationToken cancellation)
    {
        try
        {
            await call.RequestStream.WriteAsync(request, cancellation).ConfigureAwait(false);
        }
        catch (Exception error) when (error is InvalidOperationException or IOException or HttpRequestException)
        {
            // The call has ended or its connection has broken. Only the response stream converts that to a status.
        }
    }
}
