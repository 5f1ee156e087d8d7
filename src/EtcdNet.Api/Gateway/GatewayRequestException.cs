namespace EtcdNet.Api.Gateway;

/// <summary>
/// A request is not valid JSON or does not match its message type. The message is the one that etcd returns with
/// InvalidArgument.
/// </summary>
internal sealed class GatewayRequestException(string message) : Exception(message);
