namespace EtcdNet.Hosting.Http.Gateway;

/// <summary>A JSON value is larger than any request within the size limit could need.</summary>
internal sealed class GatewayBodyTooLargeException(int bytesMax) : Exception($"gateway: JSON value larger than max ({bytesMax} bytes)");
