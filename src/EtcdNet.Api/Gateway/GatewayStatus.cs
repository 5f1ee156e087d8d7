using EtcdNet.Protocol;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Api.Gateway;

/// <summary>gRPC codes as HTTP statuses, by the table of grpc-gateway v2.</summary>
internal static class GatewayStatus
{
    private const int ClientClosedRequest = 499;

    public static int Of(GrpcStatus code) => code switch
    {
        GrpcStatus.OK => StatusCodes.Status200OK,
        GrpcStatus.Canceled => ClientClosedRequest,
        GrpcStatus.InvalidArgument or GrpcStatus.FailedPrecondition or GrpcStatus.OutOfRange =>
            StatusCodes.Status400BadRequest,
        GrpcStatus.DeadlineExceeded => StatusCodes.Status504GatewayTimeout,
        GrpcStatus.NotFound => StatusCodes.Status404NotFound,
        GrpcStatus.AlreadyExists or GrpcStatus.Aborted => StatusCodes.Status409Conflict,
        GrpcStatus.PermissionDenied => StatusCodes.Status403Forbidden,
        GrpcStatus.Unauthenticated => StatusCodes.Status401Unauthorized,
        GrpcStatus.ResourceExhausted => StatusCodes.Status429TooManyRequests,
        GrpcStatus.Unimplemented => StatusCodes.Status501NotImplemented,
        GrpcStatus.Unavailable => StatusCodes.Status503ServiceUnavailable,
        _ => StatusCodes.Status500InternalServerError,
    };
}
