using Grpc.Core;

namespace EtcdNet.Client;

/// <summary>Classifies the errors of calls. Members identify most errors only by their text.</summary>
internal static class CallErrors
{
    public const string Compacted = "etcdserver: mvcc: required revision has been compacted";
    public const string LeaderChanged = "etcdserver: leader changed";
    public const string Learner = "etcdserver: rpc not supported for learner";
    public const string NoLeader = "etcdserver: no leader";
    public const string NoSpace = "etcdserver: mvcc: database space exceeded";
    public const string NotEnoughStarted = "etcdserver: re-configuration failed due to not enough started members";
    public const string PermissionDenied = "etcdserver: permission denied";
    public const string Unhealthy = "etcdserver: unhealthy cluster";
    public const string UserEmpty = "etcdserver: user name is empty";

    private const string MemoryBudget = "etcdnet: too many requests for this member's memory; try again";

    /// <summary>Whether a member has rejected a call before executing it, and another member may accept it.</summary>
    public static bool IsRedirection(string message) => message is Learner or MemoryBudget
        || (message.StartsWith("etcdnet: this member", StringComparison.Ordinal)
            && message.EndsWith("; use another endpoint and see its log", StringComparison.Ordinal));

    /// <summary>Whether a rate limit or a busy member has rejected a request.</summary>
    public static bool IsThrottled(ClientCallException error) => error.Cause?.Status.Detail is { } detail
        && (detail == "etcdserver: too many requests" || detail.Contains(MemoryBudget, StringComparison.Ordinal)
            || detail.Contains("etcdnet: limit exceeded: requests-per-second", StringComparison.Ordinal)
            || detail.Contains("etcdnet: limit exceeded: bytes-per-second", StringComparison.Ordinal));

    /// <summary>Whether an error message says that the client's token is missing or no longer valid.</summary>
    public static bool NeedsLogin(string message) => message.EndsWith(UserEmpty, StringComparison.Ordinal)
        || message.EndsWith("etcdserver: invalid auth token", StringComparison.Ordinal)
        || message.EndsWith("etcdserver: revision of auth store is old", StringComparison.Ordinal);

    /// <summary>
    /// Whether a call failed because of the connection or the member's state, instead of being rejected. Another member
    /// may succeed, and a write may have been applied.
    /// </summary>
    public static bool IsUnavailable(RpcException error) =>
        error.Status.DebugException is not null || IsNotGrpc(error)
        || error.StatusCode is StatusCode.Unavailable or StatusCode.DeadlineExceeded or StatusCode.Cancelled;

    /// <summary>Whether a call failed before it had a connection.</summary>
    public static bool IsUnsent(RpcException error) => error is UnsentException
        || error.Status.DebugException is HttpRequestException
        {
            HttpRequestError: HttpRequestError.ConnectionError or HttpRequestError.NameResolutionError
                or HttpRequestError.SecureConnectionError,
        };

    /// <summary>Grpc.Net.Client has no status code or exception type for an HTTP response that is not gRPC.</summary>
    public static bool IsNotGrpc(RpcException error) =>
        error.Status.Detail.StartsWith("Bad gRPC response", StringComparison.Ordinal);
}

/// <summary>A call has not been started, because its connection is closed.</summary>
internal sealed class UnsentException(Status status) : RpcException(status);
