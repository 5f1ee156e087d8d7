using EtcdNet.Core.V2;
using EtcdNet.StateMachine.Errors;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Api.V2.Auth;

/// <summary>Maps server errors to HTTP statuses that tell a client whether to retry.</summary>
internal static class V2Rejections
{
    /// <summary>The rejection of a request that exceeds <c>--max-request-bytes</c>.</summary>
    public static V2RejectedException TooLarge() =>
        new(StatusCodes.Status413PayloadTooLarge, EtcdError.RequestTooLarge.Message) { Limit = Limit.RequestSize };

    /// <summary>Returns whether the request exceeds <c>--max-request-bytes</c>.</summary>
    public static bool IsTooLarge(EtcdException error) => error.Message == EtcdError.RequestTooLarge.Message;

    /// <summary>Returns whether the server is overloaded, for example with password checks.</summary>
    public static bool IsOverload(EtcdException error) => error.Message == EtcdError.RequestTooManyRequests.Message;

    /// <summary>The rejection of a request whose permissions could not be checked.</summary>
    public static V2RejectedException Unchecked(EtcdException error) => new(
        IsOverload(error) ? StatusCodes.Status429TooManyRequests : StatusCodes.Status503ServiceUnavailable,
        error.Message)
    { Limit = error.Limit };
}
