using EtcdNet.Memory;
using EtcdNet.Transport.Connections;
using EtcdNet.Transport.Dispatch;
using Google.Protobuf;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace EtcdNet.Transport;

/// <summary>
/// Calls methods in-process, so that the fallback delegate can offer the same services in another protocol, such as
/// JSON. Observer, limits, deadlines, statuses and shutdown behave as for any call. The fallback delegate gets this
/// object from its request's features.
/// </summary>
public sealed class GrpcLoopback
{
    private readonly Calls _calls;

    internal GrpcLoopback(Calls calls, int maxReceiveMessageSize) => (_calls, MaxReceiveMessageSize) = (calls, maxReceiveMessageSize);

    /// <summary>Largest request message in bytes.</summary>
    public int MaxReceiveMessageSize { get; }

    /// <summary>Starts a call.</summary>
    /// <param name="method">A method of this host's table.</param>
    /// <param name="metadata">The headers of the call, including <c>grpc-timeout</c>.</param>
    /// <param name="outer">The features of the originating request, whose connection the call uses.</param>
    /// <param name="request">The only request message, if already known. Null if messages are sent later.</param>
    /// <param name="aborted">Aborts the call like a client disconnect.</param>
    /// <param name="reserved">
    /// The memory of <paramref name="request"/>. The call takes it over, so that it does not wait for its own caller.
    /// </param>
    public GrpcLoopbackCall Start(
        GrpcMethod method, IHeaderDictionary metadata, IFeatureCollection outer, IMessage? request,
        MemoryReservation? reserved, CancellationToken aborted)
    {
        ArgumentNullException.ThrowIfNull(method);
        ArgumentNullException.ThrowIfNull(metadata);
        ArgumentNullException.ThrowIfNull(outer);
        return new GrpcLoopbackCall(_calls, method, metadata, outer.Get<ConnectionState>(), request, reserved, aborted);
    }

    /// <summary>Parses the value of a <c>grpc-timeout</c> header.</summary>
    public static bool TryParseTimeout(string text, out TimeSpan timeout) => GrpcTimeout.TryParse(text, out timeout);
}
