using Grpc.Core;

namespace EtcdNet.Client;

/// <summary>A failed client call whose status detail is a complete message for the user.</summary>
internal sealed class ClientCallException(StatusCode code, string message)
    : RpcException(new Status(code, message), message)
{
    /// <summary>The error of the last attempt, without advice; null if no call failed.</summary>
    public RpcException? Cause { get; init; }

    /// <summary>Whether the client failed while it logged in.</summary>
    public bool IsLogin { get; init; }

    /// <summary>Whether the call can be repeated safely, and may succeed once a member is available.</summary>
    public bool IsTransient { get; init; }

    /// <summary>Whether the call is a write that may have been applied.</summary>
    public bool IsOutcomeUnknown { get; init; }

    /// <summary>Returns the exception for the callers of the package.</summary>
    public EtcdClientException ToPublic() =>
        IsOutcomeUnknown ? new UnknownOutcomeException(StatusCode, Message, Cause)
        : Cause?.Status.Detail == CallErrors.Compacted ? new CompactedException(0, Message)
        : new EtcdClientException(StatusCode, Message, Cause);
}
