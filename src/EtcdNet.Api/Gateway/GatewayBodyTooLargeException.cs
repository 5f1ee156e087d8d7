namespace EtcdNet.Api.Gateway;

/// <summary>
/// A JSON value in the request body exceeds twice the maximum gRPC message size, or has too many objects to be parsed
/// within the memory budget.
/// </summary>
internal sealed class GatewayBodyTooLargeException(long max, string unit)
    : Exception($"gateway: JSON value larger than max ({max} {unit})");
