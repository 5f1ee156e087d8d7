using Grpc.Core;

namespace EtcdNet.Transport;

/// <summary>
/// Watches calls, for metrics and logs. Every member has an empty default. The members run on the path of the call:
/// they must be quick, must not block and must not throw. Calls to unknown methods are not reported, as with the
/// interceptors of grpc-go.
/// </summary>
public interface IGrpcObserver
{
    /// <summary>
    /// Reports the start of a call. The observer can read its metadata and set <see cref="GrpcCall.ObserverState"/>.
    /// </summary>
    void CallStarted(GrpcCall call) => CallStarted(call.Method);

    /// <summary>Reports the start of a call to an observer that needs only the method.</summary>
    void CallStarted(GrpcMethod method)
    {
    }

    /// <summary>A request message was read.</summary>
    /// <param name="method">The method called.</param>
    /// <param name="bytes">Size of the encoded message after decompression, without the 5-byte prefix.</param>
    void MessageReceived(GrpcMethod method, int bytes)
    {
    }

    /// <summary>Reports that the handler of a bidirectional call has read request messages.</summary>
    void StreamMessagesRead(GrpcCall call, int count)
    {
    }

    /// <summary>A response message was handed to the connection.</summary>
    /// <param name="method">The method called.</param>
    /// <param name="bytes">Size of the encoded message, without the 5-byte prefix.</param>
    void MessageSent(GrpcMethod method, int bytes)
    {
    }

    /// <summary>
    /// Reports the end of a call, exactly once for each <see cref="CallStarted(GrpcCall)"/>. The call object is still
    /// valid.
    /// </summary>
    /// <param name="call">The call.</param>
    /// <param name="code">The final status, also when the client was gone and never saw it.</param>
    /// <param name="message">Text of the status; empty for OK.</param>
    /// <param name="elapsed">Time since the call began.</param>
    void CallHandled(GrpcCall call, StatusCode code, string message, TimeSpan elapsed) =>
        CallHandled(call.Method, code, elapsed);

    /// <summary>Reports the end of a call to an observer that needs only the method.</summary>
    void CallHandled(GrpcMethod method, StatusCode code, TimeSpan elapsed)
    {
    }

    /// <summary>
    /// Reports once that a connection has closed, whether or not it made a call. <see cref="GrpcConnection.IsClosed"/>
    /// is already true. The last calls of the connection may still start or end after this notification.
    /// </summary>
    void ConnectionClosed(GrpcConnection connection)
    {
    }

    /// <summary>Reports a handler exception that maps to no status. The client gets Unknown.</summary>
    void HandlerFailed(GrpcMethod method, Exception error)
    {
    }
}
