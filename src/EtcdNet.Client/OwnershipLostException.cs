using Grpc.Core;

namespace EtcdNet.Client;

/// <summary>A guarded write had no effect, because the lock or the leadership has been lost.</summary>
public sealed class OwnershipLostException : EtcdClientException
{
    internal OwnershipLostException(string message)
        : base(StatusCode.FailedPrecondition, message) { }
}
