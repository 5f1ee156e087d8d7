using EtcdNet.Protocol;

namespace EtcdNet.StateMachine.Errors;

/// <summary>Thrown when a request is rejected. The code and message are sent to the client unchanged.</summary>
public sealed class EtcdException(GrpcStatus code, string message) : Exception(message)
{
    /// <summary>Creates an exception for a well-known error.</summary>
    public EtcdException(EtcdError error)
        : this(error.Code, error.Message)
    {
    }

    /// <summary>The gRPC status code that the client receives.</summary>
    public GrpcStatus Code { get; } = code;
}
