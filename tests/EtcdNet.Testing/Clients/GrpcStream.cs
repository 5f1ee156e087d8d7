using EtcdNet.Protocol;
using Google.Protobuf;

namespace EtcdNet.Testing.Clients;

/// <summary>
/// A typed streaming call. Only one read may be in progress at a time; sending is independent of reading.
/// </summary>
public sealed class GrpcStream<TRequest, TResponse>(GrpcByteStream bytes) : IDisposable
    where TRequest : class, IMessage<TRequest>
    where TResponse : class, IMessage<TResponse>, new()
{
    /// <summary>The call's final status, available after <see cref="ReadAsync"/> returns null.</summary>
    public (GrpcStatus Status, string Message)? End => bytes.End;

    /// <summary>Sends a message.</summary>
    public void Send(TRequest message) => bytes.Send(GrpcFrames.Encode(message));

    /// <summary>Half-closes: nothing more will be sent.</summary>
    public void CompleteRequests() => bytes.CompleteRequests();

    /// <summary>Reads the next response. Returns null at the end of the call.</summary>
    /// <exception cref="TimeoutException">No response arrived within the limit (default 15 s).</exception>
    public async Task<TResponse?> ReadAsync(TimeSpan? limit = null)
    {
        if (await bytes.ReadAsync(limit) is not { } body)
            return null;
        var value = new TResponse();
        value.MergeFrom(body);
        return value;
    }

    /// <summary>Reads the next response, and throws if the call ends first.</summary>
    public async Task<TResponse> NextAsync(TimeSpan? limit = null) =>
        await ReadAsync(limit) ?? throw new GrpcCallException(End!.Value.Status, End.Value.Message);

    /// <summary>Closes the call. If it is still in progress, the server sees a cancellation.</summary>
    public void Dispose() => bytes.Dispose();
}
