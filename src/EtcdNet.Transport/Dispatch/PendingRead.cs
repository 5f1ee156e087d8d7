using Microsoft.AspNetCore.Http;

namespace EtcdNet.Transport.Dispatch;

/// <summary>A read of a request body that outlasts its handler. It would break the stream's next request.</summary>
internal static class PendingRead
{
    /// <summary>Cancels the read, if there is one.</summary>
    public static void Cancel(HttpContext http)
    {
        try
        {
            http.Request.BodyReader.CancelPendingRead();
        }
        catch (Exception error) when (error is IOException or InvalidOperationException or OperationCanceledException)
        {
            // Kestrel throws if the stream was reset. The reset has already ended the read, so ignore the error.
        }
    }
}
