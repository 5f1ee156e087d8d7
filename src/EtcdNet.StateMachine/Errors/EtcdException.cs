using EtcdNet.Protocol;

namespace EtcdNet.StateMachine.Errors;

/// <summary>Thrown when a request is rejected. The code and message are sent to the client unchanged.</summary>
public sealed class EtcdException(GrpcStatus code, string message) : Exception(message)
{
    /// <summary>Creates an exception for a well-known error.</summary>
    public EtcdException(EtcdError error)
        : this(error.Code, error.Message) => Limit = error.Limit;

    /// <summary>The gRPC status code that the client receives.</summary>
    public GrpcStatus Code { get; } = code;

    /// <summary>The limit to report when the error is sent to the client, or null.</summary>
    public Limit? Limit { get; init; }
}
