using System.Net.Sockets;
using System.Security.Authentication;
using EtcdNet.Client;
using EtcdNet.Configuration.Options;
using EtcdNet.StateMachine.Errors;
using Grpc.Core;

namespace EtcdNet.CommandClient;

/// <summary>Builds error messages that name the likely cause of a failed client call and how to fix it.</summary>
internal static class ClientFailure
{
    private const long ProtocolError = 0x1;
    private const long FrameSizeError = 0x6;
    private const long Http11Required = 0xd;

    /// <summary>Returns the endpoint followed by the explanation of a failure.</summary>
    public static string Describe(RpcException error, EtcdUrl endpoint, ClientOptions options) =>
        $"{endpoint}: {Explain(error, endpoint, options)}";

    /// <summary>Explains a TLS, connection or RPC failure.</summary>
    /// <param name="error">The exception of a gRPC call or an HTTP request.</param>
    /// <param name="endpoint">The endpoint; null if unknown.</param>
    /// <param name="options">The client options, which make the advice more specific; null if unknown.</param>
    public static string Explain(Exception error, EtcdUrl? endpoint, ClientOptions? options = null)
    {
        if (error is ClientCallException explained)
            return explained.Status.Detail;
        string flag = "--" + options?.FlagPrefix;
        if (error is RpcException call)
        {
            if (CallErrors.IsNotGrpc(call))
                return NotGrpc(flag);
            if (call.StatusCode == StatusCode.DeadlineExceeded)
                return $"no response in time. {TimeoutAdvice(options)}";
            if (call.Status.DebugException is null)
                return $"{call.StatusCode}: {call.Status.Detail}{RejectionAdvice(call.Status.Detail, options)}";
            error = call.Status.DebugException;
        }
        List<Exception> chain = [error];
        while (chain[^1].InnerException is { } inner and not ObjectDisposedException)
            chain.Add(inner);
        return OfCertificate(chain[^1], flag)
            ?? OfNetwork(chain.Find(static link => link is TimeoutException) ?? chain[^1], endpoint, flag)
            ?? OfProtocol(chain, endpoint, options, flag)
            ?? chain[^1].Message;
    }

    /// <summary>Whether a call may have reached a waiting member, which serves only HTTP/1.1.</summary>
    public static bool MayBeWaiting(RpcException error) =>
        CallErrors.IsNotGrpc(error) || error.Status.DebugException?.GetBaseException()
            is not (null or TimeoutException or OperationCanceledException);

    /// <summary>Returns what to do about a request that timed out.</summary>
    public static string TimeoutAdvice(ClientOptions? options) =>
        "Check the address and that a majority of the members is running, or raise "
        + (options is { FlagPrefix.Length: > 0 } ? $"--{options.FlagPrefix}request-timeout" : "--command-timeout");

    /// <summary>Returns a sentence to append to a server's error message; empty if there is no advice.</summary>
    public static string RejectionAdvice(string message, ClientOptions? options)
    {
        string flag = "--" + options?.FlagPrefix;
        if (message.EndsWith(EtcdError.UserEmpty.Message, StringComparison.Ordinal))
            return $". Authentication is enabled: set {flag}user NAME:PASSWORD";
        if (message.EndsWith(EtcdError.AuthFailed.Message, StringComparison.Ordinal))
            return $". Check {flag}user and {flag}password";
        if (message.EndsWith(EtcdError.PermissionDenied.Message, StringComparison.Ordinal))
            return $". Use a user whose roles allow this request; {flag}user or the client certificate selects it";
        return "";
    }

    private static string NotGrpc(string flag) => $"the server does not speak gRPC, so {WrongPortAdvice(flag)}";

    private static string WrongPortAdvice(string flag) =>
        $"this is probably a peer port or another service. Set {flag}endpoints to a client URL (port 2379 by default). "
        + "It may also be a member that is waiting to join a cluster, which 'etcdnet status' would report";

    /// <summary>Adds advice to the errors of <see cref="ClientTls"/>, which have the wording of Go.</summary>
    private static string? OfCertificate(Exception cause, string flag)
    {
        if (cause is not AuthenticationException || !cause.Message.StartsWith("x509:", StringComparison.Ordinal))
            return null;
        if (Says(cause, "unknown authority"))
            return $"{cause.Message}. Set {flag}cacert to the CA that issued the server's certificate";
        if (Says(cause, "has expired"))
            return $"{cause.Message}. Renew the certificate (--cert-file of the server), or correct this clock";
        if (Says(cause, "valid for") || Says(cause, "SAN"))
            return $"{cause.Message}. Use a name from the certificate in {flag}endpoints, or reissue it for this host";
        return cause.Message;
    }

    private static string? OfNetwork(Exception cause, EtcdUrl? endpoint, string flag)
    {
        SocketError? code = (cause as SocketException)?.SocketErrorCode;
        return (cause is TimeoutException ? SocketError.TimedOut : code) switch
        {
            SocketError.ConnectionRefused =>
                $"Connection refused. Check that the member is running and listens on the address in {flag}endpoints",
            SocketError.HostNotFound or SocketError.TryAgain or SocketError.NoData =>
                $"cannot resolve {endpoint?.Host ?? "the host name"}. Check DNS and the name in {flag}endpoints",
            SocketError.TimedOut =>
                $"the connection timed out. Check {flag}endpoints and firewalls, or raise {flag}dial-timeout",
            SocketError.HostUnreachable or SocketError.NetworkUnreachable =>
                $"{cause.Message}. Check the network and the address in {flag}endpoints",
            _ => null,
        };
    }

    private static string? OfProtocol(List<Exception> chain, EtcdUrl? endpoint, ClientOptions? options, string flag)
    {
        Exception cause = chain[^1];
        if (cause is HttpProtocolException { ErrorCode: ProtocolError or FrameSizeError or Http11Required }
            || Has(chain, HttpRequestError.VersionNegotiationError) || Says(cause, "no application protocol"))
        {
            return NotGrpc(flag);
        }
        bool isAlert = Says(cause, " alert ");
        if (isAlert && !Says(cause, "certificate") && !Says(cause, "unknown ca") && !Says(cause, "handshake failure"))
            return $"the server rejected the TLS handshake: {cause.Message}";
        if (!isAlert && Has(chain, HttpRequestError.SecureConnectionError))
        {
            return cause is IOException or SocketException || Says(cause, "frame") || Says(cause, "wrong version")
                ? $"the TLS handshake failed, so this port probably does not use TLS. Use http:// in {flag}endpoints"
                : null;
        }
        bool isClosed = isAlert || cause is HttpIOException { HttpRequestError: HttpRequestError.ResponseEnded }
            or HttpRequestException
            or SocketException { SocketErrorCode: SocketError.ConnectionReset or SocketError.Shutdown };
        bool isAborted = cause is IOException and not HttpProtocolException && endpoint is { IsUnix: false };
        // With TLS 1.3, a server that rejects the client only closes the connection after the handshake.
        return isClosed || isAborted
            ? $"the server closed the connection{ClosedAdvice(endpoint, options, flag)}"
            : null;
    }

    private static string ClosedAdvice(EtcdUrl? endpoint, ClientOptions? options, string flag) => endpoint switch
    {
        null => "",
        // A port without HTTP/2 can reset the connection before the client has read its error response.
        { IsTls: false } =>
            $". If it uses TLS, use https:// in {flag}endpoints and set {flag}cacert. "
            + $"If the member is running without TLS, {WrongPortAdvice(flag)}",
        _ when options is { CertFile.Length: > 0 } => ClientTls.FindDateError(options) is { } error
            ? $", and the certificate in {flag}cert {options.CertFile} {error}"
            : ". If the member is still running, it may have rejected the client certificate: check that "
                + $"{flag}cert has not been revoked and was issued by a CA in the server's --trusted-ca-file",
        _ => $". If it requires a client certificate, set {flag}cert and {flag}key",
    };

    private static bool Has(List<Exception> chain, HttpRequestError kind) =>
        chain.Exists(error => error is HttpRequestException request && request.HttpRequestError == kind);

    private static bool Says(Exception error, string text) => error.Message.Contains(text, StringComparison.Ordinal);
}
