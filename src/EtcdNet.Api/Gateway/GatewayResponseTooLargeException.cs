namespace EtcdNet.Api.Gateway;

/// <summary>A response to an HTTP/1.0 request, which cannot be streamed, exceeds the buffer limit.</summary>
internal sealed class GatewayResponseTooLargeException(long bytesMax)
    : Exception($"the response is too large for HTTP/1.0 (over {bytesMax} bytes); use HTTP/1.1 or request less data");
