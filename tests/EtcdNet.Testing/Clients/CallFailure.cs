using System.Net.Sockets;

namespace EtcdNet.Testing.Clients;

/// <summary>Classifies call failures caused by server crashes and network faults.</summary>
public static class CallFailure
{
    /// <summary>Returns whether the call failed without a response, so that its outcome is unknown.</summary>
    public static bool IsBroken(Exception error) =>
        error is HttpRequestException or IOException or InvalidDataException or SocketException
            or OperationCanceledException or TimeoutException;

    /// <summary>Returns whether the connection failed, so that the request was never sent.</summary>
    public static bool IsUnsent(Exception error) => error is HttpRequestException { HttpRequestError: HttpRequestError.ConnectionError };
}
