namespace EtcdNet.Grpc;

/// <summary>
/// The gRPC status codes, as sent in <c>grpc-status</c>. They have Go's names, because the names appear in metrics and
/// logs.
/// </summary>
public enum GrpcStatusCode
{
    /// <summary>Success.</summary>
    OK = 0,

    /// <summary>The caller cancelled the call.</summary>
    Canceled = 1,

    /// <summary>An error that has no more specific code.</summary>
    Unknown = 2,

    /// <summary>The request is invalid regardless of the system's state.</summary>
    InvalidArgument = 3,

    /// <summary>The caller's deadline passed.</summary>
    DeadlineExceeded = 4,

    /// <summary>The requested entity does not exist.</summary>
    NotFound = 5,

    /// <summary>The entity to create already exists.</summary>
    AlreadyExists = 6,

    /// <summary>The caller is authenticated but lacks permission.</summary>
    PermissionDenied = 7,

    /// <summary>A limit was hit: message size, quota.</summary>
    ResourceExhausted = 8,

    /// <summary>The system's state does not allow the request. A retry alone does not help.</summary>
    FailedPrecondition = 9,

    /// <summary>The request conflicted with a concurrent change.</summary>
    Aborted = 10,

    /// <summary>Outside the valid range, for example a compacted revision.</summary>
    OutOfRange = 11,

    /// <summary>Unknown service, method or encoding.</summary>
    Unimplemented = 12,

    /// <summary>A broken invariant or a broken message.</summary>
    Internal = 13,

    /// <summary>The service is temporarily unavailable. The client can retry on another server.</summary>
    Unavailable = 14,

    /// <summary>Data is lost or corrupt.</summary>
    DataLoss = 15,

    /// <summary>The caller is not authenticated.</summary>
    Unauthenticated = 16,
}
