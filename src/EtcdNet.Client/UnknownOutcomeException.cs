using Grpc.Core;

namespace EtcdNet.Client;

/// <summary>
/// A write was sent, but not confirmed. It may have been applied, or may still be. The client has not repeated it.
/// </summary>
public sealed class UnknownOutcomeException : EtcdClientException
{
    internal UnknownOutcomeException(StatusCode statusCode, string message, Exception? cause = null)
        : base(statusCode, message, cause) { }
}
