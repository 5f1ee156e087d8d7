using System.Buffers;
using System.IO.Pipelines;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Peer.Transport;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;

namespace EtcdNet.Tls;

/// <summary>
/// Adds TLS to the connections of a listener. Kestrel's own TLS is unsuitable for three reasons: it does not report
/// which client was rejected and why, its validation is synchronous (ours needs DNS lookups), and it needs the
/// certificate in advance.
/// </summary>
/// <param name="security">The certificates and rules.</param>
/// <param name="comparesAddress">Whether the client's address must match its certificate.</param>
/// <param name="refusals">Logs rejected connections.</param>
/// <param name="resolver">Resolves the host names in certificates.</param>
/// <param name="time">The clock.</param>
internal sealed class TlsListener(TransportSecurity security, bool comparesAddress, RejectionLogger refusals, IResolver resolver, TimeProvider time)
{
    /// <summary>The handshake timeout, as in etcd. The DNS lookups afterwards get the same time again.</summary>
    public static readonly TimeSpan HandshakeTimeout = TimeSpan.FromSeconds(10);

    /// <summary>Receives the validated certificates of callers; null if they are not recorded.</summary>
    public ClientCertificates? Callers { get; init; }

    /// <summary>Adds TLS to the listener's connection pipeline.</summary>
    public void Secure(ListenOptions listen)
    {
        var protocols = new List<SslApplicationProtocol>();
        if (listen.Protocols.HasFlag(HttpProtocols.Http2))
            protocols.Add(SslApplicationProtocol.Http2);
        if (listen.Protocols.HasFlag(HttpProtocols.Http1))
            protocols.Add(SslApplicationProtocol.Http11);
        listen.Use(next => connection => ServeAsync(connection, next, protocols));
    }

    private async Task ServeAsync(ConnectionContext connection, ConnectionDelegate next, List<SslApplicationProtocol> protocols)
    {
        IDuplexPipe outer = connection.Transport;
        await using var tls = new AbortableSslStream(
            new DuplexStream(outer), connection.RemoteEndPoint?.ToString() ?? "", connection.Abort);
        if (!await IsAdmittedAsync(connection, tls, protocols).ConfigureAwait(false))
            return;
        var feature = new SecuredConnection(tls);
        connection.Features.Set<ITlsConnectionFeature>(feature);
        connection.Features.Set<ITlsApplicationProtocolFeature>(feature);
        MemoryPool<byte>? memory = connection.Features.Get<IMemoryPoolFeature>()?.MemoryPool;
        // With zero-byte reads, an idle connection holds no buffer.
        var inner = new Pipes(
            PipeReader.Create(tls, new StreamPipeReaderOptions(memory, leaveOpen: true, useZeroByteReads: true)),
            PipeWriter.Create(tls, new StreamPipeWriterOptions(memory, leaveOpen: true)));
        connection.Transport = inner;
        Action? ended = security.Options.RequiresCertificate && feature.ClientCertificate is { } certificate
            ? Callers?.Accept(certificate, connection.RemoteEndPoint)
            : null;
        try
        {
            await next(connection).ConfigureAwait(false);
        }
        finally
        {
            ended?.Invoke();
            await inner.Input.CompleteAsync().ConfigureAwait(false);
            try
            {
                await inner.Output.CompleteAsync().ConfigureAwait(false);
            }
            catch (NotSupportedException)
            {
                // The connection was aborted during a write, so the remaining bytes cannot be sent.
            }
            connection.Transport = outer;
        }
    }

    /// <summary>Runs the handshake and all checks of the client. Returns whether the connection is accepted.</summary>
    private async Task<bool> IsAdmittedAsync(ConnectionContext connection, SslStream tls, List<SslApplicationProtocol> protocols)
    {
        Refusal? refusal = null;
        bool isValidated = !security.Options.RequiresCertificate;
        CancellationToken closing = connection.Features.Get<IConnectionLifetimeNotificationFeature>()?.ConnectionClosedRequested ?? default;
        using var limit = new CancellationTokenSource(HandshakeTimeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, closing);
        try
        {
            SslServerAuthenticationOptions options = security.ForCaller(
                protocols, verdict => (isValidated, refusal) = (true, verdict),
                expired => Callers?.Reject(expired, connection.RemoteEndPoint));
            await tls.AuthenticateAsServerAsync(options, either.Token).ConfigureAwait(false);
            // Reject the client if the validation callback did not run. That happens in a resumed session, whose
            // certificate may have been validated against older CA or CRL files.
            if (!isValidated)
                refusal = new Refusal("tls: the certificate of the client was not seen in this handshake", null);
            else if (comparesAddress && tls.RemoteCertificate is X509Certificate2 certificate && connection.RemoteEndPoint is not UnixDomainSocketEndPoint)
                refusal = await CheckAddressAsync(certificate, connection.RemoteEndPoint).ConfigureAwait(false);
            if (refusal is null)
                return true;
        }
        catch (OperationCanceledException) when (closing.IsCancellationRequested)
        {
            return false;
        }
        catch (OperationCanceledException)
        {
            refusal = new Refusal($"the handshake was not complete after {HandshakeTimeout.TotalSeconds:0} s", null);
        }
        catch (Exception error) when (error is AuthenticationException or CryptographicException)
        {
            refusal ??= new Refusal(Describe(error.GetBaseException().Message), null);
        }
        catch (Exception error) when (error is IOException or ConnectionAbortedException or InvalidOperationException)
        {
            // The client disconnected, as load balancer probes do. As in etcd, this is not logged.
            return false;
        }
        refusals.Write(connection.RemoteEndPoint, tls.TargetHostName, refusal);
        return false;
    }

    /// <summary>
    /// Translates OpenSSL errors into helpful messages. OpenSSL fails before the validation callback if the client
    /// sends an extra certificate with its CA's name but another key. That happens when two CAs have the same name and
    /// their certificates have no key identifiers.
    /// </summary>
    private static string Describe(string error) => error switch
    {
        _ when error.Contains("asn1 encoding routines", StringComparison.Ordinal) =>
            $"x509: certificate signed by unknown authority: a certificate sent with it has the CA's name but a different key ({error})",
        _ when error.Contains("frame size", StringComparison.Ordinal) => "tls: first record does not look like a TLS handshake",
        // .NET sends this alert if a validation callback throws, as those of members and commands do.
        _ when error.Contains("alert internal error", StringComparison.Ordinal) =>
            $"the client ended the handshake, probably because it does not accept this server's certificate ({error})",
        _ => error,
    };

    private async Task<Refusal?> CheckAddressAsync(X509Certificate2 certificate, EndPoint? remote)
    {
        if (remote is not IPEndPoint { Address: { } address })
            return new Refusal("tls: the client address is unknown", certificate);
        using var limit = new CancellationTokenSource(HandshakeTimeout, time);
        try
        {
            return await CallerAddress.JudgeAsync(certificate, address, resolver, limit.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            return new Refusal($"tls: the host names of the certificate could not be looked up to compare them with {address}", certificate);
        }
    }

    private sealed class SecuredConnection(SslStream tls) : ITlsConnectionFeature, ITlsApplicationProtocolFeature
    {
        public X509Certificate2? ClientCertificate { get; set; } = tls.RemoteCertificate as X509Certificate2;

        public ReadOnlyMemory<byte> ApplicationProtocol { get; } = tls.NegotiatedApplicationProtocol.Protocol;

        public Task<X509Certificate2?> GetClientCertificateAsync(CancellationToken cancellationToken) => Task.FromResult(ClientCertificate);
    }
}
