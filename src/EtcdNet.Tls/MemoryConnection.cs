using System.IO.Pipelines;
using System.Net.Security;

namespace EtcdNet.Tls;

/// <summary>Both ends of a TLS connection in memory. It uses no socket and runs on the calling thread.</summary>
internal sealed class MemoryConnection : IDisposable
{
    private static readonly PipeOptions s_inline = new(
        readerScheduler: PipeScheduler.Inline, writerScheduler: PipeScheduler.Inline, pauseWriterThreshold: 0,
        useSynchronizationContext: false);

    private readonly Pipe _toServer = new(s_inline);
    private readonly Pipe _toClient = new(s_inline);
    private readonly SslStream _server;
    private readonly SslStream _client;

    public MemoryConnection()
    {
        _server = new SslStream(new DuplexStream(new Pipes(_toServer.Reader, _toClient.Writer)));
        _client = new SslStream(new DuplexStream(new Pipes(_toClient.Reader, _toServer.Writer)));
    }

    /// <summary>Runs the handshake. Returns the cause of a failure, or null on success.</summary>
    /// <param name="server">The server's options.</param>
    /// <param name="client">The client's options. This method makes it accept only the server's certificate.</param>
    public Exception? Handshake(SslServerAuthenticationOptions server, SslClientAuthenticationOptions client)
    {
        client.AllowTlsResume = false;
        client.RemoteCertificateValidationCallback =
            (_, certificate, _, _) => server.ServerCertificateContext!.TargetCertificate.Equals(certificate);
        // By default .NET spends up to 15 seconds on downloading the issuer.
        client.CertificateChainPolicy = OfflineChainPolicy.Create();
        server.CertificateChainPolicy = OfflineChainPolicy.Create();
        Task<Exception?[]> ends = Task.WhenAll(
            RunAsync(() => _server.AuthenticateAsServerAsync(server), _toClient),
            RunAsync(() => _client.AuthenticateAsClientAsync(client), _toServer));
        return ends.GetAwaiter().GetResult().OfType<Exception>().MinBy(IsCausedByOtherEnd);
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _server.Dispose();
        _client.Dispose();
    }

    private static bool IsCausedByOtherEnd(Exception error) =>
        error is IOException || error.GetBaseException().Message.Contains(" alert ", StringComparison.Ordinal);

    private static async Task<Exception?> RunAsync(Func<Task> authenticate, Pipe output)
    {
        try
        {
            await authenticate().ConfigureAwait(false);
            return null;
        }
        catch (Exception error)
        {
            // Close the pipe, because the other end would otherwise wait indefinitely for the handshake.
            await output.Writer.CompleteAsync().ConfigureAwait(false);
            return error;
        }
    }
}
