using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Core.V2;

/// <summary>Thrown when a v2 request is rejected before it reaches the store.</summary>
/// <param name="httpStatus">The status of the response.</param>
/// <param name="message">The reason, for the client.</param>
public sealed class V2RejectedException(int httpStatus, string message) : Exception(message)
{
    /// <summary>The status of the response.</summary>
    public int HttpStatus { get; } = httpStatus;

    /// <summary>The limit to report when the error is sent to the client, or null.</summary>
    public Limit? Limit { get; init; }
}
