using System.Net.Sockets;
using EtcdNet.Hosting.Configuration.Options;
using Grpc.Core;

namespace EtcdNet.Hosting.Client;

/// <summary>Builds error messages for failed client calls.</summary>
internal static class ClientFailure
{
    /// <summary>Describes a failure by its root cause, such as "Connection refused" or a certificate error.</summary>
    public static string Describe(RpcException error, EtcdUrl endpoint, ClientOptions options) =>
        $"{endpoint}: {Cause(error)?.Message ?? $"{error.StatusCode}: {error.Status.Detail}"}{Hint(error, endpoint, options)}";

    private static Exception? Cause(RpcException error)
    {
        Exception? cause = error.Status.DebugException;
        while (cause?.InnerException is { } inner and not ObjectDisposedException)
            cause = inner;
        return cause;
    }

    /// <summary>
    /// Suggests a client certificate. With TLS 1.3, a server that requires one just closes the connection.
    /// </summary>
    private static string Hint(RpcException error, EtcdUrl endpoint, ClientOptions options) =>
        endpoint.IsTls && options.CertFile.Length == 0
        && Cause(error) is IOException or HttpRequestException
            or SocketException { SocketErrorCode: SocketError.ConnectionReset or SocketError.Shutdown }
            ? $" If the server asks for a client certificate, set --{options.FlagPrefix}cert and --{options.FlagPrefix}key." : "";
}
