using Grpc.Core;

namespace EtcdNet.Hosting.Client;

/// <summary>A failed client call whose status detail is a complete message for the user.</summary>
internal sealed class ClientCallException(StatusCode code, string message)
    : RpcException(new Status(code, message), message);
