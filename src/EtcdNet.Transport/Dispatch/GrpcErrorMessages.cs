namespace EtcdNet.Transport.Dispatch;

/// <summary>
/// The grpc-go error messages that are used in several places. Clients depend on their exact wording.
/// </summary>
internal static class GrpcErrorMessages
{
    public const string DeadlineExceeded = "context deadline exceeded";
    public const string Canceled = "context canceled";
}
