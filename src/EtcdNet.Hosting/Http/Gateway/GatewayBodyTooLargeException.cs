namespace EtcdNet.Hosting.Http.Gateway;

/// <summary>
/// A JSON value in the request body exceeds the gateway's limit, which is twice the maximum gRPC message size.
/// </summary>
internal sealed class GatewayBodyTooLargeException(int bytesMax) : Exception($"gateway: JSON value larger than max ({bytesMax} bytes)");
