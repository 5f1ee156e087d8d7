using EtcdNet.Protocol;

namespace EtcdNet.Testing.Clients;

/// <summary>
/// The outcome of a unary call: the status code, the status message and, if the status is OK, the response.
/// </summary>
public sealed record GrpcReply<T>(GrpcStatus Status, string Message, T? Value)
    where T : class
{
    /// <summary>The response of a call that is expected to succeed.</summary>
    /// <exception cref="GrpcCallException">The call failed.</exception>
    public T Answer => Status == GrpcStatus.OK && Value is not null ? Value : throw new GrpcCallException(Status, Message);
}

/// <summary>Thrown when a call that a test expects to succeed returns an error status.</summary>
public sealed class GrpcCallException(GrpcStatus status, string message) : Exception($"{status} ({(int)status}): {message}")
{
    /// <summary>The status of the call.</summary>
    public GrpcStatus Status { get; } = status;

    /// <summary>The status message from the server.</summary>
    public string StatusText { get; } = message;
}
