namespace EtcdNet.Api.Gateway;

/// <summary>A request is malformed or does not match its message type. The client gets InvalidArgument.</summary>
internal sealed class GatewayRequestException(string message) : Exception(message)
{
    public static GatewayRequestException InvalidJson(string reason) => new($"invalid JSON request: {reason}");
}
