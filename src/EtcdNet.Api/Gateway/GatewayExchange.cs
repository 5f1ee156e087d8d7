using System.IO.Pipelines;
using EtcdNet.Protocol;

namespace EtcdNet.Api.Gateway;

/// <summary>A gateway request and its response channel, independent of the transport.</summary>
internal abstract class GatewayExchange
{
    /// <summary>The JSON request body.</summary>
    public abstract PipeReader Body { get; }

    /// <summary>The declared length of <see cref="Body"/>, if any.</summary>
    public virtual long? BodyLength => null;

    /// <summary>How the response body is framed.</summary>
    public abstract BodyFraming Framing { get; }

    /// <summary>Cancelled when the client disconnects.</summary>
    public abstract CancellationToken Aborted { get; }

    /// <summary>Whether the client has asked to close the connection, and waits for the acknowledgement.</summary>
    public virtual bool IsClosedByClient => false;

    /// <summary>Sets the status and headers. Must be called once, before anything is written.</summary>
    /// <param name="code">The status of the call so far.</param>
    /// <param name="message">The status message.</param>
    /// <param name="length">The response size in bytes, or null for a stream.</param>
    public abstract void Begin(GrpcStatus code, string message, long? length);

    /// <summary>Sends a message or a part of one immediately. Returns false if the client has disconnected.</summary>
    public abstract ValueTask<bool> SendAsync(ReadOnlyMemory<byte> json, bool endsMessage);

    /// <summary>Ends the response, unless it was aborted.</summary>
    public virtual ValueTask EndAsync() => default;

    /// <summary>Ends the response in the middle of a message, in a way that the client sees as an error.</summary>
    /// <param name="reason">Passed on to the client if the protocol allows it.</param>
    public abstract ValueTask AbortAsync(string reason);
}
