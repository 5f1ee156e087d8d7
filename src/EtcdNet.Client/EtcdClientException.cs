using Grpc.Core;

namespace EtcdNet.Client;

/// <summary>A request has failed. A write had no effect, unless this is an <see cref="UnknownOutcomeException"/>.</summary>
public class EtcdClientException : Exception
{
    internal EtcdClientException(StatusCode statusCode, string message, Exception? cause = null)
        : base(message, cause) => StatusCode = statusCode;

    /// <summary>The gRPC status of the failure.</summary>
    public StatusCode StatusCode { get; }
}

/// <summary>
/// A write was sent, but not answered. It may have been applied, or may still be applied. The client has not repeated it.
/// </summary>
public sealed class UnknownOutcomeException : EtcdClientException
{
    internal UnknownOutcomeException(StatusCode statusCode, string message, Exception? cause = null)
        : base(statusCode, message, cause) { }
}

/// <summary>A compaction has removed the revision that a watch or a list needs.</summary>
public sealed class CompactedException : EtcdClientException
{
    internal CompactedException(long compactRevision, string message)
        : base(StatusCode.OutOfRange, message) => CompactRevision = compactRevision;

    /// <summary>The oldest revision that is still available; zero if the member has not reported it.</summary>
    public long CompactRevision { get; }
}

/// <summary>A guarded write had no effect, because the lock or the leadership has been lost.</summary>
public sealed class OwnershipLostException : EtcdClientException
{
    internal OwnershipLostException(string message)
        : base(StatusCode.FailedPrecondition, message) { }
}
