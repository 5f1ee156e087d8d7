using EtcdNet.Protocol.Wire;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Errors;
using Grpc.Core;

namespace EtcdNet.Api.Rpc;

/// <summary>Converts service errors to gRPC statuses with the same code and message.</summary>
internal static class ErrorTranslation
{
    /// <summary>Returns the status, or null if the exception is not a service error.</summary>
    public static Status? Translate(Exception error) => error switch
    {
        EtcdException etcd => new Status((StatusCode)etcd.Code, etcd.Message),
        // Only nested transactions can exceed the depth limit, so report the error for an oversized transaction.
        MessageTooDeepException => Translate(EtcdError.TooManyOps.ToException()),
        BackendCorruptedException damaged => new Status(StatusCode.DataLoss, damaged.Message),
        _ => null,
    };
}
