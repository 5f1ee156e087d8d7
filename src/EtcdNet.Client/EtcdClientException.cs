using Grpc.Core;

namespace EtcdNet.Client;

/// <summary>
/// A request has failed. A write had no effect, unless this is an <see cref="UnknownOutcomeException"/>.
/// </summary>
public class EtcdClientException : Exception
{
    internal EtcdClientException(StatusCode statusCode, string message, Exception? cause = null)
        : base(message, cause) => StatusCode = statusCode;

    /// <summary>The gRPC status of the failure.</summary>
    public StatusCode StatusCode { get; }
}
